namespace OrleansPbft.Core;

/// <summary>A set of hash buckets, into which keys fall by their first four bytes.</summary>
/// <remarks>
/// Writes are sorted only when a scan needs them. With buckets, the scan of a queue or an index does not have to sort
/// the grains' records and the call ids too.
/// </remarks>
internal readonly record struct KeyBuckets(ulong Bits)
{
    public const int Count = 64;

    public static int IndexOf(ReadOnlySpan<byte> key) =>
        BinaryPrimitives.TryReadUInt32LittleEndian(key, out var start) ? (int)(unchecked(start * 0x9E3779B1) >> 26) : 0;

    /// <summary>The buckets that the keys of a range can be in.</summary>
    public static KeyBuckets Of(KeyRange keys) =>
        new(
            keys.From.AsSpan().CommonPrefixLength(keys.To) >= sizeof(uint) ? 1UL << IndexOf(keys.From) : ulong.MaxValue
        );

    public bool Contains(int index) => ((Bits >> index) & 1) != 0;

    public bool Contains(Row row) => Contains(IndexOf(row.KeySpan));
}
