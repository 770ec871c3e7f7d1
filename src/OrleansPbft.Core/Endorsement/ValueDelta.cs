namespace OrleansPbft.Core;

/// <summary>
/// Encodes new values as their differences from a source that every replica has, so that a small change takes few
/// bytes. As in rsync, the source is indexed in blocks, so bytes are also found after they have moved.
/// </summary>
/// <remarks>
/// A delta is literal ‖ (length ‖ offset ‖ literal)*. A literal is new bytes with their length. A length and an offset
/// select bytes of the source. All numbers are <see cref="Varint"/>s. Replicas compare digests of deltas, so the
/// encoder's choices are part of the protocol. Its time is linear in the sizes of the source and the values.
/// </remarks>
internal sealed class ValueDelta(ReadOnlyMemory<byte> source)
{
    /// <summary>A shorter match is not copied.</summary>
    private const int MinMatch = 16;

    private const int BlockBytes = 32;

    /// <summary>A shorter value is compared only with the value that it replaces, which needs no index.</summary>
    private const int MinSearchedBytes = 256;

    /// <summary>After so many bytes without a match, the encoder no longer tries every position.</summary>
    private const int LongLiteral = 1024;

    /// <summary>A hash table with the offsets of the source's blocks. Among colliding blocks, the first wins.</summary>
    private int[] Blocks => field ??= IndexBlocks(source.Span);

    /// <summary>Writes the value that a delta encodes.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The delta was not made for this source.</exception>
    /// <exception cref="FormatException">The bytes are not a delta.</exception>
    public static void Apply(ReadOnlyMemory<byte> delta, ReadOnlySpan<byte> source, ArrayBufferWriter<byte> value)
    {
        var reader = new WireReader(delta);
        value.Write(reader.ReadPrefixed().Span);
        while (reader.Remaining > 0)
        {
            var length = (int)reader.ReadVarint();
            value.Write(source.Slice((int)reader.ReadVarint(), length));
            value.Write(reader.ReadPrefixed().Span);
        }
    }

    /// <summary>True if a delta copies only from within its source, and at most so many bytes in all.</summary>
    /// <exception cref="FormatException">The bytes are not a delta.</exception>
    public static bool Fits(ReadOnlyMemory<byte> delta, int sourceBytes, long maxCopiedBytes)
    {
        var reader = new WireReader(delta);
        for (reader.ReadPrefixed(); reader.Remaining > 0; reader.ReadPrefixed())
        {
            var (length, offset) = (reader.ReadVarint(), reader.ReadVarint());
            if (length < 0 || offset < 0 || length > sourceBytes - offset || (maxCopiedBytes -= length) < 0)
                return false;
        }

        return true;
    }

    /// <summary>Returns the new bytes of a delta for people to read, with three dots in place of each copy.</summary>
    /// <exception cref="FormatException">The bytes are not a delta.</exception>
    public static byte[] Outline(ReadOnlyMemory<byte> delta)
    {
        var reader = new WireReader(delta);
        List<byte> outline = [.. reader.ReadPrefixed().Span];
        while (reader.Remaining > 0)
        {
            reader.ReadVarint(); // the length
            reader.ReadVarint(); // the offset
            outline.AddRange("..."u8);
            outline.AddRange(reader.ReadPrefixed().Span);
        }

        return [.. outline];
    }

