using System.Buffers;

namespace OrleansPbft.Core;

/// <summary>Encodes a row's new value as its difference from the old one, so that a small change takes few bytes.</summary>
/// <remarks>
/// A delta is one or more times: literal bytes with their length ‖ a length ‖ the offset from which so many bytes of the
/// old value are copied. The last literal has no copy after it. Replicas compare digests of deltas, so the encoder's
/// choices are part of the protocol.
/// </remarks>
internal static class ValueDelta
{
    /// <summary>A shorter match is not copied.</summary>
    private const int MinMatch = 16;

    /// <summary>How many bytes must match in a search. Records repeat their member names, so a few would mislead.</summary>
    private const int SearchedBytes = 64;

    /// <summary>How often the old value is searched. That keeps the encoder's time linear in the size of the value.</summary>
    private const int MaxSearches = 24;

    public static void Write(ArrayBufferWriter<byte> delta, ReadOnlySpan<byte> old, ReadOnlySpan<byte> value)
    {
        var (written, shift) = (0, 0);
        var searches = MaxSearches;

        // The steps grow with the distance from the last match, and a match is extended backwards.
        for (
            var at = 0;
            at + MinMatch <= value.Length && old.Length >= MinMatch;
            at += Math.Max(MinMatch, at - written)
        )
        {
            var from = Find(old, value, at, shift, ref searches);
            if (from < 0)
                continue;
            while (at > written && from > 0 && old[from - 1] == value[at - 1])
                (at, from) = (at - 1, from - 1);
            var length = old[from..].CommonPrefixLength(value[at..]);
            delta.WritePrefixed(value[written..at]);
            delta.WriteVarint(length);
            delta.WriteVarint(from);
            shift = from - at;
            written = at += length;
        }

        delta.WritePrefixed(value[written..]);
    }

    /// <summary>Writes the new value.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The delta was not made for this old value.</exception>
    public static void Apply(ReadOnlyMemory<byte> delta, ReadOnlySpan<byte> old, ArrayBufferWriter<byte> value)
    {
        var reader = new WireReader(delta);
        for (value.Write(reader.ReadPrefixed().Span); reader.Remaining > 0; value.Write(reader.ReadPrefixed().Span))
        {
            var length = (int)reader.ReadVarint();
            value.Write(old.Slice((int)reader.ReadVarint(), length));
        }
    }

    /// <summary>Finds where the old value has the bytes at <paramref name="at"/>; -1 if that is not found.</summary>
    /// <param name="shift">How much further on the last match was in the old value.</param>
    private static int Find(ReadOnlySpan<byte> old, ReadOnlySpan<byte> value, int at, int shift, ref int searches)
    {
        // Most changes keep the length of what they replace, or are the only ones that do not.
        foreach (var from in (ReadOnlySpan<int>)[at + shift, at + old.Length - value.Length])
        {
            if (from >= 0 && from <= old.Length && old[from..].StartsWith(value.Slice(at, MinMatch)))
                return from;
        }

        return at + SearchedBytes <= value.Length && searches-- > 0 ? old.IndexOf(value.Slice(at, SearchedBytes)) : -1;
    }
}
