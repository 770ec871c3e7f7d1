namespace OrleansPbft.Core;

/// <summary>
/// An unsigned notice on a client link. It reports that a client is not on the access list, that the next message
/// belongs to a distributed trace, or that the connection is alive (docs/reference/wire-format.md).
/// </summary>
/// <remarks>
/// A <see cref="LinkFrame"/> normally holds a replica's index and an envelope. In a frame with the reserved index
/// <see cref="Replica"/>, a notice takes the place of the envelope. A notice proves nothing, because the other end may
/// lie.
/// </remarks>
internal static class LinkNotice
{
    /// <summary>The replica index that marks a frame as a notice. No real replica has this index.</summary>
    public const byte Replica = byte.MaxValue;

    public const byte KeepAliveKind = 3;

    private const int NotListedBytes = 1 + ClientId.Bytes;
    public const int TraceBytes = 1 + TraceContext.TraceParentLength;
    private const byte NotListed = 1;
    private const byte Trace = 2;

    /// <summary>The notice that a sender with nothing else to send is still there.</summary>
    public static ReadOnlyMemory<byte> KeepAlive { get; } = new byte[] { KeepAliveKind };

    /// <summary>Reads the next frame if it is a keep-alive. Otherwise returns false and reads nothing.</summary>
    public static bool TryReadKeepAlive(ref WireReader reader)
    {
        var ahead = reader;
        if (!TryReadHeader(ref ahead, KeepAliveKind, KeepAlive.Length))
            return false;
        reader = ahead;
        return true;
    }

    public static byte[] OfNotListed(ClientId client)
    {
        var notice = new byte[NotListedBytes];
        var writer = new WireWriter(notice);
        writer.WriteByte(NotListed);
        writer.WriteIdentifier(client.Value);
        return notice;
    }

    /// <summary>
    /// Reads the next frame if it is the notice that a client is not listed. Otherwise returns false and reads nothing.
    /// </summary>
    public static bool TryReadNotListed(ref WireReader reader, out ClientId client)
    {
        client = default;
        var ahead = reader;
        if (!TryReadHeader(ref ahead, NotListed, NotListedBytes) || !ahead.TryReadIdentifier(out var id))
            return false;
        client = new(id);
        reader = ahead;
        return true;
    }

    /// <summary>Creates the notice that the next envelope belongs to a trace; null if it belongs to none.</summary>
    public static byte[]? OfTrace(in ActivityContext trace) =>
        trace.ToTraceParent() is { } text ? [Trace, .. System.Text.Encoding.ASCII.GetBytes(text)] : null;

    public static bool IsTrace(ReadOnlySpan<byte> notice) => notice is [Trace, ..];

    /// <summary>Reads the next frame if it is the notice of a trace. Otherwise returns false and reads nothing.</summary>
    public static bool TryReadTrace(ref WireReader reader, out ActivityContext trace)
    {
        trace = default;
        var ahead = reader;
        if (
            !TryReadHeader(ref ahead, Trace, TraceBytes)
            || !ahead.TryReadBytes(TraceContext.TraceParentLength, out var text)
        )
            return false;
        trace = TraceContext.Parse(System.Text.Encoding.ASCII.GetString(text.Span));
        reader = ahead;
        return true;
    }

    private static bool TryReadHeader(ref WireReader reader, byte kind, int bytes) =>
        reader.TryReadLength(out var length)
        && length == bytes
        && reader.TryReadByte(out var replica)
        && replica == Replica
        && reader.TryReadByte(out var found)
        && found == kind;
}
