namespace OrleansPbft.Client;

/// <summary>
/// The shell commands that error messages suggest. The commands differ between a clone of this repository and an
/// installation of the packages.
/// </summary>
internal static class LaunchCommands
{
    /// <summary>The root of the repository in which this program was built; null if it is installed elsewhere.</summary>
    public static string? Repository { get; } = FindSolution(new(AppContext.BaseDirectory));

    /// <summary>The command that starts the console. Arguments can be appended.</summary>
    public static string Console => IsInRepository ? "dotnet run --project client --" : "pbft";

    /// <summary>The command that starts a silo.</summary>
    public static string Silo => IsInRepository ? "dotnet run --project silo" : "dotnet run --project YOUR-SILO";

    private static bool IsInRepository => Repository is not null;

    private static string? FindSolution(DirectoryInfo? folder) =>
        folder is null || File.Exists(Path.Combine(folder.FullName, "OrleansPbft.sln"))
            ? folder?.FullName
            : FindSolution(folder.Parent);
}
