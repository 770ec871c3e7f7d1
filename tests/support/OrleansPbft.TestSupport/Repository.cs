namespace OrleansPbft.Tests;

/// <summary>Finds the root of the repository.</summary>
internal static class Repository
{
    public static string Root { get; } = Find();

    /// <summary>The folder of the last candidate with older formats. Only its export and its receipts stay readable.</summary>
    public static string FrozenRc3 => Path.Combine(Frozen, "1.0.0-rc.3");

    /// <summary>The folder of each release whose files this build must read, execute and serve.</summary>
    public static IEnumerable<string> FrozenReleases => ReleasesOf("").Except([FrozenRc3]);

    /// <summary>
    /// The folders that compatibility tests check: the folder that eng/freeze is creating, or else those of all
    /// releases.
    /// </summary>
    public static IEnumerable<string> FrozenUnderTest => Freezing is null ? FrozenReleases : [Freezing];

    /// <summary>Likewise for the second set of each release, which eng/freeze-harbour records.</summary>
    public static IEnumerable<string> HarboursUnderTest =>
        Freezing is null ? ReleasesOf("harbour") : [$"{Freezing}-harbour"];

    /// <summary>The third set of each release, which eng/freeze-depot records.</summary>
    public static IEnumerable<string> Depots => ReleasesOf("depot");

    /// <inheritdoc cref="FrozenUnderTest"/>
    public static IEnumerable<string> DepotsUnderTest => Freezing is null ? Depots : [$"{Freezing}-depot"];

    /// <summary>The fourth set of each release, which eng/freeze-vault records.</summary>
    public static IEnumerable<string> Vaults => ReleasesOf("vault");

    /// <inheritdoc cref="FrozenUnderTest"/>
    public static IEnumerable<string> VaultsUnderTest => Freezing is null ? Vaults : [$"{Freezing}-vault"];

    /// <summary>The folder that eng/freeze is making, into which tests record their files; null in any other run.</summary>
    public static string? Freezing => Environment.GetEnvironmentVariable("PBFT_FREEZING");

    public static string Frozen => Path.Combine(Root, "tests", "frozen");

    /// <summary>Lists the releases' folders of a set, whose names are their versions.</summary>
    public static IEnumerable<string> ReleasesOf(string set) =>
        Directory
            .GetDirectories(Path.Combine(Frozen, set))
            .Where(static path => char.IsAsciiDigit(Path.GetFileName(path)[0]));

    /// <summary>Lists the files in a folder and its subfolders, without those that builds and tools have made.</summary>
    public static IEnumerable<string> FilesBelow(string folder, string pattern = "*") =>
        Directory
            .EnumerateFiles(folder, pattern)
            .Concat(
                Directory
                    .EnumerateDirectories(folder)
                    .Where(static child =>
                        Path.GetFileName(child)
                            is not (".git" or "artifacts" or "bin" or "dist" or "obj" or "node_modules")
                    )
                    .SelectMany(child => FilesBelow(child, pattern))
            );

    private static string Find()
    {
        var directory = new DirectoryInfo(AppContext.BaseDirectory);
        while (directory is not null && !File.Exists(Path.Combine(directory.FullName, "OrleansPbft.sln")))
            directory = directory.Parent;
        return directory?.FullName
            ?? throw new InvalidOperationException("The tests do not run below the project's folder.");
    }
}
