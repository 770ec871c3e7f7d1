using System.CommandLine;
using System.Text.Json;
using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>upgrade: tries a new build on a copy of the data, and proposes that all replicas switch to it.</summary>
internal static class UpgradeCommand
{
    public static Command Create(CommandContext context)
    {
        var member = new MemberOptions(context);
        var propose = new Command(
            "propose",
            "Propose the build that you have checked. Before it takes effect, each member must have checked it or started it."
        );
        member.AddTo(propose);
        context.SetAction(propose, (parse, cancelled) => member.ProposeAsync(
                parse,
                draft =>
                {
                    var program = NextProgram.Load(member.FolderOf(parse))
                        ?? throw new UsageException("Run 'upgrade check' with the new build first.");
                    foreach (var name in draft.Current.Program.Keys)
                        draft.Settings.Remove(name);
                    draft.Set(program);
                },
                cancelled
            ));
        return new("upgrade", "Change the code of the grains and services.") { CreateCheck(context, member), propose };
    }

    private static Command CreateCheck(CommandContext context, MemberOptions member)
    {
        var command = SiloProgram.CommandArgument("the new build", ArgumentArity.OneOrMore);
        var backup = new Option<FileInfo?>("--backup")
        {
            Description = "The data to try it on. By default a new backup from your silo.",
            HelpName = "file",
        };
        var command = new Command(
            "check",
            "Try a new build on a copy of the data. If it passes, your silo tells the cluster that you have it."
        )
        {
            command,
            backup,
        };
        member.AddTo(command);
        context.SetAction(command, async (parse, cancelled) =>
        {
            var folder = member.FolderOf(parse);
            using var silo = new SiloProgram();
            var path = parse.GetValue(backup)?.FullName ?? silo.PathOf("copy.pbft");
            if (parse.GetValue(backup) is null)
                await BackupFiles.FetchAsync(member.SiloOf(parse), path, allowsStale: false, context.Io, cancelled);
            var data = BackupFiles.Verify(path, context.Io);
            var current = ClusterFile.LoadOwn(Path.Combine(folder, ConfigFolder.Cluster)).Newest(data.Cluster).Current;
            var program = (
                await silo.RunAsync(
                    parse.GetRequiredValue(command),
                    new(new(path, [], [], null), IsRecovery: false),
                    context.Io,
                    cancelled
                )
            ).Program;
            var difference = current.DescribeDifference(program);
            if (difference is not null)
                NextProgram.Save(folder, program);
            return CommandOutput.Done(
                difference is null
                    ?
                    [
                        "This build has the agreed program, so it needs no vote. Restart the silos with it, one at a time.",
                    ]
                    :
                    [
                        $"This build is another program: {difference}.",
                        $"It reads all {data.Entries} entries of the state at {data.Id.Sequence}, and loses no value of a grain.",
                        "One member runs 'upgrade propose'. Before you approve that, install this build so that the silo's next start runs it.",
                    ],
                new()
                {
                    ["difference"] = difference,
                    ["sequence"] = data.Id.Sequence.Value,
                    ["program"] = JsonSerializer.SerializeToNode(program),
                }
            );
        });
        return command;
    }
}
