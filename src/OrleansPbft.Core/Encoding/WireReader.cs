namespace OrleansPbft.Core;

/// <summary>
/// Reads what <see cref="WireWriter"/> writes. Anybody may have sent the bytes, so a method returns false if the input
/// is truncated, and never throws.
/// </summary>
internal ref struct WireReader(ReadOnlyMemory<byte> source)
{
    private readonly ReadOnlyMemory<byte> _source = source;
    private readonly ReadOnlySpan<byte> _span = source.Span;

    public int Position { get; private set; }

    public readonly int Remaining => _span.Length - Position;

    public bool TryReadByte(out byte value)
    {
        value = 0;
        if (Remaining < sizeof(byte))
            return false;
        value = _span[Position++];
        return true;
    }

    public bool TryReadUInt16(out ushort value)
    {
        if (!BinaryPrimitives.TryReadUInt16LittleEndian(_span[Position..], out value))
            return false;
        Position += sizeof(ushort);
        return true;
    }

    /// <summary>Reads a length or a count (u32).</summary>
    public bool TryReadLength(out uint value)
    {
        if (!BinaryPrimitives.TryReadUInt32LittleEndian(_span[Position..], out value))
            return false;
        Position += sizeof(uint);
        return true;
    }

    public bool TryReadInt64(out long value)
    {
        if (!BinaryPrimitives.TryReadInt64LittleEndian(_span[Position..], out value))
            return false;
        Position += sizeof(long);
        return true;
    }

    public bool TryReadDigest(out Digest value)
    {
        value = default;
        if (Remaining < Digest.Bytes)
            return false;
        value = new(_span.Slice(Position, Digest.Bytes));
        Position += Digest.Bytes;
        return true;
    }

    /// <summary>Reads a client id or a cluster id: 16 bytes, big-endian.</summary>
    public bool TryReadIdentifier(out UInt128 value)
    {
        if (!BinaryPrimitives.TryReadUInt128BigEndian(_span[Position..], out value))
            return false;
        Position += 16;
        return true;
    }

    /// <summary>Takes the next <paramref name="length"/> bytes as a slice of the source: nothing is copied.</summary>
    public bool TryReadBytes(uint length, out ReadOnlyMemory<byte> value)
    {
        value = default;
        if (length > (uint)Remaining)
            return false;
        value = _source.Slice(Position, (int)length);
        Position += (int)length;
        return true;
    }

    /// <summary>
    /// Reads a counter such as a view or a sequence number. Returns false unless the value is from
    /// <paramref name="min"/> to <see cref="WireLimits.MaxNumber"/>, a limit that keeps later additions from
    /// overflowing.
    /// </summary>
    public bool TryReadNumber(long min, out long number) =>
        TryReadInt64(out number) && number >= min && number <= WireLimits.MaxNumber;
}
