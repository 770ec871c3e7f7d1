namespace OrleansPbft.Server;

/// <summary>The text that a silo prints when it is ready, with its cluster and all its addresses.</summary>
internal sealed class StartupBanner(
    SiloServices silo,
    EndpointSettings settings,
    HttpAccess access,
    SignInCodes codes,
    IEnumerable<IHostedService> servers
)
{
    /// <param name="isTerminal">False if the text goes into a log, where a link that signs in must not be.</param>
    public string Describe(IReadOnlyList<string> addresses, bool isTerminal)
    {
        var cluster = silo.Cluster;
        var options = silo.Options.Value;
        var self = silo.Federation;
        var size = cluster.Options.Cluster;
        var storage = options.HasJournals
            ? $"journals in {Path.GetFullPath(options.JournalDirectory)}"
            : "state in memory only, lost when this process ends";
        List<string> lines =
        [
            $"OrleansPbft {ProductVersion.Text}",
            $"  cluster      {cluster.Id}",
            $"  replicas     n = {size.Replicas}, f = {size.MaxFaulty}, quorum = {size.Quorum}",
            $"  service      {cluster.Service}; {storage}",
        ];
        if (self is not null)
            lines.Add(
                $"  member       {self.Member} in epoch {cluster.Info.Epoch}, reached by others at {self.Address}"
            );
        foreach (var address in addresses)
        {
            if (self is not null && new Uri(address).Port == (settings.Listen ?? self.Address).Port)
            {
                lines.Add($"  links        https://{new Uri(address).Authority}  for peers and clients");
                continue;
            }

            lines.Add($"  dashboard    {address}{codes.CreatePath(isTerminal ? access.Own : null)}");
            lines.Add($"  HTTP API     {address}/v1/status");
            lines.Add($"  OpenAPI      {address}{HttpApi.OpenApiPath}");
            lines.Add($"  health       {ProbesAt(address)}");
            if (self is null)
                lines.Add($"  client port  ws://{new Uri(address).Authority}{LinkFrame.ClientPath}");
        }

        foreach (var address in servers.OfType<MonitoringServer>().Single().Urls)
            lines.Add($"  monitoring   {address}{MonitoringServer.MetricsPath}  {ProbesAt(address)}");

        // The console connects to port 5080 by default, so that port needs no --endpoint option.
        var where = new Uri(addresses[0]).Port == 5080 ? "" : $" --endpoint {addresses[0]}";
        if (access.Own is not null)
            lines.Add(
                $"  access       for this account. To sign in with a new link: {LaunchCommands.Console} status dashboard{where}"
            );
        if (settings.Open != OpenAccess.None)
            lines.Add($"  open         {settings.Open}, without a token, because of {OpenAccessSetting.Key}");
        var replicated = cluster.Service.Split(',');
        var example =
            replicated.Contains(nameof(Services.KeyValueStore)) ? "put greeting hello"
            : replicated.Contains(GrainCall.Service) ? "call"
            : null;
        lines.Add(
            example is null ? "Serving. Ctrl-C stops."
            : self is null ? $"Serving. Ctrl-C stops. Try: {LaunchCommands.Console} {example}{where}"
            : $"Serving. Ctrl-C stops. Clients connect to all replicas: {LaunchCommands.Console} --config CLIENT-FOLDER {example}"
        );
        return string.Join('\n', lines) + '\n';
    }

    private static string ProbesAt(string address) => $"{address}{HttpApi.LivePath}  {address}{HttpApi.ReadyPath}";
}
