using System.Runtime.InteropServices;
using OrleansPbft.Core;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// A mutation breaks the checksums, digests and signatures around it, so it would never reach the code behind them.
/// Targets repair these, as a Byzantine sender could.
/// </summary>
internal static class Repair
{
    /// <summary>
    /// Returns true if a field should be repaired. A field that begins with 0xFF stays broken, so that the fuzzer
    /// reaches both outcomes of each check.
    /// </summary>
    public static bool IsWanted(ReadOnlySpan<byte> field) => field is not [0xFF, ..];

    /// <summary>Makes a slice of the input writable.</summary>
    public static Span<byte> Writable(this ReadOnlyMemory<byte> slice) => MemoryMarshal.AsMemory(slice).Span;

    /// <summary>Repairs the digest with which the body of a PRE-PREPARE or a BATCH ends.</summary>
    public static void BatchDigest(in EnvelopeFrame frame)
    {
        if (!EnvelopeFrame.HasPayload(frame.Kind) || frame.Body.Length < Digest.Bytes)
            return;
        var digest = frame.Body.Writable()[^Digest.Bytes..];
        if (IsWanted(digest))
            BatchEncoding.DigestOf(frame.Payload.Span).CopyTo(digest);
    }

    /// <summary>Splits an input. Unlike lengths, separators survive when the fuzzer inserts or deletes bytes.</summary>
    public static List<byte[]> Split(ReadOnlySpan<byte> input, ReadOnlySpan<byte> separator)
    {
        List<byte[]> parts = [];
        foreach (var part in input.Split(separator))
            parts.Add([.. input[part]]);
        return parts;
    }
}
