namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// Describes how to start the silos of a cluster folder. The settings are saved in that folder for the next start.
/// </summary>
/// <param name="Command">
/// The command line of the user's own silo. Empty for the standard silo (the built-in key-value store), whose path
/// changes with each version of the console.
/// </param>
/// <param name="WorkingDirectory">Where the command runs. Empty for the standard silo.</param>
/// <param name="Settings">The settings of every silo, each as name=value.</param>
internal sealed record LaunchSettings(
    bool IsOrleansCluster,
    string[] Command,
    string WorkingDirectory,
    string[] Settings
)
{
    /// <summary>Runs standard silos as a federation, in which the silos share no Orleans cluster.</summary>
    public static LaunchSettings Default { get; } = new(IsOrleansCluster: false, [], "", []);

    /// <summary>Returns a copy of these settings that runs the given silo assembly.</summary>
    public LaunchSettings WithAssembly(string path) =>
        this with
        {
            Command = [SiloBuild.Dotnet, path],
            WorkingDirectory = Path.GetDirectoryName(path)!,
        };

    /// <summary>The whole command line of one member's silo.</summary>
    public string[] CommandFor(SiloFolder member) =>
        [
            .. Command,
            "--config",
            member.FullName,
            .. IsOrleansCluster ? ["--Pbft:Silos:File=../silos.json"] : Array.Empty<string>(),
            .. Settings.Select(static setting => $"--{setting}"),
        ];
}
