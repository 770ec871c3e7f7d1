namespace OrleansPbft.Core;

/// <summary>
/// One envelope on a <em>client link</em>, which is the connection between a client and a silo: length (u32) ‖ replica
/// (u8) ‖ envelope (docs/reference/wire-format.md).
/// </summary>
/// <remarks>
/// One binary message of the link holds one or more whole frames. The replica in a frame is only for routing: on the
/// way to the silo it is the destination, on the way to the client it is the origin. The envelope itself identifies its
/// authenticated sender.
/// </remarks>
internal static class LinkFrame
{
    public const int HeaderBytes = sizeof(uint) + sizeof(byte);

    /// <summary>The WebSocket subprotocol. Its version covers these frames, and the messages and results in them.</summary>
    public const string Subprotocol = "orleans-pbft.client.v3";

    /// <summary>The HTTP path of a silo's WebSocket endpoint for clients.</summary>
    public const string ClientPath = "/pbft/v1/client";

    /// <summary>The reason with which a silo closes client connections when the epoch changes.</summary>
    public const string EpochEnded = "EpochEnded";

    public static int BytesOf(int envelopeBytes) => HeaderBytes + envelopeBytes;

    public static void Write(ref WireWriter writer, ReplicaId replica, scoped ReadOnlySpan<byte> envelope)
    {
        writer.WriteLength(envelope.Length);
        writer.WriteByte(checked((byte)replica.Index));
        writer.WriteBytes(envelope);
    }

    /// <summary>
    /// Reads the next frame of a message. Its envelope is a slice of the message. After any result but
    /// <see cref="RejectReason.None"/>, the rest of the message cannot be read.
    /// </summary>
    /// <param name="replicas">The number of replicas. A frame whose replica index is not below it is refused.</param>
    public static RejectReason TryRead(
        ref WireReader reader,
        int replicas,
        int maxEnvelopeBytes,
        out ReplicaId replica,
        out ReadOnlyMemory<byte> envelope
    )
    {
        replica = default;
        envelope = default;
        if (!reader.TryReadLength(out var length))
            return RejectReason.Truncated;
        if (length > (uint)maxEnvelopeBytes)
            return RejectReason.TooLarge;
        if (!reader.TryReadByte(out var index))
            return RejectReason.Truncated;
        if (index >= replicas)
            return RejectReason.SenderNotInCluster;
        if (!reader.TryReadBytes(length, out envelope))
            return RejectReason.Truncated;
        replica = new(index);
        return RejectReason.None;
    }
}
