namespace OrleansPbft.Core;

/// <summary>
/// The fixed sizes of an envelope, and how its signed part begins (docs/reference/wire-format.md). An <em>envelope</em>
/// is a message as bytes: a header, a body, and a tag, which holds the signature or MAC. In some kinds a batch follows
/// the tag. The body of a PACK holds several messages.
/// </summary>
internal static class EnvelopeEncoding
{
    /// <summary>The version of the format: the first byte of every envelope.</summary>
    public const byte Version = 1;

    /// <summary>Bytes of a client's public key: the P-256 coordinates X ‖ Y, big-endian, 32 bytes each.</summary>
    public const int KeyBytes = 64;

    /// <summary>Bytes of a signature: r ‖ s, big-endian, 32 bytes each (IEEE P1363).</summary>
    public const int SignatureBytes = 64;

    /// <summary>
    /// The most envelopes that one batch signature covers. A batch signature signs the root of a Merkle tree of
    /// envelopes, and is unrelated to batches of requests.
    /// </summary>
    public const int MaxBatchSignatureLeaves = ushort.MaxValue;

    public const int SignatureTagBytes = sizeof(byte) + SignatureBytes;

    /// <summary>The most bytes a batch signature takes, with its type.</summary>
    public const int MaxBatchTagBytes = SignatureTagBytes + BatchTagHeaderBytes + (16 * Digest.Bytes);

    /// <summary>Bytes of a batch signature before its Merkle path: leaf index and leaf count.</summary>
    public const int BatchTagHeaderBytes = sizeof(ushort) + sizeof(ushort);

    /// <summary>Bytes of a MAC: the first half of an HMAC-SHA256.</summary>
    public const int MacBytes = 16;

    /// <summary>Bytes of a MAC's tag with its type: the sender's generation ‖ the receiver's generation ‖ MAC.</summary>
    public const int MacTagBytes = sizeof(byte) + (2 * sizeof(long)) + MacBytes;

    /// <summary>
    /// Bytes of a SESSION-KEY body: generation ‖ key ‖ the client it is for, or zero ‖ whether the sender asks for the
    /// receiver's key.
    /// </summary>
    public const int SessionKeyBodyBytes = sizeof(long) + KeyBytes + ClientId.Bytes + sizeof(byte);

    /// <summary>Bytes of a PACK body before its first message: the number of messages.</summary>
    public const int PackHeaderBytes = sizeof(ushort);

    /// <summary>Bytes that a message in a PACK takes in addition to its body: kind ‖ length.</summary>
    public const int PackEntryHeaderBytes = sizeof(byte) + sizeof(uint);

    public const int MaxPackMessages = 1024;

    /// <summary>The most bytes of a PACK body. A longer message is sent by itself.</summary>
    public const int MaxPackBodyBytes = 64 << 10;

    internal const byte ReplicaRole = 0;
    internal const byte ClientRole = 1;

    private const int ReplicaHeaderBytes = 1 + 1 + ClusterId.Bytes + 1 + 1 + sizeof(uint);
    private const int ClientHeaderBytes = 1 + 1 + ClusterId.Bytes + 1 + KeyBytes + sizeof(uint);

    public static int HeaderBytes(MessageKind kind) => IsOfClients(kind) ? ClientHeaderBytes : ReplicaHeaderBytes;

    /// <summary>Returns true for the kinds that clients send. Replicas never authenticate these.</summary>
    public static bool IsOfClients(MessageKind kind) => kind is MessageKind.Request or MessageKind.Read;

    /// <summary>Returns true for replies to clients. A replica may cover many replies with one batch signature.</summary>
    public static bool IsAuthenticatedTogether(MessageKind kind) => kind is MessageKind.Reply or MessageKind.ReadReply;

    /// <summary>
    /// Returns true for the kinds that need only a MAC. A MAC convinces only its receiver, which is enough for messages
    /// that are never forwarded or shown as proof.
    /// </summary>
    public static bool IsMaced(MessageKind kind) =>
        kind is MessageKind.Pack or MessageKind.Batch or MessageKind.Draft or MessageKind.Outcomes || IsPacked(kind);

