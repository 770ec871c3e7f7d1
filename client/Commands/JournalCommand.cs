using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>cluster journal: shows the journal of a replica without changing it, even while the replica runs.</summary>
internal static class JournalCommand
{
    public static Command Create(CommandContext context) =>
        new("journal", "Read the journal of a replica, also while it runs.")
        {
            CreateInspect(context),
            CreateVerify(context),
        };

    private static Command CreateInspect(CommandContext context)
    {
        var command = new Command("inspect", "Show a journal's health, its files and its records.");
        var directory = AddDirectory(command);
        var from = command.AddOption("--from", "number", "The first record to show.", 0L);
        var limit = command.AddOption("--limit", "number", "How many records to show; 0 for none.", 1000);
        var kind = command.AddOption<string?>("--kind", "kind", "Show only records of this kind, such as PrePrepared.");
        kind.CompletionSources.Add(Enum.GetNames<JournalRecordKind>());
        return context.WithAction(command, parse =>
        {
            var first = parse.GetValue(from);
            var count = parse.GetValue(limit);
            var wanted = parse.GetValue(kind);
            if (count < 0)
                throw new UsageException($"--limit must be 0 or more, but is {count}.");
            using var progress = new OfflineProgress(context.Io.ShowProgress);
            var inspector = Open(parse.GetRequiredValue(directory));
            var report = inspector.Inspect(progress);
            var records = inspector
                .Records()
                .Where(record => record.Number >= first)
                .Where(record => wanted is null || record.Kind.Equals(wanted, StringComparison.OrdinalIgnoreCase))
                .Take(Math.Min(count, int.MaxValue - 1) + 1) // the extra record tells where the next page begins
                .ToList();
            var next = records.ElementAtOrDefault(count)?.Number;
            records = [.. records.Take(count)];
            var shown = records.Select(static record => new
            {
                record.Number,
                record.File,
                record.Offset,
                record.Kind,
                repeated = record.IsRepeated,
                record.View,
                record.Sequence,
                record.Digest,
                record.Bytes,
                record.Detail,
            });
            return CommandOutput.Done(Describe(report, records, next), report, new { shown, next });
        });
    }

    private static Command CreateVerify(CommandContext context)
    {
        var command = new Command("verify", "Check a whole journal. The exit code is 1 if it is damaged.");
        var directory = AddDirectory(command);
        return context.WithAction(command, parse =>
        {
            using var progress = new OfflineProgress(context.Io.ShowProgress);
            var report = Open(parse.GetRequiredValue(directory)).Inspect(progress);
            var output = CommandOutput.Done(Describe(report, [], next: null), report);
            return report.Health == JournalHealth.Damaged ? output with { ExitCode = ExitCode.Failure } : output;
        });
    }

    private static Argument<DirectoryInfo> AddDirectory(Command command) =>
        command.AddArgument<DirectoryInfo>("directory", "One replica's journal, such as replica-0/journal/epoch-0.");

    /// <exception cref="FileNotFoundException">There is no journal.</exception>
    private static JournalInspector Open(DirectoryInfo directory)
    {
        if (IsJournal(directory))
            return new(directory.FullName);
        var inside = directory.Exists ? Array.FindAll(directory.GetDirectories(), IsJournal) : [];
        var names = string.Join(", ", inside.Select(static folder => folder.Name).Order());
        throw new FileNotFoundException(
            inside is []
                ? $"There is no journal in {directory.FullName}."
                : $"{directory.FullName} is not a journal, but contains these journals: {names}."
        );

        static bool IsJournal(DirectoryInfo folder) => folder.Exists && folder.EnumerateFiles("*.segment").Any();
    }

    private static IEnumerable<string> Describe(JournalReport report, List<InspectedRecord> records, long? next)
    {
        foreach (var record in records)
        {
            var place = record is { View.Number: 0, Sequence.Value: 0 }
                ? ""
                : $" {record.View} {record.Sequence} d:{record.Digest}";
            yield return $"{record.Number, 8} {record.File} {record.Offset, 10} {record.Kind}{(record.IsRepeated ? " (repeated)" : "")}{place} {record.Detail}".TrimEnd();
        }

        if (next is not null)
            yield return $"... more with --from {next}";
        if (records.Count > 0)
            yield return "";
        yield return $"{report.Directory}: {report.Replica} in the epoch with the id {report.Cluster}, fencing token {report.FencingToken}";
        if (report.Owner is not null)
            yield return $"current or last owner: {report.Owner}";
        foreach (var segment in report.Segments)
        {
            yield return $"{segment.File}: fencing token {segment.FencingToken}, {segment.Records} records from {segment.FirstRecord} on, {segment.UsedBytes} of {segment.Bytes} bytes used";
        }

        if (report.Snapshot is { } snapshot)
            yield return $"the saved state is at {snapshot.Sequence}, d:{snapshot.Digest}";
        foreach (var leftover in report.Leftovers)
            yield return $"{leftover}: no longer needed, or never completed";
        yield return report.Health switch
        {
            JournalHealth.Sound => "sound",
            JournalHealth.TornTail => $"sound, except for an unfinished write at its end: {report.Problem}",
            _ => $"DAMAGED: {report.Problem}",
        };
    }
}
