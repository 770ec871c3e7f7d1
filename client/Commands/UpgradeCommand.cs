using OrleansPbft.ClientConsole.Backups;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// cluster upgrade: tries a new build of the application on a copy of the cluster's data, and asks the members to
/// approve that build.
/// </summary>
internal static class UpgradeCommand
{
    public static Command Create(CommandContext context) =>
        new("upgrade", "Change the code of the grains.")
        {
            CreateDigest(context),
            CreateCheck(context),
            CreatePropose(context),
        };

    private static Command CreateDigest(CommandContext context)
    {
        var command = new Command("digest", "Print the digest of a build's program, to compare it with other builds.");
        var build = SiloProgram.AddArgument(command, "the build", ArgumentArity.OneOrMore);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            using var silo = new SiloProgram();
            var task = new OfflineTask(new(Backup: null, [], [], Until: null), IsRecovery: false)
            {
                OnlyIdentifies = true,
            };
            var program = (await silo.RunAsync(parse.GetRequiredValue(build), task, context.Io, cancelled)).Program;
            var settings = ConfigurationChanges.Of(program);
            var digest = settings.Digest.ToHex();
            return CommandOutput.Done(
                [digest, .. settings.Values.Select(static setting => $"  {setting.Key} {setting.Value}")],
                new { digest, program }
            );
        });
    }

    private static Command CreateCheck(CommandContext context)
    {
        var command = new Command(
            "check",
            "Try a new build on a copy of the data. If it passes, your silo tells the cluster that you have it."
        );
        var build = SiloProgram.AddArgument(command, "the new build", ArgumentArity.OneOrMore);
        var backup = command.AddOption<FileInfo?>(
            "--backup",
            "file",
            $"The data. By default a new backup. {BackupInput.Help}"
        );
        var allowsRemovals = command.AddFlag("--allow-removal", "Consent to the removals that the check lists.");
        var pastOptions = new PastOptions(command);
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var folder = member.FolderOf(parse);
            using var silo = new SiloProgram();
            var path = silo.PathOf("copy.pbft");
            if (parse.GetValue(backup) is { } given)
                path = await new BackupInput(given, context.Io).ToFileAsync(path, cancelled);
            else
                await BackupFiles.FetchAsync(member.SiloOf(parse), path, allowsStale: false, context.Io, cancelled);
            var data = BackupFiles.Verify(new(path), context.Io);
            var epochs = data.Cluster
                ?? throw new InvalidDataException(
                    "The backup is that of a local cluster, which checks a new build when it starts."
                );
            var current = ClusterFile.LoadOwn(Path.Combine(folder, ConfigFolder.Cluster)).Newest(epochs).Current;
            var task = new OfflineTask(new(path, [], [], null), IsRecovery: false);
            var result = await silo.RunAsync(parse.GetRequiredValue(build), task, context.Io, cancelled);
            var (program, removals) = (result.Program, result.Removals ?? []);
            var difference = current.DescribeDifference(program);
            var (pasts, chosen) = (result.Pasts ?? [], pastOptions.Read(parse));
            var json = new
            {
                difference,
                data.Id.Sequence,
                program,
                removals = removals.ToDictionary(static removal => removal.Name, static removal => removal.Description),
                pasts,
                work = result.Report,
            };
            // The agreed program can have removals that nobody has approved, such as a type that was first called too late.
            var open = current.Removals.FindMissing(removals.Where(static removal => removal.TouchesData));
            var consents = parse.GetValue(allowsRemovals);
            const string Remedy = "If that is intended, repeat the check with --allow-removal.";
            if (
                difference is null
                && (open is [] || !consents)
                && chosen.All(static choice => choice == PastChoice.HideOthers)
            )
                return CommandOutput.Done(
                    [
                        "This build has the agreed program, so it needs no vote. Restart the silos with it, one at a time.",
                        .. open is [] ? [] : Removal.Refuse(open, Remedy).Split('\n'),
                        .. PastChoice.Describe([], pasts),
                    ],
                    json
                );
            if (removals is not [] && !consents)
                throw new OfflineTaskException(Removal.Refuse(removals, Remedy));
            var choices = PastChoice.Resolve(
                new(chosen),
                removals,
                pasts.Keys,
                "Repeat the check, and name each with --keep-past or --hide-past."
            );
            NextProgram.Save(
                folder,
                NextProgram.WithRemovals(program, removals.Select(static removal => removal.Name).Concat(choices))
            );
            return CommandOutput.Done(
                [
                    difference is null
                        ? "This build has the agreed program."
                        : $"This build is a different program: {difference}.",
                    $"It reads all {data.Entries} entries of the state at {data.Id.Sequence}, and "
                        + (removals is [] ? "loses no value of a grain." : "makes these removals:"),
                    .. removals.Select(static removal => $"  * {removal}"),
                    .. PastChoice.Describe(choices, pasts),
                    .. result.Report is [] ? [] : (string[])["After the upgrade:"],
                    .. result.Report.Select(static work => $"  * {work}"),
                    "One member runs 'cluster upgrade propose'. Before you approve that, install this build so that the silo's next start runs it.",
                    "In a folder of 'cluster start', give that command the new build instead, once the silos have ended.",
                ],
                json
            );
        });
    }

    private static Command CreatePropose(CommandContext context)
    {
        var command = new Command(
            "propose",
            "Propose the build that you have checked. Before it takes effect, each member must have checked it or started it."
        );
        var allowsRemovals = command.AddFlag(
            "--allow-removal",
            "Also propose the removals that your check has listed."
        );
        var member = new MemberOptions(context, command);
        return member.WithProposal(
            (edit, parse) =>
            {
                var program = NextProgram.Load(member.FolderOf(parse))
                    ?? throw new UsageException("Run 'cluster upgrade check' with the new build first.");
                var removals = program
                    .Keys.Where(Setting.IsRemoval)
                    .Select(static name => name[Setting.Removal.Length..])
                    .Where(static name => !PastChoice.IsChoice(name))
                    .ToArray();
                if (removals is not [] && !parse.GetValue(allowsRemovals))
                    throw new UsageException(
                        $"This build removes data: {string.Join(", ", removals)}. To propose that, add --allow-removal."
                    );
                foreach (
                    var name in edit.Current.Program.Keys.Concat(edit.Current.Settings.Keys.Where(Setting.IsRemoval))
                )
                    edit.Settings.Remove(name);
                edit.Set(program);
            }
        );
    }
}
