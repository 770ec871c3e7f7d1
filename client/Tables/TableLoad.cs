using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Checks a table, begins or continues its load, and reports the result.</summary>
internal sealed record TableLoad(string Grain, string Method, string File, TableFormat Format)
{
    private const int MaxShownRows = 5;
    private const int ProgressEveryRows = 100;

    /// <summary>The beginnings of paths that name a stream of this process, and no place in a folder.</summary>
    private static readonly string[] PipePaths = ["/dev/stdin", "/dev/fd/", "/proc/", @"\\.\pipe\"];

    /// <summary>Null for the default, which is beside the table.</summary>
    public string? ProgressPath { get; init; }

    public bool IsDryRun { get; init; }

    /// <inheritdoc cref="RowSender.ResendsInDoubt"/>
    public bool ResendsInDoubt { get; init; }

    public async Task<CommandOutput> RunAsync(
        GrainClient grains,
        ClusterId cluster,
        int maxRequestBytes,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        if (ProgressPath is null && !IsDryRun && PipePaths.Any(pipe => File.StartsWith(pipe, StringComparison.Ordinal)))
            throw new UsageException(
                $"{File} is a pipe, so the load cannot keep its progress beside it. Name a file for that, as in --progress table.progress, and give the same one to continue."
            );
        var schema = await grains.GetSchemaAsync(Grain, Method, cancellationToken);
        using var file = await TableFile.OpenAsync(File, cancellationToken);
        using var table = new CallTable(file, schema, Format, maxRequestBytes);
        table.Check(io, cancellationToken);
        if (ResendsInDoubt && table.Origin is null)
            throw new UsageException(
                "--resend-in-doubt is for a file of rejected rows, from which you have deleted those that have run."
            );
        if (table.Origin is not null && Format.RemovesApostrophes == false)
            throw new UsageException(
                "The console has added apostrophes to this file of rejected rows. Give --apostrophes remove in place of keep."
            );
        if (IsDryRun)
            return CommandOutput.Done(
                [
                    $"{File} has {Rows(table.Count)} below its header in line {table.Map.Header.Line}. All fit {Grain}.{Method}. Nothing was sent.",
                ],
                new { rows = table.Count }
            );

        // Every answer about an id has the retention, in a local cluster too.
        var retention = (
            await grains.ReadAsync<CallIdOutcome>(GrainCall.GetOutcome("load"), cancellationToken)
        ).RetentionSeconds;
        var format = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Format.Fingerprint)));
        LoadBinding wanted = new(
            $"{cluster}",
            $"{grains.Client.Id}",
            $"{Grain}.{Method}",
            file.Digest,
            format,
            table.Count
        )
        {
            Choices = Format.Choices,
        };
        using var progress = LoadProgress.Open(Locate(table, wanted));
        RequireBinding(progress, wanted, table.Origin);
        progress.BeginRun(retention, handsOver: table.Origin is not null);
        RowSender sender = new(grains, progress.Binding.Id, progress.Retention, io.Time)
        {
            ResendsInDoubt = ResendsInDoubt,
        };
        return await SendAsync(table, progress, sender, io, cancellationToken);
    }

    private static string Rows(long count) => count == 1 ? "1 row" : $"{count:N0} rows";

    private string Locate(CallTable table, LoadBinding wanted)
    {
        if (table.Origin is { } origin)
            return ProgressPath
                ?? LoadProgress.Find(Path.GetDirectoryName(File) is [_, ..] folder ? folder : ".", origin)
                ?? throw new IOException(
                    $"{File} has rejected rows of {origin}, but the progress file of that load is not in its folder, or is in use. Give it as --progress. To load the rows as a new table, delete the column {RejectedFile.RowColumn}."
                );
        var path = ProgressPath ?? File + LoadProgress.Extension;
        if (!Path.Exists(path))
            LoadProgress.Create(path, wanted);
        return path;
    }

    private void RequireBinding(LoadProgress progress, LoadBinding wanted, string? origin)
    {
        var bound = progress.Binding;
        if (origin == bound.Id && bound.Choices.Except(wanted.Choices).ToArray() is [_, ..] missing)
            throw new UsageException(
                $"These rows are of a load with {string.Join(" and ", missing)}. Give that again, or their cells may get other values."
            );
        var problem =
            origin is not null && origin != bound.Id ? $"is of {bound.Id}, but the rows are of {origin}."
            : bound.Cluster != wanted.Cluster
                ? $"is of a load into the cluster {bound.Cluster}, but this is {wanted.Cluster}."
            : bound.Client != wanted.Client
                ? $"is of a load with the key {bound.Client}, but yours is {wanted.Client}. Continue with that key."
            : bound.Call != wanted.Call ? $"is of a load through {bound.Call}."
            : origin is not null ? null
            : bound.File != wanted.File
                ? $"is of a load of other contents, so {File} has changed. Continue with the unchanged file, and make corrections in the file of rejected rows."
            : bound.Format != wanted.Format
                ? "is of a load with other options for reading the table. Continue with the same options."
            : null;
        if (problem is null)
            return;
        var (done, sent) = (0L, 0L);
        for (var row = 1L; row <= bound.Rows; row++)
        {
            var state = progress.Read(row).State;
            (done, sent) = (done + (state == RowState.Done ? 1 : 0), sent + (state == RowState.Sent ? 1 : 0));
        }

        throw new TableException([
            $"{progress.Path} {problem}",
            $"Of that load's {Rows(bound.Rows)}, {done:N0} are loaded and {sent:N0} in doubt. "
                + (
                    origin is null
                        ? "For a new load, which runs every row, delete the progress file, or give another as --progress."
                        : $"To load these rows as a new table, keep the progress file, and save them under another name without the columns {RejectedFile.RowColumn} and $reason."
                ),
        ]);
    }

    private static async Task<CommandOutput> SendAsync(
        CallTable table,
        LoadProgress progress,
        RowSender sender,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        var (counts, ended) = (new long[Enum.GetValues<RowEnd>().Length], 0L);
        List<string> shown = [];
        string? path;
        try
        {
            using var rejected = new RejectedFile(table.Map, progress.Binding.Id);
            using var loader = new TableLoader(table, progress, sender, (row, result) =>
                OnEnded(row, result, rejected)
            );
            if (await loader.RunAsync(cancellationToken) is { } failure)
                return Interrupted(failure);
            path = Loaded() < table.Count ? rejected.Save(progress.Path) : null;
        }
        // A full disk, for example. A damaged progress file explains itself, unless this run has sent rows.
        catch (Exception failure)
            when (Failures.Describe(failure) is not null && (sender.HasSent || failure is not InvalidDataException))
        {
            return Interrupted(failure);
        }
        finally
        {
            io.ShowProgress("");
        }

        var json = new
        {
            rows = table.Count,
            loaded = counts[(int)RowEnd.Loaded],
            loadedEarlier = counts[(int)RowEnd.LoadedEarlier],
            rejected = counts[(int)RowEnd.Rejected],
            waiting = counts[(int)RowEnd.Waiting],
            inDoubt = counts[(int)RowEnd.InDoubt],
            progressFile = Path.GetFullPath(progress.Path),
            rejectedFile = path is null ? null : Path.GetFullPath(path),
        };
        (long Count, string Words)[] others =
        [
            (json.loadedEarlier, "loaded earlier"),
            (json.rejected, "rejected"),
            (json.waiting, "waiting"),
            (json.inDoubt, "in doubt"),
        ];
        var summary =
            $"{Rows(json.rows)}: {json.loaded:N0} loaded{string.Concat(others.Where(static one => one.Count > 0).Select(static one => $", {one.Count:N0} {one.Words}"))}.";
        string[] title = table.HasTitle
            ? [$"  The text above the header in line {table.Map.Header.Line} was skipped as a title."]
            : [];
        return path is null
            ? CommandOutput.Done(
                [summary, .. title, $"  Keep {progress.Path}. Without it, the same command runs every row again."],
                json
            )
            : CommandOutput.Done(
                [
                    summary,
                    .. shown,
                    .. title,
                    $"{path} has the rows that are not loaded, with their reasons. Correct it, and load it with the same options and --apostrophes remove.",
                ],
                json
            ) with
            {
                ExitCode = json.inDoubt > 0 ? ExitCode.NoQuorum : ExitCode.Failure,
            };

        long Loaded() => counts[(int)RowEnd.Loaded] + counts[(int)RowEnd.LoadedEarlier];

        CommandOutput Interrupted(Exception failure) =>
            Failures.EndedEarly(
                failure,
                hasEffects: true,
                [
                    $"The load has stopped, with at least {Rows(Loaded())} of {table.Count:N0} loaded."
                        + (
                            failure is InvalidDataException
                                ? ""
                                : " Run the same command soon to continue. No row runs twice."
                        ),
                    $"If you move the table, move {progress.Path} too. Without it, every row runs again.",
                ],
                new { loaded = Loaded() }
            );

        void OnEnded(TableRow row, RowResult result, RejectedFile rejected)
        {
            var count = ++counts[(int)result.End];
            if (result.Progress.State != RowState.Done)
                rejected.Add(row, result);
            if (result.Progress.State != RowState.Done && count <= MaxShownRows)
                shown.Add($"  Line {row.Line}, key {row.Call.Key}: {result.Reason}");
            if (++ended % ProgressEveryRows == 0)
                io.ShowProgress($"loading: {ended:N0} of {table.Count:N0} rows, {ended - Loaded():N0} not loaded");
        }
    }
}
