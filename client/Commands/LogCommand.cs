namespace OrleansPbft.ClientConsole.Commands;

/// <summary><c>status log</c>: the message log of one replica.</summary>
internal static class LogCommand
{
    private const int DigestDigits = 8;

    public static Command Create(CommandContext context)
    {
        var command = new Command(
            "log",
            "Show a replica's message log: the view, digest, phase and votes of each slot."
        );
        var replica = command.AddArgument<int>("replica", "The replica's id.");
        replica.CompletionSources.Add(_ => [.. context.Seen.ReplicaIds]);
        var limit = command.AddOption("--limit", "number", "How many of the newest slots to show.", 20);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var count = parse.GetValue(limit);
            if (count < 1)
                throw new UsageException($"--limit must be 1 or more, but is {count}.");
            var whole = await MessageLogDocument.FetchAsync(
                context.Options.EndpointOf(parse),
                parse.GetValue(replica),
                cancelled
            );
            var shown = whole with { Slots = [.. whole.Slots.TakeLast(count)] };
            return CommandOutput.Drawn(
                context.Io,
                Parts(shown, whole.Slots.Length - shown.Slots.Length, context.Io),
                JsonSerializer.SerializeToElement(shown, StatusJson.Default.MessageLogDocument)
            );
        });
    }

    private static IEnumerable<IRenderable> Parts(MessageLogDocument log, int omitted, ConsoleIo io)
    {
        yield return Screen.Cell($"replica {log.Replica}, view {log.View}, stable checkpoint {log.StableCheckpoint}");
        if (log.Slots.Length == 0)
        {
            yield return Screen.Cell("The log is empty: nothing was proposed since that checkpoint.");
            yield break;
        }

        var table = Screen.Table(io, ["slot", "view", "digest", "phase", "prepares", "commits", "against"]);
        foreach (var slot in log.Slots)
        {
            table.AddRow(
                Screen.Cell(slot.Sequence),
                Screen.Cell(slot.View is { } view ? $"{view}" : "-"),
                Screen.Cell(string.Concat((slot.Digest ?? "-").Take(DigestDigits))),
                Screen.Cell(slot.Phase),
                Screen.Cell(ListOf(slot.Prepares)),
                Screen.Cell(ListOf(slot.Commits)),
                Screen.Cell(ListOf(slot.Dissenters))
            );
        }

        yield return table;
        if (omitted > 0)
            yield return Screen.Cell($"To see all slots, add --limit {omitted + log.Slots.Length}.");
    }

    private static string ListOf(int[] replicas) => replicas.Length == 0 ? "-" : string.Join(' ', replicas);
}
