namespace OrleansPbft.ClientConsole.Commands;

/// <summary>status dashboard and keys token: let a browser or another program use the HTTP API as the console does.</summary>
internal static class AccessCommands
{
    public static Command CreateDashboard(CommandContext context) =>
        context.WithAction(
            new("dashboard", "Print a link that signs in to the dashboard once."),
            async (parse, cancelled) =>
            {
                var silo = context.Options.EndpointOf(parse);
                SiloHttp.FindToken(ref silo); // the browser must go to the same address as the token
                var answer = await SiloHttp.AskAsync(HttpMethod.Post, silo, DashboardLink.Path, json: null, cancelled);
                var path = SiloHttp.Read(answer, StatusJson.Default.DashboardLink, silo, DashboardLink.Path).Link;
                var link = $"{silo.GetLeftPart(UriPartial.Authority)}/{path.TrimStart('/')}";
                return CommandOutput.Done([link], new { link });
            }
        );

    public static Command CreateToken(CommandContext context) =>
        context.WithAction(new("token", "Print the operator's token for the HTTP API, as for curl."), parse =>
        {
            var silo = context.Options.EndpointOf(parse);
            return SiloHttp.FindToken(ref silo) is { } token
                ? CommandOutput.Done([token], new { token })
                : CommandOutput.Error(
                    ExitCode.NotFound,
                    "not-found",
                    $"This account runs no silo at {silo} that has made a token. {LocalTokens.WhereSearched} A silo makes none if it has Pbft:Http:Token or the file token, or if its HTTP API is open."
                );
        });
}
