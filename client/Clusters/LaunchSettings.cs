using System.Text.Json;

namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>How the silos of a folder are started. The folder keeps this for the next start.</summary>
/// <param name="IsOrleansCluster">True if the silos are one Orleans cluster, false for a federation.</param>
/// <param name="Command">The command of the user's own silo. Empty for the standard one, whose path changes with each version of the console.</param>
/// <param name="WorkingDirectory">Where the command runs. Empty for the standard silo.</param>
/// <param name="Settings">The settings of every silo, each as name=value.</param>
internal sealed record LaunchSettings(
    bool IsOrleansCluster,
    string[] Command,
    string WorkingDirectory,
    string[] Settings
)
{
    private static readonly JsonSerializerOptions Format = new(CommandOutput.Indented)
    {
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true,
    };

    /// <summary>A federation of standard silos.</summary>
    public static LaunchSettings Default { get; } = new(IsOrleansCluster: false, [], "", []);

    /// <summary>Reads the file; null if there is none.</summary>
    /// <exception cref="InvalidDataException">It has something else.</exception>
    public static LaunchSettings? Load(string path)
    {
        try
        {
            return File.Exists(path)
                ? JsonSerializer.Deserialize<LaunchSettings>(File.ReadAllText(path), Format)
                : null;
        }
        catch (JsonException damaged)
        {
            throw new InvalidDataException($"{path} cannot be read. Correct or delete it. {damaged.Message}", damaged);
        }
    }

    public void Save(string path) =>
        Cryptography.FileSync.Replace(path, file => JsonSerializer.Serialize(file, this, Format));

    /// <summary>The same with a built program.</summary>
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
