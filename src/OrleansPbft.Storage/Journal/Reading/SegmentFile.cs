namespace OrleansPbft.Storage;

/// <summary>A segment, read into memory. Its records can only be read one after another, from the first on.</summary>
internal sealed class SegmentFile(string name, SegmentHead head, byte[] bytes)
{
    public string Name { get; } = name;

    public SegmentHead Head { get; } = head;

    /// <summary>True if the segment ends with a seal, which proves that the next segment was created.</summary>
    public bool IsSealed => bytes.AsSpan().EndsWith(Head.MakeSeal());

    /// <summary>Reads a whole segment file into memory.</summary>
    /// <exception cref="JournalDamagedException">The file has an invalid head, or the wrong length.</exception>
    public static SegmentFile Read(IJournalStorage storage, long number)
    {
        var name = FileNames.OfSegment(number);
        var path = JournalLayout.PathOf(storage, name);
        using var file = storage.Open(name);
        var bytes = new byte[file.Length];
        var read = file.Read(0, bytes);
        if (SegmentHead.Read(bytes.AsSpan(0, read), out var problem) is not { } head)
            throw new JournalDamagedException(path, 0, problem);
        if (head.Segment != number)
            throw new JournalDamagedException(path, 0, $"the file is segment {head.Segment}, not {number}");
        if (head.Length != read)
            throw new JournalDamagedException(path, read, $"the file has {read} bytes instead of {head.Length}");
        return new(name, head, bytes);
    }

    /// <summary>
    /// Enumerates the records with their offsets. Stops before record number <paramref name="end"/>, or at the first
    /// invalid record.
    /// </summary>
    public IEnumerable<(long Offset, RecordHead Head, ReadOnlyMemory<byte> Body)> Records(long end = long.MaxValue)
    {
        long offset = SegmentHead.Bytes;
        for (var number = Head.First; number < end && TryRead(offset, number, out var head, out var body); number++)
        {
            yield return (offset, head, body);
            offset += head.FrameBytes;
        }
    }

    /// <summary>Copies the segment, with zeroes in place of everything from record <paramref name="end"/> on.</summary>
    /// <param name="offset">Where the zeroes begin.</param>
    public byte[] CopyUpTo(long end, out long offset)
    {
        offset = SegmentHead.Bytes + Records(end).Sum(static record => record.Head.FrameBytes);
        var copy = new byte[bytes.Length];
        bytes.AsSpan(0, (int)offset).CopyTo(copy);
        return copy;
    }

    /// <summary>
    /// Returns the highest <see cref="RecordHead.Durable"/> of any intact record head at or after
    /// <paramref name="offset"/>, or 0 if there is no such head.
    /// </summary>
    /// <remarks>
    /// Every place where a record can begin is checked, because a damaged record does not say where the next one
    /// begins.
    /// </remarks>
    public long DurableBehind(long offset)
    {
        var durable = 0L;
        for (; offset + RecordHead.Bytes <= bytes.Length; offset += 8)
        {
            if (RecordHead.TryRead(bytes.AsSpan((int)offset), Head.Nonce, out var head))
                durable = Math.Max(durable, head.Durable);
        }

        return durable;
    }

    /// <summary>Returns true if the file has only zeroes from the offset to its end.</summary>
    public bool IsBlankFrom(long offset) => !bytes.AsSpan((int)offset).ContainsAnyExcept((byte)0);

    private bool TryRead(long offset, long number, out RecordHead head, out ReadOnlyMemory<byte> body) =>
        RecordHead.TryReadFrame(bytes, offset, Head.Nonce, out head, out body) && head.Number == number;
}
