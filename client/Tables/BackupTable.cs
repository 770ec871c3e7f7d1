using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Writes the states of one grain type in a backup as a table. The bytes of CSV depend only on the backup.</summary>
internal static class BackupTable
{
    private const int ProgressEveryRows = 10_000;

    /// <exception cref="InvalidDataException">The backup is damaged or forged.</exception>
    /// <exception cref="TableException">The backup has no such type, or the values of some grains are not known.</exception>
    public static (BackupSummary Backup, long Rows) Export(
        FileInfo backup,
        string grain,
        Stream output,
        char separator,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        // The schema sorts after the grains, and the backup is verified only at its end. So the grains wait in a file.
        using var exported = ScratchFile.Create();
        List<string> types = [];
        var summary = Select(backup, grain, exported, types, io, cancellationToken);
        if (!types.Contains(grain))
            throw new TableException([
                $"The backup has no schema of a grain type '{ErrorText.Abridge(grain)}'.{Spelling.Question(grain, types)} It has: {string.Join(", ", types.DefaultIfEmpty("none"))}.",
            ]);
        var schema = ReadValues(exported, SchemaLine.RowPrefix + grain).Single().Value.GetString()!;
        using var writer = TableWriter.ToStream(output, separator);
        var (table, rows) = (
            new StateTable(SchemaLine.Parse(schema).Single(), writer) { IsOfStoredRecords = true },
            0L
        );
        foreach (var (key, record) in ReadValues(exported, $"{grain}/"))
        {
            cancellationToken.ThrowIfCancellationRequested();
            table.Write(key, record);
            if (++rows % ProgressEveryRows == 0)
                io.ShowProgress($"writing: {rows:N0} rows");
        }

        io.ShowProgress("");
        table.RequireComplete();
        writer.Complete();
        return (summary, rows);
    }

    /// <summary>Exports the schema and the grains of a type, which joins the parts of large values, and lists all types.</summary>
    private static BackupSummary Select(
        FileInfo backup,
        string grain,
        Stream output,
        List<string> types,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        using var spool = ScratchFile.Create();
        using var lines = new ExportWriter(output, spool, ConsoleJson.OneLine.Encoder);
        var summary = BackupFiles.Read(backup, io, (service, row) =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (service != ExportedEntry.GrainsTable)
                return;
            var isPart = row.KeySpan is [ServiceState.FurtherPart, _, ..];
            var key = Encoding.UTF8.GetString(isPart ? row.KeySpan[1..^1] : row.KeySpan);
            if (!isPart && key.StartsWith(SchemaLine.RowPrefix, StringComparison.Ordinal))
                types.Add(key[SchemaLine.RowPrefix.Length..]);
            if (key == SchemaLine.RowPrefix + grain || key.StartsWith($"{grain}/", StringComparison.Ordinal))
                lines.Write(service, row);
        });
        lines.Complete();
        return summary;
    }

    /// <summary>Reads the values whose keys have a prefix, with the rest of each key.</summary>
    private static IEnumerable<(string Key, JsonElement Value)> ReadValues(FileStream exported, string prefix)
    {
        exported.Position = 0;
        var lines = new LineReader(InputFile.CreateReader(exported), "the export", int.MaxValue);
        while (lines.ReadLine() is { } line)
        {
            var row = ExportedEntry.Parse(line).Entry;
            if (Encoding.UTF8.GetString(row.KeySpan) is var key && key.StartsWith(prefix, StringComparison.Ordinal))
                yield return (key[prefix.Length..], ServiceJson.Decode<JsonElement>(StoredForm.ToJson(row.Value)));
        }
    }
}
