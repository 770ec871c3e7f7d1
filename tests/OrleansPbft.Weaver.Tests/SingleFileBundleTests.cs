using System.IO.Compression;
using OrleansPbft.Server;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Tests the edges of the format with small bundles. eng/try-publish runs those that the SDK makes.</summary>
public sealed class SingleFileBundleTests : IDisposable
{
    private const string Marker = "8b1202b96a612038727b930214d7a03213f5b9e6efae3318ee3b2dce24b36aae";

    private readonly string _path = Path.GetTempFileName();

    public void Dispose() => File.Delete(_path);

    [Fact]
    public void Files_are_found_also_if_the_marker_lies_across_two_blocks()
    {
        for (var hostBytes = (64 << 10) - 41; hostBytes <= 64 << 10; hostBytes++)
        {
            Write(hostBytes, version: 6);

            Assert.Equal("plain"u8.ToArray(), SingleFileBundle.Read(_path, "A.dll"));
            Assert.Equal("compressed"u8.ToArray(), SingleFileBundle.Read(_path, "B.dll"));
            Assert.Null(SingleFileBundle.Read(_path, "C.dll"));
        }
    }

    [Fact]
    public void An_ordinary_executable_has_no_files() =>
        Assert.Null(SingleFileBundle.Read(Environment.ProcessPath!, "OrleansPbft.Weaver.Tests.dll"));

    [Fact]
    public void A_newer_format_is_refused()
    {
        Write(hostBytes: 100, version: 7);

        var refusal = Assert.Throws<InvalidDataException>(() => SingleFileBundle.Read(_path, "A.dll"));

        Assert.Contains("format 7", refusal.Message, StringComparison.Ordinal);
    }

    private void Write(int hostBytes, int version)
    {
        using var file = File.Create(_path);
        using var writer = new BinaryWriter(file);
        file.Position = hostBytes + sizeof(long);
        writer.Write(Convert.FromHexString(Marker));
        var plain = file.Position;
        writer.Write("plain"u8);
        var compressed = file.Position;
        using (var deflate = new DeflateStream(file, CompressionLevel.Optimal, leaveOpen: true))
            deflate.Write("compressed"u8);
        var manifest = file.Position;
        Array.ForEach([version, 0, 2], writer.Write);
        writer.Write("the bundle's id");
        writer.Write(new byte[40]);
        WriteEntry("A.dll", plain, "plain".Length, 0);
        WriteEntry("B.dll", compressed, "compressed".Length, manifest - compressed);
        file.Position = hostBytes;
        writer.Write(manifest);

        void WriteEntry(string name, params long[] offsetAndSizes)
        {
            Array.ForEach(offsetAndSizes, writer.Write);
            writer.Write((byte)1);
            writer.Write(name);
        }
    }
}
