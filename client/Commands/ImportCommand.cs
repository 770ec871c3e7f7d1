using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Keys;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>cluster import: founds a cluster whose first state comes from JSON Lines.</summary>
internal static class ImportCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("import", "Found a new cluster from JSON Lines, as 'backup export' writes them.");
        var build = SiloProgram.AddArgument(command, "your silo, which checks each line", ArgumentArity.OneOrMore);
        var lines = command.AddRequired<FileInfo>("--from", "file", "The JSON Lines.");
        var members = command.AddRequired<FileInfo[]>(
            "--member",
            "file",
            $"The {ConfigFolder.Member} of a founder, from 'keys member'. Give one for each."
        );
        var output = command.AddRequired<DirectoryInfo>("--out", "folder", "The new folder for document and state.");
        var allowsDefaults = command.AddFlag(
            "--allow-defaults",
            "Accept values with missing fields, which are set to their defaults."
        );
        var allowsRemovals = command.AddFlag(
            "--allow-removal",
            "Accept lines with data that the build removes, such as retired fields or a grain type."
        );
        var pasts = new PastOptions(command);
        var defaultDomain = command.AddOption<string?>(
            "--default-domain",
            "domain",
            "The domain whose role authority manages the imported names without a domain."
        );
        var oldSilos = command.AddOption<string[]>(
            "--silo-id",
            "ids",
            "Keys of old silos that the lines do not name. Their call ids then hold at the new silos. Ids with commas, or 'none'."
        );
        var clients = KeysCommand.AddClients(command, "--client");
        var founding = new FoundingOptions(command);
        var inheritance = new InheritanceOptions(command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (folder, source) = (parse.GetRequiredValue(output), parse.GetRequiredValue(lines));
            KeyFolder.RequireEmpty(folder);
            if (!source.Exists)
                throw new UsageException($"There is no file {source}.");
            var founders = Array.ConvertAll(parse.GetValue(members)!, static path => MemberFile.Load(path.FullName));
            using var silo = new SiloProgram();
            founding
                .Assemble(parse, founders, KeysCommand.ClientsOf(parse, clients), GrainCall.Service)
                .Save(silo.PathOf(ConfigFolder.Cluster));
            var task = new OfflineTask(new(Backup: null, [], [], Until: null), IsRecovery: false)
            {
                Import = source.FullName,
                AllowsDefaults = parse.GetValue(allowsDefaults),
                AllowsRemovals = parse.GetValue(allowsRemovals),
                PastChoices = pasts.Read(parse),
                DefaultDomain = parse.GetValue(defaultDomain),
                NewSilos = founders.ToDictionary(
                    static one => $"{one.ToClient().Key.ClientId}",
                    static one => one.Name
                ),
                OldSilos = InheritanceOptions.SiloIdsOf(parse, oldSilos),
                Inheritance = inheritance.Read(parse),
            };
            var result = await silo.RunAsync(parse.GetRequiredValue(build), task, context.Io, cancelled);
            var file = ClusterFile.Load(silo.PathOf(ConfigFolder.Cluster), allowsUnsigned: true);
            KeyFolder.Create(folder.FullName);
            var recovered = Path.Combine(folder.FullName, ConfigFolder.RecoveredState);
            FileSharing.Retry(() => File.Move(silo.PathOf(OfflineTask.StateFile), recovered));
            // A move from another volume is a copy, which is not on disk yet. Saving the cluster file flushes the folder.
            using (var moved = FileSharing.Retry(() => File.OpenHandle(recovered, access: FileAccess.Write)))
                FileSync.Flush(moved, recovered);
            file.Save(Path.Combine(folder.FullName, ConfigFolder.Cluster));
            ComputedDigest.Save(file, parse.GetValue(members)!);
            string[] report = [.. result.Report, .. InheritanceOptions.Report(result.EarlierKeys ?? [], folder)];
            return CommandOutput.Done(
                [
                    .. report,
                    .. KeyDescription.LinesOf(file),
                    $"Send {folder} and {source.Name} to the founders. Each checks the lines, runs this command too, and then runs 'keys sign', which compares the results.",
                ],
                KeyDescription.JsonOf(file),
                new { state = file.Founding.Recovered.Digest.ToHex(), report }
            );
        });
    }
}
