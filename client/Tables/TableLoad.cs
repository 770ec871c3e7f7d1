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

    /// <summary>True if the user vouches that the cluster was recovered from the one in which the load began.</summary>
    public bool IsRecovered { get; init; }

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
        using var file = await TableFile.OpenAsync(File, Format, io, cancellationToken);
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
                    .. table.Reading.Describe(),
                ],
                new { rows = table.Count },
                table.Reading
            );

        // Every answer about an id has the retention, in a local cluster too.
        var retention = (
            await grains.ReadAsync<CallIdOutcome>(GrainCall.GetOutcome("load"), cancellationToken)
        ).RetentionSeconds;
        LoadBinding wanted = new(
            $"{cluster}",
            $"{grains.Client.Id}",
            $"{Grain}.{Method}",
            file.Digest,
            DigestOf(Format),
            table.LastNumber
        )
        {
            Choices = Format.Choices,
            BatchBytes = maxRequestBytes,
        };
        using var progress = LoadProgress.Open(Locate(table, wanted));
        RequireBinding(progress, wanted, table.Origin);
        RowSender sender = new(grains, progress.Binding.Id, Math.Min(progress.Retention, retention), io.Time)
        {
            ResendsInDoubt = ResendsInDoubt,
        };
        // A recovered cluster has another id, but knows the load's calls.
        if (
            progress.Binding.Cluster != wanted.Cluster
            && !IsRecovered
            && !await sender
                .AskAllAsync(progress, cancellationToken)
                .AnyAsync(static one => one.Status != CallIdStatus.NotRecorded, cancellationToken)
        )
            throw Mismatch(
                progress,
                table.Origin,
                $"is of a load into the cluster {progress.Binding.Cluster}. This is {wanted.Cluster}, which knows none of its calls, or their ids have expired. If this cluster was recovered from that one, give --recovered."
            );
        progress.BeginRun(retention, handsOver: table.Origin is not null);
        return await SendAsync(table, progress, sender, io, cancellationToken);
    }

    private static string Rows(long count) => count == 1 ? "1 row" : $"{count:N0} rows";

    private static string DigestOf(TableFormat format) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(format.Fingerprint)));

    /// <summary>Puts the rows in doubt that the cluster lacks, as after a restore or a rehearsal on a copy, and counts them.</summary>
    private static async Task<long> ReopenLostAsync(
        LoadProgress progress,
        RowSender sender,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        var lost = 0L;
        await foreach (var (row, sent, status) in sender.AskAllAsync(progress, cancellationToken))
        {
            if (row % ProgressEveryRows == 0)
                io.ShowProgress($"asking the cluster: row {row:N0}");
            if (sent.State != RowState.Done || status == CallIdStatus.Done)
                continue;
            progress.Write(row, sent with { State = RowState.Sent });
            lost++;
        }

        return lost;
    }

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
            : bound.Client != wanted.Client
                ? $"is of a load with the key {bound.Client}, but yours is {wanted.Client}. Continue with that key."
            : bound.Call != wanted.Call ? $"is of a load through {bound.Call}."
            : origin is not null ? null
            : bound.File != wanted.File
                ? $"is of a load of other contents, so {File} has changed. Continue with the unchanged file, and make corrections in the file of rejected rows."
            : !Format.WithEarlierFormats().Select(DigestOf).Contains(bound.Format) || bound.Rows != wanted.Rows
                ? "is of a load with other options for reading the table. Continue with the same options."
            : null;
        if (problem is not null)
            throw Mismatch(progress, origin, problem);
    }

    private static TableException Mismatch(LoadProgress progress, string? origin, string problem)
    {
        var counts = progress.ReadAll().CountBy(static one => one.Progress.State).ToDictionary();
        return new([
            $"{progress.Path} {problem}",
            $"Of that load's {(progress.Binding.Choices.Contains("--batch") ? "batches" : Rows(progress.Binding.Rows))}, {counts.GetValueOrDefault(RowState.Done):N0} are loaded and {counts.GetValueOrDefault(RowState.Sent):N0} in doubt. "
                + (
                    origin is null
                        ? "For a new load, which runs every row, delete the progress file, or give another as --progress."
                        : $"To load these rows as a new table, keep the progress file, and save them under another name without the columns {RejectedFile.RowColumn} and $reason."
                ),
        ]);
    }

    private async Task<CommandOutput> SendAsync(
        CallTable table,
        LoadProgress progress,
        RowSender sender,
        ConsoleIo io,
        CancellationToken cancellationToken
    )
    {
        var (counts, ended) = (new long[Enum.GetValues<RowEnd>().Length], 0L);
        var calls = new long[counts.Length];
        List<string> shown = [];
        string? path;
        long lost;
        try
        {
            lost = await ReopenLostAsync(progress, sender, io, cancellationToken);
            using var rejected = new RejectedFile(table.Map, progress.Binding.Id, Format.Sheet);
            using var loader = new TableLoader(table, progress, sender, (row, result) =>
                OnEnded(row, result, rejected)
            );
            if (await loader.RunAsync(cancellationToken) is { } failure)
                return Interrupted(failure);
            path = Loaded() + counts[(int)RowEnd.Unchecked] < table.Count ? rejected.Save(progress.Path) : null;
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
            @unchecked = counts[(int)RowEnd.Unchecked],
            rejected = counts[(int)RowEnd.Rejected],
            waiting = counts[(int)RowEnd.Waiting],
            inDoubt = counts[(int)RowEnd.InDoubt],
            progressFile = Path.GetFullPath(progress.Path),
            rejectedFile = path is null ? null : Path.GetFullPath(path),
        };
        (long Count, string Words)[] others =
        [
            (json.loadedEarlier, "loaded earlier"),
            (json.@unchecked, "unchecked"),
            (json.rejected, "rejected"),
            (json.waiting, "waiting"),
            (json.inDoubt, "in doubt"),
        ];
        var summary =
            $"{Rows(json.rows)}: {json.loaded:N0} loaded{string.Concat(others.Where(static one => one.Count > 0).Select(static one => $", {one.Count:N0} {one.Words}"))}.";
        List<string> lines = [summary, .. shown, .. table.Reading.Describe()];
        if (lost > 0)
            lines.Add(
                $"  The cluster lacked {lost:N0} of the calls that the progress file had as done, as after a restore or a rehearsal on a copy.{(table.Origin is null ? "" : " Load the first file again, which lists what is still missing.")}"
            );
        if (json.@unchecked > 0)
            lines.Add(
                "  The progress file has the unchecked rows as loaded, but their call ids have expired. If they went to a copy of this cluster, or it was restored since, read their grains."
            );
        lines.Add(
            path is null
                ? $"  Keep {progress.Path}. Without it, the same command runs every row again."
                : $"{path} has the rows that are not loaded, with their reasons. Correct it, and load it with the same options and --apostrophes remove{(Format.SkippedLines is [] && Format.Escapes is null ? "" : ", but without --skip-line and --escapes")}."
        );
        return CommandOutput.Done(lines, json, table.Reading) with
        {
            ExitCode =
                path is null ? ExitCode.Done
                : json.inDoubt > 0 ? ExitCode.NoQuorum
                : ExitCode.Failure,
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
            counts[(int)result.End] += row.Rows.Length;
            var count = ++calls[(int)result.End];
            if (result.Progress.State != RowState.Done)
                rejected.Add(row, result);
            if (result.Progress.State != RowState.Done && count <= MaxShownRows)
                shown.Add(
                    $"  {(row.Rows.Length == 1 ? "Line" : $"{Rows(row.Rows.Length)} from line")} {row.Line}, key {row.Call.Key}: {result.Reason}"
                );
            if ((ended += row.Rows.Length) % ProgressEveryRows < row.Rows.Length)
                io.ShowProgress(
                    $"loading: {ended:N0} of {table.Count:N0} rows, {ended - Loaded() - counts[(int)RowEnd.Unchecked]:N0} not loaded"
                );
        }
    }
}
