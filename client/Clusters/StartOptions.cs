using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Keys;

namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>The command line of 'cluster start'.</summary>
internal sealed class StartOptions(Command command)
{
    private const string FirstClient = "client";

    private readonly Argument<DirectoryInfo> _folder = ClusterCommand.AddFolder(command);
    private readonly Argument<string[]> _command = SiloProgram.AddArgument(
        command,
        "your own silo",
        ArgumentArity.ZeroOrMore
    );
    private readonly Option<FileSystemInfo?> _project = command.AddOption<FileSystemInfo?>(
        "--project",
        "path",
        $"Build this project, and start it as the silo. A new cluster gets the values in its {ProjectDefaults.FileName}. By default the silo has the key-value store."
    );
    private readonly Option<bool> _orleans = command.AddFlag(
        "--orleans",
        "Make the silos one Orleans cluster instead of a federation. '--orleans false' overrides a project's default."
    );
    private readonly Option<string[]> _settings = command.AddOption<string[]>(
        "--setting",
        "name=value",
        "A setting of OrleansPbft for every silo, such as Pbft:FaultInjection:Enabled=true. It can be repeated."
    );
    private readonly (Option<int> Replicas, Option<int> Port, Option<int> HttpPort) _layout = KeysCommand.AddLayout(
        command
    );
    private readonly FoundingOptions _founding = new(command, isTrial: true);

    /// <exception cref="UsageException">More than one folder precedes <c>--</c>.</exception>
    public ClusterFolder FolderOf(ParseResult parse) =>
        WordsOf(parse)[..^CommandOf(parse).Length] switch
        {
            [] => new(new(ClusterFolder.DefaultName)),
            [var folder] => new(new(folder)),
            var words => throw new UsageException(
                $"Give one folder, not '{string.Join(' ', words)}'. The number of replicas follows --replicas, and a command follows --."
            ),
        };

    /// <summary>Combines the command line with the launch settings saved in the folder. Builds the project, if one is given.</summary>
    /// <exception cref="UsageException">The options contradict each other or the folder.</exception>
    /// <exception cref="StartFailedException">The build failed.</exception>
    public async Task<LaunchSettings> LaunchOfAsync(
        ParseResult parse,
        ClusterFolder cluster,
        ConsoleIo io,
        CancellationToken cancelled
    )
    {
        var isOrleans = parse.Has(_orleans) ? parse.GetValue(_orleans) : !cluster.HasKeys && DefaultsOf(parse).Orleans;
        var launch = SettingsFile.Load<LaunchSettings>(cluster.LaunchFile)
            ?? LaunchSettings.Default with
            {
                IsOrleansCluster = isOrleans,
            };
        if (parse.GetValue(_orleans) && !launch.IsOrleansCluster)
            throw new UsageException($"{cluster.Root} is a federation. Name another folder for an Orleans cluster.");
        if (parse.GetValue(_settings) is [_, ..] settings)
            launch = launch with { Settings = [.. settings.Select(RequireSetting)] };
        return (parse.GetValue(_project), CommandOf(parse)) switch
        {
            (null, []) => launch,
            (null, var command) => launch with { Command = command, WorkingDirectory = Environment.CurrentDirectory },
            ({ Exists: false } project, _) => throw new UsageException($"There is no project {project}."),
            (var project, []) => launch.WithAssembly(await SiloBuild.BuildAsync(project.ToString(), io, cancelled)),
            _ => throw new UsageException("Give either --project or a command after --, not both."),
        };
    }

    /// <summary>Lists the given options that apply only to a new cluster, and are ignored if the folder already has keys.</summary>
    public string[] KeyOptionsIn(ParseResult parse)
    {
        Option[] options = [_layout.Replicas, _layout.Port, _layout.HttpPort, .. _founding.Options];
        return [.. options.Where(parse.Has).Select(static option => option.Name)];
    }

    /// <summary>Creates a subfolder with keys and settings for each silo of a new cluster, as 'keys init' does.</summary>
    /// <exception cref="UsageException">The options do not describe a valid cluster.</exception>
    public void MakeKeys(ParseResult parse, ClusterFolder cluster, LaunchSettings launch)
    {
        var isStandard =
            launch.Command is []
            || launch.Command.Any(static word => Path.GetFileName(word) == SiloBuild.StandardAssembly);
        FederationGenerator.MakeAll(
            cluster.Root,
            KeysCommand.AddressesOf(parse.GetValue(_layout.Replicas), [], "127.0.0.1", parse.GetValue(_layout.Port)),
            parse.GetValue(_layout.HttpPort),
            FirstClient,
            (members, clients) =>
                _founding.Found(
                    parse,
                    members,
                    launch.IsOrleansCluster ? null : clients,
                    isStandard ? null : GrainCall.Service,
                    DefaultsOf(parse)
                )
        );
        // Clients reach an Orleans cluster by a silo's address, so the generated client folder is not needed.
        if (launch.IsOrleansCluster)
            Directory.Delete(Path.Combine(cluster.Root.FullName, FirstClient), recursive: true);
    }

    private ProjectDefaults DefaultsOf(ParseResult parse) => ProjectDefaults.Load(parse.GetValue(_project));

    /// <summary>Admits only settings that are known not to be secret, because all users can read a command line.</summary>
    private static string RequireSetting(string setting)
    {
        if (setting.Split('=', 2) is not [{ Length: > 0 } name, _] || name.StartsWith('-'))
            throw new UsageException($"'{setting}' is not a setting. Write --setting Pbft:StateCacheMiB=256.");
        string[] roots = ["Pbft", "Urls", "Logging", "Environment", "ShutdownTimeoutSeconds"];
        if (!roots.Contains(name.Split(':')[0], StringComparer.OrdinalIgnoreCase))
            throw new UsageException(
                $"{name} is not a setting of OrleansPbft, whose names begin with Pbft:. If it is your silo's own, put it into the variable {name.Replace(":", "__", StringComparison.Ordinal)} or into each member's appsettings.json, because every user of this machine can read a command line."
            );
        return name.EndsWith("Token", StringComparison.OrdinalIgnoreCase)
            ? throw new UsageException(
                $"Every user of this machine could read the token in the silos' command lines. Put it into the variable {name.Replace(":", "__", StringComparison.Ordinal)}, or into its file in each member's folder."
            )
            : setting;
    }

    // Reads the tokens after -- directly. The parser ignores the position of --, and would take the first word of the
    // silo's command for the folder.
    private static string[] CommandOf(ParseResult parse) =>
        [
            .. parse
                .Tokens.SkipWhile(static token => token.Type != TokenType.DoubleDash)
                .Skip(1)
                .Select(static token => token.Value),
        ];

    private string[] WordsOf(ParseResult parse) =>
        [
            .. new Argument[] { _folder, _command }
                .SelectMany(argument => parse.GetResult(argument)?.Tokens ?? [])
                .Select(static token => token.Value),
        ];
}
