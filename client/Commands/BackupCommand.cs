using OrleansPbft.ClientConsole.Backups;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>backup: saves the state of a cluster in a file, verifies such a file offline, and exports its contents.</summary>
internal static class BackupCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("backup", "Save the certified state from your own silo, while everything runs.")
        {
            CreateVerify(context),
            CreateExport(context),
        };
        var output = command.AddOption<FileInfo?>("--out", "file", "The new file.");
        var allowsStale = command.AddFlag("--allow-stale", "Also save a state that may be behind the cluster.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var file = parse.GetValue(output) ?? throw new UsageException("Name the new file with --out.");
            var (summary, missingBatches) = await WriteNewAsync(file, async path =>
            {
                var (silo, mayBeStale) = (member.SiloOf(parse), parse.GetValue(allowsStale));
                var missing = await BackupFiles.FetchAsync(silo, path, mayBeStale, context.Io, cancelled);
                return (BackupFiles.Verify(new(path), context.Io), missing);
            });
            var staleness = missingBatches switch
            {
                0 => "The backup contains everything that the cluster had executed when this command began.",
                null => "The backup may be stale: the cluster does not answer, so its progress is unknown.",
                _ => $"The backup is stale: it lacks the cluster's last {missingBatches} batches.",
            };
            return Describe(summary, file, new { missingBatches }).WithLine($"{staleness} The file is not encrypted.");
        });
    }

    private static Command CreateVerify(CommandContext context)
    {
        var command = new Command("verify", "Check every signature and entry of a backup, without a network or key.");
        var backup = AddBackup(command);
        var cluster = command.AddOption<FileInfo?>(
            "--cluster",
            "file",
            $"A {ConfigFolder.Cluster} that you trust. The backup must be of that cluster."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (file, trusted) = (parse.GetRequiredValue(backup), parse.GetValue(cluster));
            var known = trusted is null ? null : await ClusterInfo.LoadAsync(trusted.FullName, cancelled);
            var summary = BackupFiles.Verify(file, context.Io);
            var output = WithSigners(Describe(summary, file), summary);
            if (known is null)
                return output.WithLine("The backup is valid. Compare the cluster's id with yours, or give --cluster.");
            if (known.Id != summary.ClusterId)
                throw new InvalidDataException(
                    $"One file is of the cluster {known.Id}, and the other of {summary.ClusterId}."
                );
            if (summary.Cluster is { } epochs)
                known.History?.Newest(epochs); // throws if the configurations conflict
            return output.WithLine($"The backup is valid, and belongs to the cluster in {trusted}.");
        });
    }

    private static Command CreateExport(CommandContext context)
    {
        var command = new Command("export", "Write the data of a backup as JSON Lines, or one type's states as CSV.");
        var backup = AddBackup(command);
        var output = command.AddOption<FileInfo?>("--out", "file", "The new file. A table can also go to a pipe.");
        var table = new ExtractOptions(context, command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (
                await table.TryWriteAsync(parse, parse.GetRequiredValue(backup), parse.GetValue(output), cancelled) is
                { } written
            )
                return written;
            var file = parse.GetValue(output) ?? throw new UsageException("Name the new file with --out.");
            var (summary, report) = await WriteNewAsync(file, async path =>
            {
                await using var lines = PrivateFiles.Create(path);
                return BackupFiles.Export(parse.GetRequiredValue(backup), lines, context.Io);
            });
            return report
                .Describe()
                .Aggregate(Describe(summary, file, new { report.WaitingWork }), static (all, line) =>
                    all.WithLine(line)
                );
        });
    }

    /// <summary>Writes a new file under a temporary name, and renames it only when it is complete and verified.</summary>
    internal static async Task<T> WriteNewAsync<T>(FileInfo file, Func<string, Task<T>> write)
    {
        if (file.ToString() == "-")
            throw new UsageException("--out takes a new file, and cannot write to standard output.");
        if (Path.Exists(file.FullName))
            throw new IOException($"{file} exists already. Nothing is overwritten.");
        var unfinished = $"{file.FullName}.{Guid.NewGuid():N}.new";
        try
        {
            var result = await write(unfinished);
            FileSharing.Retry(() => File.Move(unfinished, file.FullName));
            FileSync.FlushDirectory(file.DirectoryName!);
            return result;
        }
        finally
        {
            if (File.Exists(unfinished))
                File.Delete(unfinished);
        }
    }

    private static Argument<FileInfo> AddBackup(Command command) =>
        command.AddArgument<FileInfo>("backup", $"A file that 'backup' made. {BackupInput.Help}");

    /// <summary>Adds what the signatures of a local cluster do not prove.</summary>
    public static CommandOutput WithSigners(CommandOutput output, BackupSummary summary) =>
        summary.Cluster is not null
            ? output
            : output.WithLine(
                "One process has made all these signatures. They show that the file is intact, and not that independent members agree."
            );

    internal static CommandOutput Describe(BackupSummary summary, FileInfo file, params object[] more)
    {
        var (cluster, epoch) = (summary.ClusterId, summary.Cluster?.Current.Epoch ?? 0);
        var proof = summary.Signers is []
            ? "with which that epoch began"
            : $"signed by {string.Join(", ", summary.Signers)}";
        var json = new
        {
            file = file.FullName,
            cluster,
            epoch,
            summary.Id.Sequence,
            summary.Id.Digest,
            summary.Time,
            summary.Entries,
        };
        return CommandOutput.Done(
            [
                $"{file}: {summary.Entries} entries of the {(summary.Cluster is null ? "local " : "")}cluster {cluster}",
                $"  the state at {summary.Id.Sequence} in epoch {epoch}, {summary.Time:u}, {proof}",
            ],
            [json, .. more]
        );
    }
}
