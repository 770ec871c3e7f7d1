namespace OrleansPbft.Client;

/// <summary>
/// How people start our programs, for messages that say what to do. Users of the packages do not have this repository's
/// projects.
/// </summary>
internal static class Commands
{
    private static readonly bool IsInRepository = HasSolution(new(AppContext.BaseDirectory));

    /// <summary>Starts the console. Its arguments can follow.</summary>
    public static string Console => IsInRepository ? "dotnet run --project client --" : "pbft";

    /// <summary>Starts a silo.</summary>
    public static string Silo => IsInRepository ? "dotnet run --project silo" : "dotnet run --project YOUR-SILO";

    private static bool HasSolution(DirectoryInfo? folder) =>
        folder is not null
        && (File.Exists(Path.Combine(folder.FullName, "OrleansPbft.sln")) || HasSolution(folder.Parent));
}
