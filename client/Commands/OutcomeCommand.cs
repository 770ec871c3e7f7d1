namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains outcome: says whether the call with an id has gone through, and never runs it.</summary>
internal static class OutcomeCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command(
            "outcome",
            "Show whether the call with an id is done, has failed, or is not recorded."
        );
        var id = command.AddArgument<string>("id", "The call's id.");
        var client = command.AddOption<string?>(
            "--client",
            "name",
            "The key that has signed the call, by name or id. By default yours."
        );
        var user = command.AddOption<string?>("--user", "name", "The user for whom that key has called.");
        var isOperator = command.AddFlag(
            "--operator",
            "Ask your own silo, as its operator, who sees every outcome. The default client is then the silo."
        );
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (call, caller, onBehalf) = (parse.GetRequiredValue(id), parse.GetValue(client), parse.GetValue(user));
            if (member.HasFolder(parse) && !parse.GetValue(isOperator))
                throw new UsageException("--folder names the silo that --operator asks. Give both, or neither.");
            if (caller is null && !parse.GetValue(isOperator))
                context.Options.RequireEarlierKey(parse);
            var outcome = parse.GetValue(isOperator)
                ? await AskSiloAsync(member.SiloOf(parse), call, caller, onBehalf, cancelled)
                : await (await context.ConnectToGrainsAsync(parse, cancelled)).ReadAsync<CallIdOutcome>(
                    GrainCall.GetOutcome(call, caller, onBehalf),
                    cancelled
                );
            return outcome.Status == CallIdStatus.NotRecorded && caller is null && parse.GetValue(isOperator)
                ? Show(outcome).WithLine("To search all callers, use 'Find a call' in the dashboard.")
                : Show(outcome);
        });
    }

    private static async Task<CallIdOutcome> AskSiloAsync(
        Uri silo,
        string id,
        string? client,
        string? user,
        CancellationToken cancelled
    )
    {
        var path =
            $"/v1/grains/outcome?id={Uri.EscapeDataString(id)}{Parameter("client", client)}{Parameter("user", user)}";
        return ServiceJson.DecodeAnswer<CallIdOutcome>(
            await SiloHttp.AskAsync(HttpMethod.Get, silo, path, json: null, cancelled)
        );

        static string Parameter(string name, string? value) =>
            value is null ? "" : $"&{name}={Uri.EscapeDataString(value)}";
    }

    private static CommandOutput Show(CallIdOutcome outcome)
    {
        string[] details =
            outcome.IsAbridged
                ?
                [
                    "  Its result or reason is not shown. That is only for its caller and an operator, and only if it is not too large.",
                ]
            : outcome.Result is { } result ? [$"  result: {JsonSerializer.Serialize(result, ConsoleJson.OneLine)}"]
            : [];
        return CommandOutput.Done(
            [$"{outcome}", .. details],
            JsonSerializer.SerializeToElement(outcome, GrainClient.Json)
        ) with
        {
            ExitCode = outcome.Status switch
            {
                CallIdStatus.Done => ExitCode.Done,
                CallIdStatus.Failed => ExitCode.Failure,
                _ => ExitCode.NotFound,
            },
        };
    }
}
