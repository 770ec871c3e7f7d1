namespace OrleansPbft.Client;

/// <summary>
/// Identifies the request that a reply envelope answers. Once a request has enough replies, the client can drop later
/// replies without verifying them.
/// </summary>
internal static class ReplyHeader
{
    /// <summary>
    /// Reads the id of the request that a REPLY or READ-REPLY answers, without verifying anything. A PACK yields the id
    /// in its first reply. A SESSION-KEY yields only the client's id.
    /// </summary>
    /// <returns>False for any other kind of envelope, and for an envelope of another cluster.</returns>
    public static bool TryRead(
        ReadOnlyMemory<byte> envelope,
        WireLimits limits,
        ClusterId cluster,
        out MessageKind kind,
        out RequestId request
    )
    {
        request = default;
        kind = MessageKind.None;
        if (
            EnvelopeFrame.TryRead(envelope, limits, out var frame) != RejectReason.None
            || frame.Kind
                is not (MessageKind.Reply or MessageKind.ReadReply or MessageKind.Pack or MessageKind.SessionKey)
            || (frame.IsFromClient && frame.Kind != MessageKind.SessionKey)
            || frame.Cluster != cluster
        )
            return false;

        kind = frame.Kind;
        if (frame.IsFromClient)
        {
            // A client's own SESSION-KEY, which a replica sends back.
            request = new(ClientId.Of(frame.ClientKey.Span), SessionId.None, 0);
            return true;
        }

        var reader = new WireReader(frame.Body);
        return kind switch
        {
            MessageKind.SessionKey => TryReadReceiver(ref reader, out request),
            MessageKind.Pack => reader.TryReadUInt16(out _)
                && reader.TryReadByte(out var first)
                && reader.TryReadLength(out _)
                && (MessageKind)first is MessageKind.Reply or MessageKind.ReadReply
                && TryReadRequest(ref reader, (MessageKind)first, out request),
            _ => TryReadRequest(ref reader, kind, out request),
        };
    }

    /// <summary>True if any reply in a PACK is wanted. Nothing is verified.</summary>
    public static bool AnyInPack(
        ReadOnlyMemory<byte> envelope,
        WireLimits limits,
        Func<MessageKind, RequestId, bool> isWanted
    )
    {
        if (
            EnvelopeFrame.TryRead(envelope, limits, out var frame) != RejectReason.None
            || frame.Kind != MessageKind.Pack
        )
            return false;
        var reader = new WireReader(frame.Body);
        if (!reader.TryReadUInt16(out var count))
            return false;
        for (var i = 0; i < count; i++)
        {
            if (
                !reader.TryReadByte(out var kind)
                || !reader.TryReadLength(out var length)
                || !reader.TryReadBytes(length, out var body)
            )
                return false;
            if ((MessageKind)kind is not (MessageKind.Reply or MessageKind.ReadReply))
                continue;
            var bodyReader = new WireReader(body);
            if (
                TryReadRequest(ref bodyReader, (MessageKind)kind, out var request)
                && isWanted((MessageKind)kind, request)
            )
                return true;
        }

        return false;
    }

    private static bool TryReadReceiver(ref WireReader reader, out RequestId request)
    {
        var ok =
            reader.TryReadInt64(out _)
            & reader.TryReadBytes(PublicKey.Bytes, out _)
            & reader.TryReadIdentifier(out var client);
        request = new(new(client), SessionId.None, 0);
        return ok;
    }

    private static bool TryReadRequest(ref WireReader reader, MessageKind kind, out RequestId request)
    {
        request = default;
        if (
            !reader.TryReadInt64(out _) // the view
            || !reader.TryReadIdentifier(out var client)
            || !TryReadSession(ref reader, kind, out var session)
            || !reader.TryReadInt64(out var number)
        )
            return false;
        request = new(new(client), new(session), number);
        return true;
    }

    private static bool TryReadSession(ref WireReader reader, MessageKind kind, out long session)
    {
        session = SessionId.None.Value; // a read has no session
        return kind == MessageKind.ReadReply || reader.TryReadInt64(out session);
    }
}
