namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// Describes how to start the silos of a cluster on this machine. The settings are saved for the next start in the
/// cluster's folder, which has one subfolder for each silo. They name the built program, so that a later start builds
/// no other code than the members agreed on.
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
    /// <summary>Runs standard silos as a federation.</summary>
    public static LaunchSettings Default { get; } = new(IsOrleansCluster: false, [], "", []);

    /// <summary>Returns a copy of these settings that runs the given silo assembly.</summary>
    public LaunchSettings WithAssembly(string path) =>
        this with
        {
            Command = [SiloBuild.Dotnet, path],
            WorkingDirectory = Path.GetDirectoryName(path)!,
        };

    /// <summary>Builds the whole command line of the silo whose keys and settings are in the given folder.</summary>
    public string[] CommandFor(SiloFolder member) =>
        [
            .. Command,
            "--config",
            member.FullName,
            .. IsOrleansCluster ? ["--Pbft:Silos:File=../silos.json"] : Array.Empty<string>(),
            .. Settings.Select(static setting => $"--{setting}"),
        ];
}
