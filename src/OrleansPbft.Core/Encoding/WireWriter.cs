namespace OrleansPbft.Core;

/// <summary>
/// Writes fixed-width little-endian fields one after another. The caller knows the length, so a buffer overflow is a
/// bug.
/// </summary>
internal ref struct WireWriter(Span<byte> destination)
{
    private readonly Span<byte> _destination = destination;

    public int Position { get; private set; }

    public void WriteByte(byte value) => _destination[Position++] = value;

    public void WriteUInt16(ushort value) => BinaryPrimitives.WriteUInt16LittleEndian(Next(sizeof(ushort)), value);

    /// <summary>Writes a length or a count as u32.</summary>
    public void WriteLength(int value) =>
        BinaryPrimitives.WriteUInt32LittleEndian(Next(sizeof(uint)), checked((uint)value));

    public void WriteInt64(long value) => BinaryPrimitives.WriteInt64LittleEndian(Next(sizeof(long)), value);

    public void WriteDigest(in Digest value) => value.CopyTo(Next(Digest.Bytes));

    /// <summary>
    /// Writes a client id or a cluster id. An id is the first 16 bytes of a digest, and big-endian keeps their order.
    /// </summary>
    public void WriteIdentifier(UInt128 value) => BinaryPrimitives.WriteUInt128BigEndian(Next(16), value);

    /// <summary>Writes bytes as they are, without their length.</summary>
    public void WriteBytes(scoped ReadOnlySpan<byte> value) => value.CopyTo(Next(value.Length));

    private Span<byte> Next(int bytes)
    {
        var next = _destination.Slice(Position, bytes);
        Position += bytes;
        return next;
    }
}
