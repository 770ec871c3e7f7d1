using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;

namespace OrleansPbft.Tests;

/// <summary>Lists, unpacks and compares the directories in tests/frozen.</summary>
internal static class FrozenFiles
{
    public const string NoRelease =
        "No release is frozen yet. 'eng/freeze --trial' runs the tests of releases on the files of this build.";

    /// <summary>The folders of the releases under test, or one skipped row if there are none.</summary>
    public static TheoryData<string> Releases =>
        Repository.FrozenUnderTest.Any()
            ? [.. Repository.FrozenUnderTest]
            : [new TheoryDataRow<string>("") { Skip = NoRelease }];

    /// <inheritdoc cref="Repository.FrozenCandidates"/>
    public static TheoryData<string> Candidates => [.. Repository.FrozenCandidates];

    /// <summary>Extracts a .tar.gz file into a directory, and returns that directory.</summary>
    public static string Unpack(string archive, string directory)
    {
        using var tar = new GZipStream(File.OpenRead(archive), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(tar, Directory.CreateDirectory(directory).FullName, overwriteFiles: true);
        return directory;
    }

    /// <summary>Lists everything below a directory, and each file with the hash of its bytes.</summary>
    public static string[] Fingerprint(string directory) =>
        [
            .. Directory
                .GetFileSystemEntries(directory, "*", SearchOption.AllDirectories)
                .Order(StringComparer.Ordinal)
                .Select(static path =>
                    File.Exists(path) ? $"{path} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))}" : path
                ),
        ];
}
