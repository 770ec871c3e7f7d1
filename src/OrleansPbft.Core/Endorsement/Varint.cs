namespace OrleansPbft.Core;

/// <summary>
/// Encodes unsigned LEB128 numbers, and byte strings with such a number as their length prefix. This keeps the many
/// short fields of a <see cref="CallOutcome"/> small.
/// </summary>
/// <remarks>Unlike the decoders of messages, these readers throw on malformed input.</remarks>
internal static class Varint
{
    private const int MaxBytes = 10;

    public static void WriteVarint(this ArrayBufferWriter<byte> writer, long number)
    {
        var bytes = writer.GetSpan(MaxBytes);
        var (rest, length) = ((ulong)number, 0);
        for (; rest >= 0x80; rest >>= 7)
            bytes[length++] = (byte)(rest | 0x80);
        bytes[length++] = (byte)rest;
        writer.Advance(length);
    }

    public static void WritePrefixed(this ArrayBufferWriter<byte> writer, ReadOnlySpan<byte> bytes)
    {
        writer.WriteVarint(bytes.Length);
        writer.Write(bytes);
    }

    /// <exception cref="FormatException">The bytes end too early.</exception>
    public static long ReadVarint(this ref WireReader reader)
    {
        var number = 0L;
        for (var i = 0; i < MaxBytes && reader.TryReadByte(out var next); i++)
        {
            number |= (next & 0x7FL) << (7 * i);
            if (next < 0x80)
                return number;
        }

        throw new FormatException("An outcome has a malformed number.");
    }

    /// <inheritdoc cref="ReadVarint"/>
    public static ReadOnlyMemory<byte> ReadPrefixed(this ref WireReader reader) =>
        reader.ReadVarint() is >= 0 and <= int.MaxValue and var length
        && reader.TryReadBytes((uint)length, out var bytes)
            ? bytes
            : throw new FormatException("An outcome ends too early.");
}
