using OrleansPbft.ClientConsole.Clusters;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>cluster: runs silos on this machine, and groups the commands that upgrade and repair a cluster.</summary>
internal static class ClusterCommand
{
    public static Command Create(CommandContext context) =>
        new("cluster", "Run a cluster on this machine; upgrade or recover one.")
        {
            CreateStart(context),
            CreateStop(context),
            CreateList(context),
            UpgradeCommand.Create(context),
            RecoverCommand.Create(context),
            RehearseCommand.Create(context),
            ImportCommand.Create(context),
            JournalCommand.Create(context),
        };

    internal static Argument<DirectoryInfo> AddFolder(Command command) =>
        command.AddArgument(
            "folder",
            "The folder that contains the members' folders.",
            new DirectoryInfo(ClusterFolder.DefaultName)
        );

    private static Option<string[]> AddMembers(Command command) =>
        command.AddOption<string[]>("--member", "name", "Only this member, such as replica-2. It can be repeated.");

    private static Command CreateStart(CommandContext context)
    {
        var command = new Command(
            "start",
            "Start a process for each replica that does not run. It makes keys if the folder has none, and remembers the kind of cluster, the silo and its settings."
        );
        var (members, options) = (AddMembers(command), new StartOptions(command));
        return WithProgress(context, command, async (parse, cancelled) =>
        {
            var start = new ClusterStart(options, parse, context.Io);
            var started = await start.RunAsync(parse.GetValue(members) ?? [], cancelled);
            var configuration = start.Cluster.ReadConfiguration();
            var silos = SiloStatus.ReadAll(start.Cluster, configuration);
            if (FindWrongBuild(start.Cluster, configuration, silos) is { } advice)
                throw new StartFailedException([.. SiloStatus.LinesOf(silos), advice]);
            return Describe(start.Cluster, new { started = started.Select(static silo => silo.Name) });
        });
    }

    private static Command CreateStop(CommandContext context)
    {
        var command = new Command("stop", "Stop the silos gracefully. Their keys and data stay.");
        var (folder, members) = (AddFolder(command), AddMembers(command));
        return WithProgress(context, command, async (parse, cancelled) =>
        {
            var cluster = new ClusterFolder(parse.GetRequiredValue(folder));
            var running = Array.FindAll(cluster.Silos(parse.GetValue(members) ?? []), static silo => silo.IsRunning);
            await new SiloLauncher(context.Io).StopAsync(running, cancelled);
            var lines = running
                .Select(static silo =>
                    silo.ReadExitCode() is { } code and not 0
                        ? $"{silo.Name} exited with code {code}. See {silo.LogFile}"
                        : $"{silo.Name} stopped"
                )
                .DefaultIfEmpty("Nothing was stopped, because the silos are not running.");
            return CommandOutput.Done(
                [.. lines, $"To start again: {cluster.CommandTo("start")}"],
                new { folder = cluster.Root.FullName, stopped = running.Select(static silo => silo.Name) }
            );
        });
    }

    private static Command CreateList(CommandContext context)
    {
        var command = new Command("list", "Show which silos run, and their addresses.");
        var folder = AddFolder(command);
        return context.WithAction(command, parse => Describe(new(parse.GetRequiredValue(folder))));
    }

    /// <summary>Sets the action of a command that shows progress, and that sends no requests.</summary>
    private static Command WithProgress(
        CommandContext context,
        Command command,
        Func<ParseResult, CancellationToken, Task<CommandOutput>> run
    ) => context.WithAction(command, async (parse, cancelled) =>
        {
            try
            {
                return await run(parse, cancelled);
            }
            catch (OperationCanceledException)
            {
                return CommandOutput.Error(
                    ExitCode.Failure,
                    "stopped",
                    "Interrupted. 'cluster list' shows which silos run."
                );
            }
            finally
            {
                context.Io.ShowProgress("");
            }
        });

    private static CommandOutput Describe(ClusterFolder cluster, params object[] more)
    {
        var configuration = cluster.ReadConfiguration();
        var launch = SettingsFile.Load<LaunchSettings>(cluster.LaunchFile) ?? LaunchSettings.Default;
        var silos = SiloStatus.ReadAll(cluster, configuration);
        var json = new
        {
            folder = cluster.Root.FullName,
            orleans = launch.IsOrleansCluster,
            launch.Command,
            launch.Settings,
            members = silos,
        };
        return CommandOutput.Done(
            [
                $"{(launch.IsOrleansCluster ? "An Orleans cluster" : "A federation")} in {cluster.Root}. Each member's folder has its silo.log.",
                .. launch.Command is [] ? Array.Empty<string>() : [$"Silo: {string.Join(' ', launch.Command)}"],
                .. launch.Settings.Select(static setting => $"Setting: {setting}"),
                .. SiloStatus.LinesOf(silos),
                .. NextCommands(cluster, launch, configuration, silos),
            ],
            [json, .. more]
        );
    }

    /// <summary>Returns advice if more than f silos run a program other than the agreed one; otherwise null.</summary>
    private static string? FindWrongBuild(
        ClusterFolder cluster,
        ClusterConfiguration configuration,
        SiloStatus[] silos
    ) =>
        silos.Count(static silo => silo.HasOtherProgram) > configuration.Membership.Cluster.MaxFaulty
            ? "The cluster cannot serve with this build, and each silo.log says what differs. "
                + $"Run '{cluster.CommandTo("stop")}', and then: {cluster.CommandTo("start")} -- dotnet AGREED-BUILD.dll"
            : null;

    private static string[] NextCommands(
        ClusterFolder cluster,
        LaunchSettings launch,
        ClusterConfiguration configuration,
        SiloStatus[] silos
    )
    {
        // The advice must name the new build, because the saved launch settings still start the old build.
        if (Array.Exists(silos, static silo => silo.AwaitsUpgrade))
            return
            [
                $"The members have agreed on another build. To start it: {cluster.CommandTo("start")} -- dotnet NEW-BUILD.dll",
            ];
        if (FindWrongBuild(cluster, configuration, silos) is { } advice)
            return [advice];
        var running = Array.FindAll(silos, static silo => silo is { IsRunning: true, Replica: not null });
        var quorum = configuration.Membership.Cluster.Quorum;
        if (running.Length < quorum)
            return [$"The cluster needs {quorum} running members. To start all: {cluster.CommandTo("start")}"];
        var target = launch.IsOrleansCluster
            ? $"--endpoint {running[0].Endpoint}"
            : $"--config {ShellWord.OfPath(Path.Join(cluster.Root.ToString(), cluster.FindClient()))}";
        var services = configuration.Service.Split(',');
        var example =
            services.Contains(nameof(KeyValueStore)) ? "put greeting hello"
            : services.Contains(GrainCall.Service) ? "call"
            : "status";
        return
        [
            $"To sign in to a dashboard: {LaunchCommands.Console} --endpoint {running[0].Endpoint} status dashboard",
            $"To stop: {cluster.CommandTo("stop")}",
            $"Try: {LaunchCommands.Console} {target} {example}",
        ];
    }
}
