using System.Buffers.Binary;
using System.IO.Compression;
using System.Security.Cryptography;

namespace OrleansPbft.Server;

/// <summary>Reads the files that <c>PublishSingleFile</c> has appended to an executable.</summary>
/// <remarks>
/// .NET has no API for the bytes of a bundled assembly. The format is that of the classes <c>Manifest</c> and
/// <c>FileEntry</c> in Microsoft.NET.HostModel, and has been the same since .NET 6.
/// </remarks>
internal static class SingleFileBundle
{
    private const int MajorVersion = 6;

    /// <summary>The executable has this marker, directly after the offset of the list of bundled files.</summary>
    private static readonly byte[] Marker = SHA256.HashData(".net core bundle\n"u8);

    /// <returns>The file's content; null if the executable is not a bundle, or lacks the file.</returns>
    /// <exception cref="InvalidDataException">The bundle has an unknown format.</exception>
    public static byte[]? Read(string executable, string name)
    {
        using var file = File.OpenRead(executable);
        using var reader = new BinaryReader(file);
        file.Position = FindManifest(file);
        if (file.Position == 0)
            return null;
        if (reader.ReadInt32() is not MajorVersion and var version)
        {
            throw new InvalidDataException(
                $"{executable} is a single file of format {version}, and OrleansPbft reads format {MajorVersion}. Publish the silo without PublishSingleFile."
            );
        }

        reader.ReadInt32(); // the minor version
        var count = reader.ReadInt32();
        reader.ReadString(); // the bundle's id
        file.Position += 5 * sizeof(long); // offset and size of deps.json and of runtimeconfig.json, and flags
        for (var i = 0; i < count; i++)
        {
            var offset = reader.ReadInt64();
            var size = reader.ReadInt64();
            var compressedSize = reader.ReadInt64();
            reader.ReadByte(); // the kind of file
            if (!reader.ReadString().Equals(name, StringComparison.OrdinalIgnoreCase))
                continue;
            file.Position = offset;
            using Stream source = compressedSize == 0 ? file : new DeflateStream(file, CompressionMode.Decompress);
            var content = new byte[size];
            source.ReadExactly(content);
            return content;
        }

        return null;
    }

    /// <returns>The offset of the list of bundled files; 0 if the executable is not a bundle.</returns>
    private static long FindManifest(FileStream file)
    {
        var block = new byte[64 << 10];
        while (true)
        {
            var length = file.ReadAtLeast(block, block.Length, throwOnEndOfStream: false);
            if (block.AsSpan(0, length).IndexOf(Marker) is >= sizeof(long) and var index)
                return BinaryPrimitives.ReadInt64LittleEndian(block.AsSpan(index - sizeof(long)));
            if (length < block.Length)
                return 0;
            file.Position -= sizeof(long) + Marker.Length; // they may lie across the end of the block
        }
    }
}
