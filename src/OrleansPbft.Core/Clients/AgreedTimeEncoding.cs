namespace OrleansPbft.Core;

/// <summary>
/// Encodes the agreed time. A reply that refuses a client's session contains this time, so that the client can correct
/// for its own clock. The format is microseconds since 1970 (i64, little-endian).
/// </summary>
internal static class AgreedTimeEncoding
{
    /// <summary>Encodes the time. It is rounded down, so that replicas that are a few batches apart give equal replies.</summary>
    public static byte[] Encode(Instant agreed, ProtocolOptions options)
    {
        var bytes = new byte[sizeof(long)];
        var step = (long)(options.MaxSessionLifetime / 60).TotalMicroseconds;
        BinaryPrimitives.WriteInt64LittleEndian(bytes, agreed.Microseconds / step * step);
        return bytes;
    }

    /// <summary>Returns the time in a reply, or null if it has none.</summary>
    public static Instant? Decode(Reply reply) =>
        reply.Status is ReplyStatus.SessionExpired or ReplyStatus.SessionUnknown or ReplyStatus.ExpiryTooFar
        && BinaryPrimitives.TryReadInt64LittleEndian(reply.Results.Span, out var time)
        && time is >= 0 and <= WireLimits.MaxTimestamp
            ? new(time)
            : null;
}
