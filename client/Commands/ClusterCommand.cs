using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Clusters;
using OrleansPbft.Cryptography;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>cluster: starts, stops and lists the silos of a federation or an Orleans cluster on this machine.</summary>
internal static class ClusterCommand
{
    public static Command Create(CommandContext context) =>
        new("cluster", "Run a federation or an Orleans cluster on this machine, with a process for each replica.")
        {
            CreateStart(context),
            CreateStop(context),
            CreateList(context),
        };

    internal static Argument<DirectoryInfo> FolderArgument() =>
        new("folder")
        {
            Description = "The folder that has the members' folders.",
            DefaultValueFactory = static _ => new(ClusterFolder.DefaultName),
        };

    private static Option<string[]> MemberOption(string command) =>
        new("--member")
        {
            Description = $"{command} only this member, such as replica-2. Give it once for each member.",
            HelpName = "name",
        };

    private static Command CreateStart(CommandContext context)
    {
        var (options, members) = (new StartOptions(), MemberOption("Start"));
        var command = new Command(
            "start",
            "Start the silos that do not run, in the background. It makes keys if the folder has none, and remembers the kind of cluster, the silo and its settings."
        )
        {
            members,
        };
        options.AddTo(command);
        SetAction(context, command, async (parse, cancelled) =>
        {
            var start = new ClusterStart(options, parse, context.Io);
            return Describe(start.Cluster, await start.RunAsync(parse.GetValue(members) ?? [], cancelled));
        });
        return command;
    }

    private static Command CreateStop(CommandContext context)
    {
        var (folder, members) = (FolderArgument(), MemberOption("Stop"));
        var command = new Command("stop", "Stop the silos gracefully. Their keys and data stay.") { folder, members };
        SetAction(context, command, async (parse, cancelled) =>
        {
            var cluster = new ClusterFolder(parse.GetRequiredValue(folder));
            var running = Array.FindAll(cluster.Silos(parse.GetValue(members) ?? []), static silo => silo.IsRunning);
            await new SiloLauncher(context.Io).StopAsync(running, cancelled);
            return CommandOutput.Done(
                [
                    .. running
                        .Select(static silo =>
                            silo.ReadExitCode() is { } code and not 0
                                ? $"{silo.Name} exited with code {code}. See {silo.LogFile}"
                                : $"{silo.Name} stopped"
                        )
                        .DefaultIfEmpty("Nothing was stopped, because the silos do not run."),
                    $"To start again: {cluster.CommandTo("start")}",
                ],
                new() { ["folder"] = cluster.Root.FullName, ["stopped"] = NamesOf(running) }
            );
        });
        return command;
    }

    private static Command CreateList(CommandContext context)
    {
        var folder = FolderArgument();
        var command = new Command("list", "Show which silos run, and their addresses.") { folder };
        context.SetAction(command, (parse, _) =>
            Task.FromResult(Describe(new(parse.GetRequiredValue(folder)), started: null))
        );
        return command;
    }

    /// <summary>Sets the action of a command that shows progress, and that sends no requests.</summary>
    private static void SetAction(
        CommandContext context,
        Command command,
        Func<ParseResult, CancellationToken, Task<CommandOutput>> run
    ) => context.SetAction(command, async (parse, cancelled) =>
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

    private static CommandOutput Describe(ClusterFolder cluster, SiloFolder[]? started)
    {
        var configuration = cluster.ReadConfiguration();
        var launch = LaunchSettings.Load(cluster.LaunchFile) ?? LaunchSettings.Default;
        var silos = SiloStatus.ReadAll(cluster, configuration);
        var json = new JsonObject
        {
            ["folder"] = cluster.Root.FullName,
            ["orleans"] = launch.IsOrleansCluster,
            ["command"] = JsonSerializer.SerializeToNode(launch.Command),
            ["settings"] = JsonSerializer.SerializeToNode(launch.Settings),
            ["members"] = new JsonArray([.. silos.Select(static silo => silo.ToJson())]),
        };
        if (started is not null)
            json["started"] = NamesOf(started);
        return CommandOutput.Done(
            [
                $"{(launch.IsOrleansCluster ? "An Orleans cluster" : "A federation")} in {cluster.Root}. Each member's folder has its silo.log.",
                .. launch.Command is [] ? Array.Empty<string>() : [$"Silo: {string.Join(' ', launch.Command)}"],
                .. launch.Settings.Select(static setting => $"Setting: {setting}"),
                .. SiloStatus.LinesOf(silos),
                .. NextCommands(cluster, launch, configuration, silos),
            ],
            json
        );
    }

    private static string[] NextCommands(
        ClusterFolder cluster,
        LaunchSettings launch,
        ClusterConfiguration configuration,
        SiloStatus[] silos
    )
    {
        // The folder remembers the old build.
        if (Array.Exists(silos, static silo => silo.AwaitsUpgrade))
            return
            [
                $"The members have agreed on another build. To start it: {cluster.CommandTo("start")} -- dotnet NEW-BUILD.dll",
            ];
        var running = Array.FindAll(silos, static silo => silo is { IsRunning: true, Replica: not null });
        var quorum = configuration.Membership.Cluster.Quorum;
        if (running.Length < quorum)
            return [$"The cluster needs {quorum} running members. To start all: {cluster.CommandTo("start")}"];
        var target = launch.IsOrleansCluster
            ? $"--endpoint {running[0].Endpoint}"
            : $"--config {ClusterFolder.Quote(Path.Join(cluster.Root.ToString(), cluster.FindClient()))}";
        var services = configuration.Service.Split(',');
        var example =
            services.Contains(nameof(KeyValueStore)) ? "put greeting hello"
            : services.Contains(GrainCall.Service) ? "call"
            : "status";
        return [$"To stop: {cluster.CommandTo("stop")}", $"Try: {LaunchCommands.Console} {target} {example}"];
    }

    private static JsonNode? NamesOf(SiloFolder[] silos) =>
        JsonSerializer.SerializeToNode(silos.Select(static silo => silo.Name));
}
