namespace OrleansPbft.Security;

/// <summary>Signs the messages of one replica, and throws if a message names another sender. Thread-safe.</summary>
/// <param name="keyPair">The replica's keys. The signer does not dispose them.</param>
/// <param name="signatures">
/// The process's cache of valid signatures. New signatures are added, so that the process need not verify them.
/// </param>
internal sealed class ReplicaSigner(
    ClusterId cluster,
    ReplicaId replica,
    KeyPair keyPair,
    SignatureCache? signatures = null
)
{
    private readonly EnvelopeSigner _signer = new(keyPair, signatures);

    public ReplicaId Replica => replica;

    public byte[] Sign(in Vote vote)
    {
        RequireOwn(vote.Sender);
        Span<byte> body = stackalloc byte[MessageEncoding.ProposalBodyBytes];
        var writer = new WireWriter(body);
        MessageEncoding.WriteProposal(ref writer, vote.View, vote.Sequence, vote.Digest);
        return Sign((MessageKind)vote.Phase, body);
    }

    /// <summary>
    /// Encodes and signs a message to peers, and returns the envelope. A batch in the message follows the signature.
    /// Nested messages of this replica, such as its VIEW-CHANGE in a NEW-VIEW, are signed first.
    /// </summary>
    public byte[] Sign(IPeerMessage message)
    {
        ArgumentNullException.ThrowIfNull(message);
        RequireOwn(message.Sender);
        message = message.SignNested(Sign);
        var payload = message.Payload;
        var bodyBytes = message.BodyBytes;
        var envelope = new byte[
            EnvelopeEncoding.SignedBytes(message.Kind)
                + bodyBytes
                + (EnvelopeFrame.HasPayload(message.Kind) ? sizeof(uint) + payload.Length : 0)
        ];
        var writer = Start(envelope, message.Kind, bodyBytes);
        message.WriteBody(ref writer);
        _signer.Sign(envelope, ref writer);
        if (!EnvelopeFrame.HasPayload(message.Kind))
            return envelope;
        writer.WriteLength(payload.Length);
        writer.WriteBytes(payload.Span);
        return envelope;
    }

    /// <summary>Signs a message whose body is already written.</summary>
    internal byte[] Sign(MessageKind kind, ReadOnlySpan<byte> body)
    {
        var envelope = new byte[EnvelopeEncoding.SignedBytes(kind) + body.Length];
        var writer = Start(envelope, kind, body.Length);
        writer.WriteBytes(body);
        _signer.Sign(envelope, ref writer);
        return envelope;
    }

    /// <summary>Writes the header of an envelope from this replica.</summary>
    internal WireWriter Start(Span<byte> envelope, MessageKind kind, int bodyBytes)
    {
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, kind, cluster, replica, bodyBytes);
        return writer;
    }

    public byte[] Sign(in Effect effect) => effect.IsVote ? Sign(effect.Vote) : Sign(effect.Message);

    public byte[][] SignReplies(ReadOnlySpan<Reply> replies) => SignReplies(replies, []);

    /// <summary>
    /// Authenticates replies to requests and to reads with a single signature. The signature covers the root of a
    /// Merkle tree of the replies, and each envelope has its reply's path in that tree. The envelopes are in the order
    /// of the arguments, those for reads last.
    /// </summary>
    /// <remarks>A single reply gets a plain signature. More than 65,535 replies get several signatures.</remarks>
    public byte[][] SignReplies(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads)
    {
        var envelopes = new byte[replies.Length + reads.Length][];
        var signedBytes = new int[envelopes.Length];
        for (var i = 0; i < envelopes.Length; i++)
        {
            var inGroup = i % EnvelopeEncoding.MaxBatchSignatureLeaves;
            var leaves = Math.Min(EnvelopeEncoding.MaxBatchSignatureLeaves, envelopes.Length - i + inGroup);
            var tagBytes =
                leaves == 1
                    ? 0
                    : EnvelopeEncoding.BatchTagHeaderBytes
                        + (EnvelopeEncoding.PathLength(inGroup, leaves) * Digest.Bytes);
            envelopes[i] =
                i < replies.Length
                    ? Write(replies[i], tagBytes, out signedBytes[i])
                    : Write(reads[i - replies.Length], tagBytes, out signedBytes[i]);
        }

        for (var start = 0; start < envelopes.Length; start += EnvelopeEncoding.MaxBatchSignatureLeaves)
        {
            var count = Math.Min(EnvelopeEncoding.MaxBatchSignatureLeaves, envelopes.Length - start);
            AuthenticateTogether(envelopes.AsSpan(start, count), signedBytes.AsSpan(start, count));
        }

        return envelopes;
    }

    private byte[] Write(Reply reply, int tagBytes, out int signedBytes)
    {
        RequireOwn(reply.Sender);
        var bodyBytes = reply.BodyBytes;
        var envelope = new byte[EnvelopeEncoding.SignedBytes(MessageKind.Reply) + bodyBytes + tagBytes];
        var writer = Start(envelope, MessageKind.Reply, bodyBytes);
        MessageEncoding.WriteReply(ref writer, reply);
        signedBytes = writer.Position;
        return envelope;
    }

    private byte[] Write(ReadReply reply, int tagBytes, out int signedBytes)
    {
        RequireOwn(reply.Sender);
        var bodyBytes = reply.BodyBytes;
        var envelope = new byte[EnvelopeEncoding.SignedBytes(MessageKind.ReadReply) + bodyBytes + tagBytes];
        var writer = Start(envelope, MessageKind.ReadReply, bodyBytes);
        MessageEncoding.WriteReadReply(ref writer, reply);
        signedBytes = writer.Position;
        return envelope;
    }

    private void AuthenticateTogether(ReadOnlySpan<byte[]> envelopes, ReadOnlySpan<int> signedBytes)
    {
        Span<byte> signature = stackalloc byte[EnvelopeEncoding.SignatureBytes];
        if (envelopes.Length == 1)
        {
            var signed = envelopes[0].AsSpan(0, signedBytes[0]);
            _signer.Sign(SigningHash.OfEnvelope(signed), signature);
            var plain = new WireWriter(envelopes[0].AsSpan(signedBytes[0]));
            plain.WriteByte((byte)TagType.Signature);
            plain.WriteBytes(signature);
            return;
        }

        var leaves = new Digest[envelopes.Length];
        for (var i = 0; i < leaves.Length; i++)
            leaves[i] = SigningHash.OfLeaf(envelopes[i].AsSpan(0, signedBytes[i]));
        var tree = new MerkleTree(leaves);
        _signer.Sign(SigningHash.OfBatch(cluster, replica, leaves.Length, tree.Root), signature);
        for (var i = 0; i < leaves.Length; i++)
        {
            var writer = new WireWriter(envelopes[i].AsSpan(signedBytes[i]));
            writer.WriteByte((byte)TagType.BatchSignature);
            writer.WriteUInt16((ushort)i);
            writer.WriteUInt16((ushort)leaves.Length);
            tree.WritePath(i, ref writer);
            writer.WriteBytes(signature);
        }
    }

    internal void RequireOwn(ReplicaId sender)
    {
        // A body does not contain its sender. So another replica's message would silently become our own statement if
        // we authenticated it. Fail here instead.
        if (sender != replica)
            throw new ArgumentException($"{replica} cannot authenticate a message of {sender}.", nameof(sender));
    }
}
