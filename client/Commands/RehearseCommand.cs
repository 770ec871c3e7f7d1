using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Clusters;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>cluster rehearse: serves a throwaway copy of any backup as a local cluster, until the user stops it.</summary>
internal static class RehearseCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command(
            "rehearse",
            "Try a backup alone: run a throwaway copy on this machine, which sends nothing, until Ctrl-C."
        );
        var backup = command.AddRequired<FileInfo>("--backup", "file", $"Of any kind of cluster. {BackupInput.Help}");
        var build = SiloProgram.AddArgument(command, "the silo, if the cluster has grains", ArgumentArity.ZeroOrMore);
        var port = command.AddOption<int>("--http-port", "port", "The copy's port on loopback. By default a free one.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (parse.GetValue(port) is < 0 or > ushort.MaxValue)
                throw new UsageException($"--http-port must be 0 to {ushort.MaxValue}.");
            var (io, file) = (context.Io, parse.GetRequiredValue(backup));
            using var silo = new SiloProgram();
            var (program, folder) = (parse.GetValue(build) ?? [], silo.PathOf(OfflineTask.RehearsalFolder));
            var (from, sequence, time) = Restore(new(file, io), folder, hasProgram: program is not [], io);
            if (program is [])
                program = [SiloBuild.Dotnet, await SiloBuild.StandardAsync(io, cancelled)];
            var task = new OfflineTask(new(Backup: null, [], [], Until: null), IsRecovery: false)
            {
                RehearsalUrl = $"http://127.0.0.1:{parse.GetValue(port)}",
            };
            await silo.ServeAsync(program, task, io, AnnounceAsync, cancelled);
            return CommandOutput.Written(ExitCode.Done);

            Task AnnounceAsync(string endpoint) =>
                CommandOutput
                    .Done(
                        [
                            $"The backup restores. This is a copy of the cluster {from} at {sequence}, {time:u}.",
                            "It sends no request of the outbox, and nothing else of your silo runs. Its reminders and waiting work do run.",
                            $"Try: {LaunchCommands.Console} --endpoint {endpoint} status dashboard",
                            "Ctrl-C stops the copy, and deletes it.",
                        ],
                        new
                        {
                            from,
                            sequence,
                            time,
                            endpoint,
                        }
                    )
                    .WriteAsync(io, context.Options.IsJson(parse));
        });
    }

    private static (ClusterId From, SequenceNumber Sequence, DateTimeOffset Time) Restore(
        BackupInput input,
        string directory,
        bool hasProgram,
        ConsoleIo io
    )
    {
        using var storage = new RecoveryStorage();
        using var progress = new OfflineProgress(io.ShowProgress);
        return input.Read(backup =>
        {
            if (!hasProgram && backup.State.Header.IndexOf(ExportedEntry.GrainsTable) >= 0)
                throw new UsageException("The backup has grains. Add -- and the command that starts their silo.");
            var restore = new LocalRestore(backup, storage, progress)
            {
                FormerKeys = backup.Local?.Silo?.SiloKeys ?? [],
            };
            using var key = KeyPair.Create();
            restore.Write(directory, key, isRehearsal: true);
            return (backup.ClusterId, backup.Id.Sequence, restore.Time.ToDateTimeOffset());
        });
    }
}