    /// <summary>Writes the delta of a value. A delta is never empty.</summary>
    /// <param name="replaced">Where the source has the previous version of the value. The range may be empty.</param>
    public void Write(ArrayBufferWriter<byte> delta, ReadOnlySpan<byte> value, Range replaced)
    {
        var old = source.Span;
        var shift = replaced.Start.GetOffset(old.Length); // from the value to the source, as of the last match
        var shiftAtEnd = replaced.End.GetOffset(old.Length) - value.Length;
        var written = 0;
        var isSearched =
            value.Length >= MinSearchedBytes
            && !IsSmallEdit(old[replaced], value)
            && !IsSmallAppend(old[replaced], value);
        var mayMatch = (isSearched ? old : old[replaced]).Length >= MinMatch;
        for (var at = 0; mayMatch && at + MinMatch <= value.Length; )
        {
            var match = default(Match)
                .OrLonger(old, at + shift, value[at..])
                .OrLonger(old, at + shiftAtEnd, value[at..]);
            if (isSearched && at + match.Length < value.Length)
                match = Search(value, at, match, followsMatch: at == written);
            if (match.Length < MinMatch)
            {
                // The long step still meets the start of a block, because it has no common factor with BlockBytes.
                at += at - written < LongLiteral ? 1 : BlockBytes + 1;
                continue;
            }

            var end = at + match.Length;
            shift = match.Offset - at;
            while (at > written && at + shift > 0 && old[at + shift - 1] == value[at - 1])
                at--;
            delta.WritePrefixed(value[written..at]);
            delta.WriteVarint(end - at);
            delta.WriteVarint(at + shift);
            written = at = end;
        }

        delta.WritePrefixed(value[written..]);
    }

    /// <summary>
    /// Returns true if all new bytes of a value lie within the length of one block. Most calls change so little, and
    /// indexing the source could then save hardly any bytes.
    /// </summary>
    private static bool IsSmallEdit(ReadOnlySpan<byte> before, ReadOnlySpan<byte> after) =>
        before.EndsWith(after[Math.Min(after.Length, before.CommonPrefixLength(after) + BlockBytes)..]);

    /// <summary>Returns true if a short tail was added, and otherwise only the first block, with a list's count, differs.</summary>
    private static bool IsSmallAppend(ReadOnlySpan<byte> before, ReadOnlySpan<byte> after) =>
        before.Length > BlockBytes
        && after.Length - before.Length < MinSearchedBytes
        && after[BlockBytes..].StartsWith(before[BlockBytes..]);

    private static int[] IndexBlocks(ReadOnlySpan<byte> source)
    {
        var count = source.Length / BlockBytes;
        var blocks = new int[BitOperations.RoundUpToPowerOf2((uint)(2 * count) + 1)];
        for (var offset = (count - 1) * BlockBytes; offset >= 0; offset -= BlockBytes)
            blocks[SlotOf(source[offset..], blocks.Length)] = offset;
        return blocks;
    }

    private static int SlotOf(ReadOnlySpan<byte> block, int slots)
    {
        var hash = 0UL;
        for (var i = 0; i < BlockBytes; i += sizeof(ulong))
        {
            hash = (hash ^ BinaryPrimitives.ReadUInt64LittleEndian(block[i..])) * 0x9E3779B97F4A7C15;
            hash ^= hash >> 32;
        }

        return (int)((hash * 0x9E3779B97F4A7C15) >> 33) & (slots - 1);
    }

    /// <summary>Looks in the index for a longer match of the bytes at a position.</summary>
    /// <param name="followsMatch">
    /// True if a match has just ended. In a list of similar records, that match may have been with the wrong record.
    /// The bytes at its end tell the records apart, so every block that contains them is looked up.
    /// </param>
    private Match Search(ReadOnlySpan<byte> value, int at, Match best, bool followsMatch)
    {
        var first = followsMatch ? Math.Max(0, at - BlockBytes + 1) : at;
        for (var start = first; start <= at && start + BlockBytes <= value.Length; start++)
            best = best.OrLonger(source.Span, Blocks[SlotOf(value[start..], Blocks.Length)] + at - start, value[at..]);
        return best;
    }

    private readonly record struct Match(int Offset, int Length)
    {
        public Match OrLonger(ReadOnlySpan<byte> source, int offset, ReadOnlySpan<byte> wanted)
        {
            if (offset < 0 || offset >= source.Length || source[offset] != wanted[0])
                return this;
            var length = source[offset..].CommonPrefixLength(wanted);
            return length > Length ? new(offset, length) : this;
        }
    }
}