    /// <summary>Returns true for a client's request. Nothing in <paramref name="envelope"/> need be authenticated yet.</summary>
    public static bool IsRequest(ReadOnlySpan<byte> envelope) => KindOf(envelope) == MessageKind.Request;

    /// <summary>Reads, unverified, an ENDORSEMENT. Returns null for any other envelope.</summary>
    public static Endorsement? PeekEndorsement(ReadOnlyMemory<byte> envelope, WireLimits limits) =>
        KindOf(envelope.Span) == MessageKind.Endorsement
        && EnvelopeFrame.TryRead(envelope, limits, out var frame) == RejectReason.None
            ? Endorsement.TryRead(frame)
            : null;

    /// <summary>
    /// Reads, unverified, the client's key and the session of a REQUEST or the number of a READ, and whether the tag
    /// has MACs beside the signature. Returns null for any other envelope.
    /// </summary>
    public static (ReadOnlyMemory<byte> Key, long SessionOrRead, bool HasMacs)? OriginOf(ReadOnlyMemory<byte> request)
    {
        var kind = KindOf(request.Span);
        if (!IsOfClients(kind) || request.Length < SignedBytes(kind))
            return null;

        // The header ends with the client's key and the body's length. The body begins with the session or the number.
        var reader = new WireReader(request[(ClientHeaderBytes - sizeof(uint) - KeyBytes)..]);
        return
            reader.TryReadBytes(KeyBytes, out var key)
            && reader.TryReadLength(out var bodyBytes)
            && reader.TryReadInt64(out var sessionOrRead)
            ? (key, sessionOrRead, request.Length - SignedBytes(kind) != bodyBytes)
            : null;
    }

    /// <summary>
    /// Reads, unverified, the client and the session of a REPLY or the number of a READ-REPLY. Returns null for any
    /// other envelope.
    /// </summary>
    public static (ClientId Client, long SessionOrRead)? DestinationOf(ReadOnlyMemory<byte> reply)
    {
        const int clientOffset = ReplicaHeaderBytes + sizeof(long); // the body begins with the view
        if (KindOf(reply.Span) is not (MessageKind.Reply or MessageKind.ReadReply) || reply.Length < clientOffset)
            return null;
        var reader = new WireReader(reply[clientOffset..]);
        return reader.TryReadIdentifier(out var client) && reader.TryReadInt64(out var sessionOrRead)
            ? (new ClientId(client), sessionOrRead)
            : null;
    }

    /// <summary>The replica that an envelope names as its sender, unverified; null if it names none.</summary>
    public static ReplicaId? ReplicaOf(ReadOnlySpan<byte> envelope) =>
        envelope.Length >= ReplicaHeaderBytes
        && envelope[(2 + ClusterId.Bytes)..] is [ReplicaRole, < ClusterSize.MaxReplicas and var index, ..]
            ? new ReplicaId(index)
            : null;

    /// <summary>Returns true if the envelope's header has the id of this epoch. The envelope need not be authenticated yet.</summary>
    public static bool IsOf(ReadOnlySpan<byte> envelope, ClusterId epoch) =>
        envelope.Length >= 2 + ClusterId.Bytes
        && System.Buffers.Binary.BinaryPrimitives.ReadUInt128BigEndian(envelope[2..]) == epoch.Value;

