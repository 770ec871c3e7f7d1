namespace OrleansPbft.Tests;

/// <summary>Finds the root of the repository.</summary>
internal static class Repository
{
    public static string Root { get; } = Find();

    /// <summary>The folder with the files of earlier releases.</summary>
    public static string Frozen => Path.Combine(Root, "tests", "frozen");

    /// <summary>The names of its subfolders.</summary>
    public static IEnumerable<string> FrozenReleases =>
        Directory.GetDirectories(Frozen).Select(static one => Path.GetFileName(one));

    private static string Find()
    {
        var directory = new DirectoryInfo(AppContext.BaseDirectory);
        while (directory is not null && !File.Exists(Path.Combine(directory.FullName, "OrleansPbft.sln")))
            directory = directory.Parent;
        return directory?.FullName
            ?? throw new InvalidOperationException("The tests do not run below the project's folder.");
    }
}
