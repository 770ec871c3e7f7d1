namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains history and grains prove (docs/guides/history.md).</summary>
internal static class HistoryCommands
{
    public static Command CreateHistory(CommandContext context)
    {
        var command = new Command("history", "Show who changed a grain, when and how, the newest first.");
        var grain = GrainsCommand.AddGrain(command, context);
        var key = command.AddArgument<string>("key", "The grain's key.");
        var after = command.AddOption<long?>("--after", "number", "Continue after this entry.");
        var limit = command.AddOption("--limit", "number", "How many entries at most, up to 100.", 20);
        var oldestFirst = command.AddFlag("--oldest-first", "Read towards the newer entries.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var query = new HistoryQuery
            {
                After = parse.GetValue(after),
                Limit = parse.GetValue(limit),
                OldestFirst = parse.GetValue(oldestFirst),
            };
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var page = await grains.ReadHistoryAsync(
                parse.GetRequiredValue(grain),
                parse.GetRequiredValue(key),
                query,
                cancelled
            );
            List<string> lines =
            [
                .. HistoryText.Describe(page, grains.Client.StateId!.Value).DefaultIfEmpty("There are no entries."),
            ];
            if (page.Next is { } next)
                lines.Add($"  There are more: --after {next}");
            return CommandOutput.Done(lines, ToJson(page));
        });
    }

    public static Command CreateProve(CommandContext context)
    {
        var command = new Command("prove", "Save a proof of one entry of a grain's history, for 'ledger verify'.");
        var grain = GrainsCommand.AddGrain(command, context);
        var key = command.AddArgument<string>("key", "The grain's key.");
        var number = command.AddArgument<long>("number", "The entry's number in 'grains history'.");
        var output = command.AddArgument<FileInfo>("file", "A new file for the proof.");
        var events = command.AddFlag("--events", "Reveal the entry's events.");
        var values = command.AddFlag("--values", "Reveal the new values.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var file = parse.GetRequiredValue(output);
            ReceiptOption.RequireNew(file);
            var parts =
                (parse.GetValue(events) ? HistoryParts.Events : 0) | (parse.GetValue(values) ? HistoryParts.Values : 0);
            var client =
                (await context.ConnectToGrainsAsync(parse, cancelled)).Client as PbftClient
                ?? throw new UsageException("A circle has no ledger, so its history has no proofs.");
            var proof = await HistoryProof.GetAsync(
                client,
                parse.GetRequiredValue(grain),
                parse.GetRequiredValue(key),
                parse.GetValue(number),
                parts,
                cancelled
            );
            ReceiptOption.Save(proof, file);
            return CommandOutput.Done(
                [
                    $"{file} proves this:",
                    .. HistoryText.DescribeProof(HistoryProof.FindPage(proof)!, client.Cluster.Id),
                    $"  The ledger has a copy, in its entry {proof.Index}.",
                ],
                new { file = file.FullName, ledgerIndex = proof.Index }
            );
        });
    }

    public static JsonElement ToJson(GrainHistoryPage page) => JsonElement.Parse(HistoryJson.Encode(page));
}
