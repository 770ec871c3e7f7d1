namespace OrleansPbft.Client;

/// <summary>
/// How people start our programs, for messages that say what to do. Users of the packages do not have this repository's
/// projects.
/// </summary>
internal static class LaunchCommands
{
    /// <summary>
    /// The root of the repository in which this program was built; null if it is installed elsewhere.
    /// </summary>
    public static string? Repository { get; } = FindSolution(new(AppContext.BaseDirectory));

    /// <summary>Starts the console. Its arguments can follow.</summary>
    public static string Console => IsInRepository ? "dotnet run --project client --" : "pbft";

    /// <summary>Starts a silo.</summary>
    public static string Silo => IsInRepository ? "dotnet run --project silo" : "dotnet run --project YOUR-SILO";

    private static bool IsInRepository => Repository is not null;

    private static string? FindSolution(DirectoryInfo? folder) =>
        folder is null || File.Exists(Path.Combine(folder.FullName, "OrleansPbft.sln"))
            ? folder?.FullName
            : FindSolution(folder.Parent);
}
