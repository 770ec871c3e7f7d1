using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Tables;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options with which backup export writes the states of one grain type as a table.</summary>
internal sealed class ExtractOptions(CommandContext context, Command command)
{
    private readonly Option<string?> _grain = command.AddOption<string?>(
        "--grain",
        "name",
        "The grain type of a table."
    );
    private readonly CsvOptions _csv = new(command);

    /// <summary>Writes the table, if the command line asks for one. Nothing is written unless the table is complete.</summary>
    /// <param name="file">Null for standard output.</param>
    /// <returns>Null if no table is wanted.</returns>
    public async Task<CommandOutput?> TryWriteAsync(
        ParseResult parse,
        FileInfo backup,
        FileInfo? file,
        CancellationToken cancellationToken
    )
    {
        var (grain, separator, io) = (parse.GetValue(_grain), _csv.SeparatorOf(parse), context.Io);
        if (grain is null && separator is null)
            return null;
        if (grain is null || separator is null)
            throw new UsageException("A table needs --grain, and --csv or --xlsx.");
        if (file is null && (io.WritesTerminal || context.Options.IsJson(parse)))
            throw new UsageException("Name the new file with --out.");
        var (summary, rows, sha256) = file is null
            ? await WriteAsync(io.OutputBytes)
            : await BackupCommand.WriteNewAsync(file, path => WriteAsync(() => PrivateFiles.Create(path)));
        var output = BackupCommand
            .Describe(
                summary,
                backup,
                new
                {
                    table = new
                    {
                        file = file?.FullName,
                        rows,
                        sha256,
                    },
                }
            )
            .WithLine(
                $"{file?.ToString() ?? "The table"}: {rows:N0} grains of the type {grain}, with the SHA-256 {sha256}"
            );
        output = BackupCommand.WithSigners(output, summary);
        if (file is not null)
            return output;
        await io.Errors.WriteLineAsync(output.Text, CancellationToken.None);
        return CommandOutput.Written(ExitCode.Done);

        async Task<(BackupSummary Summary, long Rows, string Sha256)> WriteAsync(Func<Stream> open)
        {
            await using var table = ScratchFile.Create();
            var (verified, count) = BackupTable.Export(backup, grain, table, separator.Value, io, cancellationToken);
            table.Position = 0;
            var digest = await SHA256.HashDataAsync(table, cancellationToken);
            table.Position = 0;
            await using var target = open();
            await table.CopyToAsync(target, cancellationToken);
            await target.FlushAsync(cancellationToken);
            if (file is not null && target is FileStream written)
                FileSync.Flush(written.SafeFileHandle, written.Name);
            return (verified, count, Convert.ToHexStringLower(digest));
        }
    }
}
