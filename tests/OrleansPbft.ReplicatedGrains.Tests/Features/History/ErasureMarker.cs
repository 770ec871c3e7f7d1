using System.IO.Compression;
using System.Text;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A text that stands for personal data, and a search that finds it in any usual encoding.</summary>
internal static class ErasureMarker
{
    public const string Text = "MarkerZ7Q4K9X2W5";

    private static readonly byte[][] Patterns =
    [
        .. new[] { Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode }.SelectMany(static encoding =>
            FormsOf(encoding.GetBytes(Text), levels: 2)
        ),
    ];

    /// <summary>Also searches each gzip or zlib stream, wherever in the bytes it begins.</summary>
    public static bool IsIn(byte[] bytes) =>
        Patterns.Any(pattern => bytes.AsSpan().IndexOf(pattern) >= 0)
        || Enumerable
            .Range(0, bytes.Length)
            .Any(start =>
                bytes.AsSpan(start) is [0x1F, 0x8B, ..] or [0x78, 0x01 or 0x5E or 0x9C or 0xDA, ..]
                && IsIn(Inflate(bytes[start..]))
            );

    /// <summary>Base64 has three alignments. Each pattern has only the groups that the neighbouring bytes do not touch.</summary>
    private static IEnumerable<byte[]> FormsOf(byte[] bytes, int levels) =>
        levels == 0
            ? [bytes]
            : Enumerable
                .Range(0, 3)
                .Select(skipped => Convert.ToBase64String(bytes, skipped, (bytes.Length - skipped) / 3 * 3))
                .Concat([Convert.ToHexString(bytes), Convert.ToHexStringLower(bytes)])
                .SelectMany(text => FormsOf(Encoding.ASCII.GetBytes(text), levels - 1))
                .Append(bytes);

    private static byte[] Inflate(byte[] packed)
    {
        using var input = new MemoryStream(packed);
        using var output = new MemoryStream();
        using Stream inflater =
            packed[0] == 0x1F
                ? new GZipStream(input, CompressionMode.Decompress)
                : new ZLibStream(input, CompressionMode.Decompress);
        try
        {
            inflater.CopyTo(output);
            return output.ToArray();
        }
        catch (InvalidDataException)
        {
            return []; // the two bytes only looked like a header
        }
    }
}
