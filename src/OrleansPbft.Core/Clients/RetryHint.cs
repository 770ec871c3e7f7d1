namespace OrleansPbft.Core;

/// <summary>Encodes the retry delay in a busy replica's refusal: microseconds in 8 bytes, little-endian.</summary>
internal static class RetryHint
{
    public static byte[] Encode(TimeSpan after)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, (long)after.TotalMicroseconds);
        return bytes;
    }

    /// <summary>
    /// Reads a hint. If it is missing or absurd (not above 0, or above a minute), returns <paramref name="otherwise"/>.
    /// </summary>
    public static TimeSpan Decode(ReadOnlySpan<byte> bytes, TimeSpan otherwise)
    {
        if (bytes.Length != sizeof(long))
            return otherwise;
        var micros = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        return micros is > 0 and <= 60_000_000 ? TimeSpan.FromMicroseconds(micros) : otherwise;
    }
}
