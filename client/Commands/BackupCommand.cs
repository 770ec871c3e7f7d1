using System.CommandLine;
using System.Text.Json.Nodes;
using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>backup and export: take the state out of a cluster, and verify it anywhere.</summary>
internal static class BackupCommand
{
    public static Command CreateBackup(CommandContext context)
    {
        var member = new MemberOptions(context);
        var output = new Option<FileInfo>("--out") { Description = "The new file.", HelpName = "file" };
        var allowsStale = new Option<bool>("--allow-stale")
        {
            Description = "Also save a state that is behind the cluster, or may be. By default that is an error.",
        };
        var command = new Command("backup", "Save the certified state from your own silo, while everything runs.")
        {
            output,
            allowsStale,
            CreateVerify(context),
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var file = parse.GetValue(output) ?? throw new UsageException("Name the new file with --out.");
            var (summary, missing) = await WriteNewAsync(file, async path =>
            {
                var missing = await BackupFiles.FetchAsync(
                    member.SiloOf(parse),
                    path,
                    parse.GetValue(allowsStale),
                    context.Io,
                    cancelled
                );
                return (BackupFiles.Verify(path, context.Io), missing);
            });
            var json = JsonOf(summary, file);
            json["missingBatches"] = missing;
            return CommandOutput.Done(
                [
                    .. LinesOf(summary, file),
                    missing switch
                    {
                        0 => "It has everything that the cluster had executed when this command began.",
                        null => "It may be stale: the cluster does not answer, so nothing shows what it lacks.",
                        _ => $"It is stale: it lacks the cluster's last {missing} batches.",
                    } + " It is not encrypted.",
                ],
                json
            );
        });
        return command;
    }

    public static Command CreateExport(CommandContext context)
    {
        var backup = BackupArgument();
        var output = new Option<FileInfo>("--out")
        {
            Description = "The new file.",
            HelpName = "file",
            Required = true,
        };
        var command = new Command("export", "Write the data of a backup as JSON Lines.") { backup, output };
        context.SetAction(command, async (parse, _) =>
        {
            var file = parse.GetRequiredValue(output);
            var summary = await WriteNewAsync(file, async path =>
            {
                await using var lines = BackupFiles.CreatePrivate(path);
                return BackupFiles.Export(parse.GetRequiredValue(backup).FullName, lines, context.Io);
            });
            return CommandOutput.Done(LinesOf(summary, file), JsonOf(summary, file));
        });
        return command;
    }

    private static Command CreateVerify(CommandContext context)
    {
        var backup = BackupArgument();
        var cluster = new Option<FileInfo?>("--cluster")
        {
            Description = $"A {ConfigFolder.Cluster} that you trust. The backup must be of that cluster.",
            HelpName = "file",
        };
        var command = new Command("verify", "Check every signature and entry of a backup. It needs no network and no key.")
        {
            backup,
            cluster,
        };
        context.SetAction(command, (parse, _) =>
        {
            var file = parse.GetRequiredValue(backup);
            var summary = BackupFiles.Verify(file.FullName, context.Io);
            var trusted = parse.GetValue(cluster);
            if (trusted is not null)
                ClusterFile.Load(trusted.FullName).Newest(summary.Cluster); // refuses another history
            return Task.FromResult(
                CommandOutput.Done(
                    [
                        .. LinesOf(summary, file),
                        trusted is null
                            ? "It is valid. Compare the cluster's id with yours, or give --cluster."
                            : $"It is valid, and of the cluster in {trusted}.",
                    ],
                    JsonOf(summary, file)
                )
            );
        });
        return command;
    }

    /// <summary>Gives a file its name only when it is complete and verified.</summary>
    private static async Task<T> WriteNewAsync<T>(FileInfo file, Func<string, Task<T>> write)
    {
        if (Path.Exists(file.FullName))
            throw new IOException($"{file} exists already. Nothing is overwritten.");
        var unfinished = $"{file.FullName}.{Guid.NewGuid():N}.new";
        try
        {
            var result = await write(unfinished);
            File.Move(unfinished, file.FullName);
            FileSync.FlushDirectory(file.DirectoryName!);
            return result;
        }
        finally
        {
            if (File.Exists(unfinished))
                File.Delete(unfinished);
        }
    }

    private static Argument<FileInfo> BackupArgument() => new("backup") { Description = "A file that 'backup' made." };

    private static string[] LinesOf(BackupSummary summary, FileInfo file) =>
        [
            $"{file}: {summary.Entries} entries of the cluster {summary.Cluster.Id}",
            $"  the state at {summary.Id.Sequence} in epoch {summary.Cluster.Current.Epoch}, {summary.Time:u}, "
                + (
                    summary.Signers is []
                        ? "with which that epoch began"
                        : $"signed by {string.Join(", ", summary.Signers)}"
                ),
        ];

    private static JsonObject JsonOf(BackupSummary summary, FileInfo file) =>
        new()
        {
            ["file"] = file.FullName,
            ["cluster"] = summary.Cluster.Id.ToString(),
            ["epoch"] = summary.Cluster.Current.Epoch,
            ["sequence"] = summary.Id.Sequence.Value,
            ["digest"] = summary.Id.Digest.ToHex(),
            ["time"] = summary.Time,
            ["entries"] = summary.Entries,
        };
}
