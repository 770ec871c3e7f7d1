namespace OrleansPbft.Core;

/// <summary>An envelope split into its parts, which are slices of the received bytes. Nothing in it is authenticated yet.</summary>
/// <remarks>
/// The signed part is contiguous, so it is verified as received. Leaving out the cluster's id would save 16 bytes, but
/// operators would then see <c>BadSignature</c> instead of <c>WrongCluster</c>.
/// </remarks>
internal readonly struct EnvelopeFrame
{
    public ReadOnlyMemory<byte> Envelope { get; private init; }

    /// <summary>The envelope, or nothing if it is not signed. A journal stores its replica's own messages unsigned.</summary>
    public ReadOnlyMemory<byte> SignedEnvelope => TagType == TagType.None ? default : Envelope;

    /// <summary>The message kind that the envelope claims.</summary>
    public MessageKind Kind { get; private init; }

    /// <summary>The cluster that the envelope claims to be for.</summary>
    public ClusterId Cluster { get; private init; }

    /// <summary>The replica that the envelope claims as its sender. Meaningless if the sender is a client.</summary>
    public ReplicaId Replica { get; private init; }

    /// <summary>The public key of the client that the envelope claims as its sender. Empty if the sender is a replica.</summary>
    public ReadOnlyMemory<byte> ClientKey { get; private init; }

    /// <summary>True if the envelope claims to come from a client.</summary>
    public bool IsFromClient => !ClientKey.IsEmpty;

    /// <summary>What the tag authenticates: version, kind, cluster, sender and body, as received.</summary>
    public ReadOnlyMemory<byte> Signed { get; private init; }

    public ReadOnlyMemory<byte> Body { get; private init; }

    public TagType TagType { get; private init; }

    /// <summary>The signature; empty in an envelope without a tag.</summary>
    public ReadOnlyMemory<byte> Signature { get; private init; }

    /// <summary>
    /// The index of this envelope among those that one batch signature covers. A batch signature signs the root of a
    /// Merkle tree whose leaves are envelopes.
    /// </summary>
    public int LeafIndex { get; private init; }

    /// <summary>How many envelopes the batch signature covers: 2 or more.</summary>
    public int LeafCount { get; private init; }

    /// <summary>The hashes from the leaf to the root, 32 bytes each. Empty without a batch signature.</summary>
    public ReadOnlyMemory<byte> Path { get; private init; }

    /// <summary>The generation of the sender's session key. Meaningless without a MAC.</summary>
    public long SenderGeneration { get; private init; }

    /// <summary>The generation of the receiver's session key that the MAC uses. Meaningless in any other tag.</summary>
    public long ReceiverGeneration { get; private init; }

    /// <summary>
    /// The MAC of a replica's message, or the MACs beside a client's signature: one for each replica, in the order of
    /// their ids. Otherwise empty.
    /// </summary>
    public ReadOnlyMemory<byte> Macs { get; private init; }

    /// <summary>The encoding of the batch behind a PRE-PREPARE or a BATCH; empty in every other kind.</summary>
    public ReadOnlyMemory<byte> Payload { get; private init; }

    /// <summary>Returns true for the kinds that carry the encoding of a batch behind their tag.</summary>
    public static bool HasPayload(MessageKind kind) =>
        kind is MessageKind.PrePrepare or MessageKind.Batch or MessageKind.Draft or MessageKind.Outcomes;

    /// <summary>Returns a frame for one message inside a PACK. The PACK's tag authenticates all its messages.</summary>
    public EnvelopeFrame InPack(MessageKind kind, ReadOnlyMemory<byte> body) => this with { Kind = kind, Body = body };

    /// <summary>Splits an envelope into its parts, and checks every length against its limit first.</summary>
    public static RejectReason TryRead(ReadOnlyMemory<byte> envelope, WireLimits limits, out EnvelopeFrame frame)
    {
        frame = default;
        var reader = new WireReader(envelope);
        if (!reader.TryReadByte(out var version))
            return RejectReason.Truncated;
        if (version != EnvelopeEncoding.Version)
            return RejectReason.UnknownVersion;
        if (!reader.TryReadByte(out var kindByte))
            return RejectReason.Truncated;
        var kind = (MessageKind)kindByte;
        if (!Enum.IsDefined(kind) || kind == MessageKind.None)
            return RejectReason.UnknownKind;
        if (EnvelopeEncoding.IsOfClients(kind) && envelope.Length > limits.MaxRequestBytes)
            return RejectReason.TooLarge;
        if (!reader.TryReadIdentifier(out var cluster))
            return RejectReason.Truncated;

        var reason = TryReadSender(ref reader, out var replica, out var clientKey);
        if (reason != RejectReason.None)
            return reason;
        reason = TryReadSized(ref reader, MessageEncoding.MaxBodyBytes(kind, limits), out var body);
        if (reason != RejectReason.None)
            return reason;

        var read = new EnvelopeFrame
        {
            Envelope = envelope,
            Kind = kind,
            Cluster = new(cluster),
            Replica = replica,
            ClientKey = clientKey,
            Signed = envelope[..reader.Position],
            Body = body,
        };
        reason = TryReadTag(ref reader, ref read);
        if (reason != RejectReason.None)
            return reason;
        reason = TryReadPayload(ref reader, limits, ref read);
        if (reason != RejectReason.None)
            return reason;
        if (reader.Remaining > 0)
            return RejectReason.TrailingBytes;

        frame = read;
        return RejectReason.None;
    }

    private static RejectReason TryReadSender(
        ref WireReader reader,
        out ReplicaId replica,
        out ReadOnlyMemory<byte> clientKey
    )
    {
        replica = default;
        clientKey = default;
        if (!reader.TryReadByte(out var role))
            return RejectReason.Truncated;
        switch (role)
        {
            case EnvelopeEncoding.ReplicaRole:
                if (!reader.TryReadByte(out var index))
                    return RejectReason.Truncated;
                replica = new(index);
                return RejectReason.None;
            case EnvelopeEncoding.ClientRole:
                return reader.TryReadBytes(EnvelopeEncoding.KeyBytes, out clientKey)
                    ? RejectReason.None
                    : RejectReason.Truncated;
            default:
                return RejectReason.Malformed;
        }
    }

    private static RejectReason TryReadSized(ref WireReader reader, int maxBytes, out ReadOnlyMemory<byte> bytes)
    {
        bytes = default;
        if (!reader.TryReadLength(out var length))
            return RejectReason.Truncated;
        if (length > (uint)maxBytes)
            return RejectReason.TooLarge;
        return reader.TryReadBytes(length, out bytes) ? RejectReason.None : RejectReason.Truncated;
    }

    private static RejectReason TryReadTag(ref WireReader reader, ref EnvelopeFrame frame)
    {
        if (!reader.TryReadByte(out var type))
            return RejectReason.Truncated;
        frame = frame with { TagType = (TagType)type };
        switch (frame.TagType)
        {
            case TagType.None:
                return RejectReason.None;
            case TagType.Mac:
                return TryReadMac(ref reader, ref frame);
            case TagType.Signature:
            case TagType.SignatureAndMacs:
                break;
            case TagType.BatchSignature:
                var reason = TryReadPath(ref reader, ref frame);
                if (reason != RejectReason.None)
                    return reason;
                break;
            default:
                return RejectReason.UnknownTag;
        }

        if (!reader.TryReadBytes(EnvelopeEncoding.SignatureBytes, out var signature))
            return RejectReason.Truncated;
        frame = frame with { Signature = signature };
        return frame.TagType == TagType.SignatureAndMacs
            ? TryReadAuthenticator(ref reader, ref frame)
            : RejectReason.None;
    }

    private static RejectReason TryReadPath(ref WireReader reader, ref EnvelopeFrame frame)
    {
        if (!EnvelopeEncoding.IsAuthenticatedTogether(frame.Kind))
            return RejectReason.TagNotAllowed;
        if (!reader.TryReadUInt16(out var leafIndex) || !reader.TryReadUInt16(out var leafCount))
            return RejectReason.Truncated;
        // A batch signature covers at least two envelopes. A single envelope must have a plain signature.
        if (leafCount < 2 || leafIndex >= leafCount)
            return RejectReason.Malformed;
        var pathBytes = (uint)(EnvelopeEncoding.PathLength(leafIndex, leafCount) * Digest.Bytes);
        if (!reader.TryReadBytes(pathBytes, out var path))
            return RejectReason.Truncated;
        frame = frame with { LeafIndex = leafIndex, LeafCount = leafCount, Path = path };
        return RejectReason.None;
    }

    private static RejectReason TryReadMac(ref WireReader reader, ref EnvelopeFrame frame)
    {
        if (!EnvelopeEncoding.IsMaced(frame.Kind))
            return RejectReason.TagNotAllowed;
        if (
            !reader.TryReadInt64(out var senderGeneration)
            || !reader.TryReadInt64(out var receiverGeneration)
            || !reader.TryReadBytes(EnvelopeEncoding.MacBytes, out var mac)
        )
            return RejectReason.Truncated;
        frame = frame with { SenderGeneration = senderGeneration, ReceiverGeneration = receiverGeneration, Macs = mac };
        return RejectReason.None;
    }

    private static RejectReason TryReadAuthenticator(ref WireReader reader, ref EnvelopeFrame frame)
    {
        if (!EnvelopeEncoding.IsOfClients(frame.Kind))
            return RejectReason.TagNotAllowed;
        if (
            !reader.TryReadInt64(out var generation)
            || !reader.TryReadByte(out var replicas)
            || !reader.TryReadBytes((uint)(replicas * EnvelopeEncoding.MacBytes), out var macs)
        )
            return RejectReason.Truncated;
        frame = frame with { SenderGeneration = generation, Macs = macs };
        return RejectReason.None;
    }

    private static RejectReason TryReadPayload(ref WireReader reader, WireLimits limits, ref EnvelopeFrame frame)
    {
        if (!HasPayload(frame.Kind))
            return RejectReason.None;
        var reason = TryReadSized(ref reader, limits.MaxBatchEncodingBytes, out var payload);
        frame = frame with { Payload = payload };
        return reason;
    }
}
