namespace OrleansPbft.Tests;

/// <summary>Checks what other accounts of this machine can read. The tests of <c>PrivateFiles</c> cover Windows.</summary>
internal static class OtherAccounts
{
    private const UnixFileMode Read = UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Enter = UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>Asserts that a file or a directory exists, and that it is private even if its parent is not.</summary>
    public static void AssertCannotRead(string path)
    {
        Assert.True(Path.Exists(path), $"There is no {path}.");
        if (!OperatingSystem.IsWindows())
            Assert.True((File.GetUnixFileMode(path) & (Read | Enter)) == 0, $"Others can read {path}.");
    }

    /// <summary>Asserts that a directory has files, and that each is private or lies in a private subdirectory.</summary>
    public static void AssertCannotReadFilesIn(string directory)
    {
        Assert.NotEmpty(Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories));
        Assert.Empty(FindReadable(directory));
    }

    private static IEnumerable<string> FindReadable(string directory) =>
        Directory
            .EnumerateFileSystemEntries(directory)
            .Where(static path => !OperatingSystem.IsWindows() && (File.GetUnixFileMode(path) & (Read | Enter)) != 0)
            .SelectMany(static path => Directory.Exists(path) ? FindReadable(path) : [path]);
}