    /// <summary>
    /// Returns true if the envelope was forwarded although only its author may send it: a READ, a session key, a
    /// CHECKPOINT outside a certificate, or a message that needs only a MAC.
    /// </summary>
    /// <remarks>
    /// No correct replica forwards these kinds. By replaying them, a Byzantine replica could exhaust the rate limits
    /// that the receiver applies to their author.
    /// </remarks>
    /// <param name="envelope">The bytes as received. Nothing in them is authenticated yet.</param>
    /// <param name="relayedBy">The replica whose connection delivered the envelope; negative for a client.</param>
    /// <param name="receiver">
    /// The receiving replica; null for a client. A peer may send a replica's own session key back to it.
    /// </param>
    public static bool IsRepeated(ReadOnlySpan<byte> envelope, int relayedBy, ReplicaId? receiver = null)
    {
        const int role = 2 + ClusterId.Bytes; // the offset of the role byte, after version, kind and cluster
        if (envelope.Length < role + 2)
            return false;
        var kind = (MessageKind)envelope[1];
        if (kind == MessageKind.Read)
            return relayedBy >= 0;
        if (envelope[role] != ReplicaRole || envelope[role + 1] == relayedBy)
            return false;
        return kind == MessageKind.SessionKey
            ? envelope[role + 1] != receiver?.Index
            : kind is MessageKind.Checkpoint or MessageKind.Endorsement || IsMaced(kind);
    }

    /// <summary>
    /// Returns true for the kinds that may travel in a PACK: a MAC is enough for them, and no batch follows their tag.
    /// </summary>
    public static bool IsPacked(MessageKind kind) =>
        kind
            is MessageKind.Prepare
                or MessageKind.Commit
                or MessageKind.Status
                or MessageKind.Health
                or MessageKind.Position
                or MessageKind.NullRequest
                or MessageKind.Reply
                or MessageKind.ReadReply
                or MessageKind.FetchBatch
                or MessageKind.FetchOutcomes
                or MessageKind.FetchChunks
                or MessageKind.Chunks;

    /// <summary>How many bytes a client's tag grows when it has a MAC for each of n replicas beside the signature.</summary>
    public static int AuthenticatorBytes(int replicas) => sizeof(long) + sizeof(byte) + (replicas * MacBytes);

    /// <summary>Bytes of an envelope with a plain signature, without its body and payload.</summary>
    public static int SignedBytes(MessageKind kind) => HeaderBytes(kind) + SignatureTagBytes;

    /// <summary>Writes everything before the body in an envelope of a replica.</summary>
    public static void WriteHeader(
        ref WireWriter writer,
        MessageKind kind,
        ClusterId cluster,
        ReplicaId sender,
        int bodyBytes
    )
    {
        WriteStart(ref writer, kind, cluster);
        writer.WriteByte(ReplicaRole);
        writer.WriteByte(checked((byte)sender.Index));
        writer.WriteLength(bodyBytes);
    }

    /// <summary>Writes everything before the body of a client's REQUEST or READ.</summary>
    public static void WriteHeader(
        ref WireWriter writer,
        ClusterId cluster,
        scoped ReadOnlySpan<byte> publicKey,
        int bodyBytes,
        MessageKind kind = MessageKind.Request
    )
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(publicKey.Length, KeyBytes);
        WriteStart(ref writer, kind, cluster);
        writer.WriteByte(ClientRole);
        writer.WriteBytes(publicKey);
        writer.WriteLength(bodyBytes);
    }

    /// <summary>How many hashes lead from the leaf at <paramref name="index"/> of <paramref name="count"/> to the root.</summary>
    /// <remarks>
    /// A node without a right neighbour moves up as it is, so its level adds no hash (docs/reference/wire-format.md).
    /// </remarks>
    public static int PathLength(int index, int count)
    {
        var length = 0;
        for (; count > 1; index >>= 1, count = (count + 1) >> 1)
        {
            if ((index ^ 1) < count)
                length++;
        }

        return length;
    }

    public static MessageKind KindOf(ReadOnlySpan<byte> envelope) =>
        envelope is [_, var kind, ..] ? (MessageKind)kind : MessageKind.None;

    private static void WriteStart(ref WireWriter writer, MessageKind kind, ClusterId cluster)
    {
        writer.WriteByte(Version);
        writer.WriteByte((byte)kind);
        writer.WriteIdentifier(cluster.Value);
    }
}
