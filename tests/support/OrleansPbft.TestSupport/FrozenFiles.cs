using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;

namespace OrleansPbft.Tests;

/// <summary>Lists, unpacks and compares the directories in tests/frozen.</summary>
internal static class FrozenFiles
{
    /// <inheritdoc cref="Repository.FrozenUnderTest"/>
    public static TheoryData<string> Releases => [.. Repository.FrozenUnderTest];

    /// <inheritdoc cref="Repository.HarboursUnderTest"/>
    public static TheoryData<string> Harbours => [.. Repository.HarboursUnderTest];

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
