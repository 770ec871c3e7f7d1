namespace OrleansPbft.Security;

/// <summary>Authenticates everything that a correct replica sends. One caller at a time.</summary>
/// <remarks>
/// Messages that are never shown to a third party need only a MAC, and are buffered until <see cref="Flush()"/>. The
/// buffered messages for one receiver then leave in one envelope, an <see cref="OutgoingPack"/>. Each receiver is sent
/// all messages in the order in which they were sent. Messages to a receiver whose session key is unknown are signed
/// instead.
/// </remarks>
/// <param name="cluster">How many replicas there are.</param>
/// <param name="sessions">The replica's session keys; null to sign everything.</param>
internal sealed class OutgoingEnvelopes(
    ReplicaSigner signer,
    ClusterSize cluster,
    SessionKeys? sessions,
    IEnvelopeSink sink
) : IOutgoingEnvelopes
{
    // The most packs that are kept for reuse. A pack gathers the replies to one client.
    private const int MaxIdlePacks = 64;

    private readonly OutgoingPack?[] _packs = new OutgoingPack?[cluster.Replicas];

    // One pack for each client process. Several processes may share a client's key, but each has its own session key.
    // The packs are in the order of their first reply.
    private readonly OrderedDictionary<(ClientId Client, long Generation), OutgoingPack> _toClients = [];
    private readonly Stack<OutgoingPack> _idle = new();
    private readonly List<Reply> _signedReplies = [];
    private readonly List<ReadReply> _signedReads = [];
    private byte[] _scratch = new byte[256];

    /// <summary>Sends the vote or message in <paramref name="effect"/> to each of <paramref name="to"/>.</summary>
    /// <exception cref="ArgumentException">The message's sender is another replica.</exception>
    public void Send(ReplicaSet to, in Effect effect, ActivityContext trace = default)
    {
        if (effect.IsVote)
            Send(to, effect.Vote);
        else
            Send(to, effect.Message, trace);
    }

    /// <summary>Sends a PREPARE or a COMMIT to each of <paramref name="to"/>.</summary>
    /// <exception cref="ArgumentException">The vote's sender is another replica.</exception>
    public void Send(ReplicaSet to, in Vote vote)
    {
        var withoutSession = to;
        if (sessions is not null)
        {
            signer.RequireOwn(vote.Sender);
            var writer = new WireWriter(Scratch(MessageEncoding.ProposalBodyBytes));
            MessageEncoding.WriteProposal(ref writer, vote.View, vote.Sequence, vote.Digest);
            withoutSession = Gather(to, (MessageKind)vote.Phase, _scratch.AsSpan(0, writer.Position));
        }

        if (withoutSession.Count > 0)
            SendSigned(withoutSession, signer.Sign(vote), trace: default);
    }

    /// <summary>Sends a message to each of <paramref name="to"/>.</summary>
    /// <exception cref="ArgumentException">The message's sender is another replica.</exception>
    public void Send(ReplicaSet to, IPeerMessage message, ActivityContext trace = default)
    {
        var withoutSession = to;
        if (sessions is not null && EnvelopeEncoding.IsMaced(message.Kind))
        {
            signer.RequireOwn(message.Sender);
            var writer = new WireWriter(Scratch(message.BodyBytes));
            message.WriteBody(ref writer);
            var body = _scratch.AsSpan(0, writer.Position);
            withoutSession = EnvelopeEncoding.IsPacked(message.Kind)
                ? Gather(to, message.Kind, body)
                : SendWithPayload(to, message, body);
        }

        if (withoutSession.Count == 0)
            return;
        var envelope = signer.Sign(message);
        if (message is PrePrepare own && to.Contains(own.Sender))
        {
            var proposal = new PrePrepare(own.View, own.Sequence, own.Batch, own.Sender, envelope);
            sink.ToSelf(proposal, trace);
            Flush(); // earlier messages leave first
            sink.ToBackups(withoutSession.Without(own.Sender), proposal, trace);
            return;
        }

        SendSigned(withoutSession, envelope, trace);
    }

    public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace = default)
    {
        Flush(to);
        sink.ToReplica(to, envelope, trace);
    }

    /// <summary>
    /// Sends replies to clients. If a client's request had a valid MAC, the reply gets a MAC too. All other replies
    /// share one signature, which covers the root of a Merkle tree of those replies.
    /// </summary>
    /// <exception cref="ArgumentException">A reply is from another replica.</exception>
    public void Answer(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads)
    {
        if (sessions is null)
        {
            SendSigned(replies, reads);
            return;
        }

        foreach (var reply in replies)
        {
            signer.RequireOwn(reply.Sender);
            if (PackFor(reply.Request.Client, reply.KeyGeneration) is not { } pack)
            {
                _signedReplies.Add(reply);
                continue;
            }

            var writer = new WireWriter(Scratch(reply.BodyBytes));
            MessageEncoding.WriteReply(ref writer, reply);
            var body = _scratch.AsSpan(0, writer.Position);
            Add(pack, SessionParty.Of(reply.Request.Client), reply.KeyGeneration, MessageKind.Reply, body);
        }

        foreach (var read in reads)
        {
            signer.RequireOwn(read.Sender);
            if (PackFor(read.Client, read.KeyGeneration) is not { } pack)
            {
                _signedReads.Add(read);
                continue;
            }

            var writer = new WireWriter(Scratch(read.BodyBytes));
            MessageEncoding.WriteReadReply(ref writer, read);
            var body = _scratch.AsSpan(0, writer.Position);
            Add(pack, SessionParty.Of(read.Client), read.KeyGeneration, MessageKind.ReadReply, body);
        }

        FlushClients();
        SendSigned(CollectionsMarshal.AsSpan(_signedReplies), CollectionsMarshal.AsSpan(_signedReads));
        _signedReplies.Clear();
        _signedReads.Clear();
    }

    /// <summary>
    /// Sends the buffered messages, in one envelope for each peer. Call this when no further messages are ready that
    /// could share the envelope.
    /// </summary>
    public void Flush()
    {
        for (var i = 0; i < _packs.Length; i++)
            Flush(new ReplicaId(i));
    }

    private void Flush(ReplicaId to)
    {
        if (_packs[to.Index] is not { Count: > 0 } pack)
            return;
        Flush(pack, SessionParty.Of(to), generation: 0);
    }

    private void FlushClients()
    {
        foreach (var (asker, pack) in _toClients)
        {
            Flush(pack, SessionParty.Of(asker.Client), asker.Generation);
            if (_idle.Count < MaxIdlePacks)
                _idle.Push(pack);
        }

        _toClients.Clear();
    }

    private OutgoingPack? PackFor(ClientId client, long generation)
    {
        if (generation == 0)
            return null;
        if (_toClients.TryGetValue((client, generation), out var known))
            return known;
        if (!sessions!.Knows(client, generation))
            return null;
        var pack = _idle.TryPop(out var idle) ? idle : new();
        _toClients.Add((client, generation), pack);
        return pack;
    }

    private void Add(OutgoingPack pack, in SessionParty to, long generation, MessageKind kind, ReadOnlySpan<byte> body)
    {
        if (!pack.HasRoom(body.Length))
            Flush(pack, to, generation);
        pack.Add(kind, body);
    }

    private void Flush(OutgoingPack pack, in SessionParty to, long generation)
    {
        if (pack.Count == 0)
            return;
        var kind = pack.Count == 1 ? pack.FirstKind : MessageKind.Pack;
        var body = pack.Count == 1 ? pack.FirstBody : pack.Body;
        var envelope = new byte[EnvelopeEncoding.HeaderBytes(kind) + body.Length + EnvelopeEncoding.MacTagBytes];
        var writer = signer.Start(envelope, kind, body.Length);
        writer.WriteBytes(body);
        if (
            sessions!.TryWriteTag(to, generation, envelope.AsSpan(0, writer.Position), envelope.AsSpan(writer.Position))
        )
            to.Send(sink, envelope);
        else
            SignEach(pack, to);
        pack.Clear();
    }

    /// <summary>
    /// Signs and sends each message of a pack separately. This is the fallback if the session key was dropped after the
    /// messages were packed.
    /// </summary>
    private void SignEach(OutgoingPack pack, in SessionParty to)
    {
        foreach (var (kind, body) in pack.Messages)
            to.Send(sink, signer.Sign(kind, body.Span));
    }

    /// <summary>
    /// Adds a message to each receiver's pack. Returns the receivers whose session key is unknown, which need a signed
    /// message.
    /// </summary>
    private ReplicaSet Gather(ReplicaSet to, MessageKind kind, ReadOnlySpan<byte> body)
    {
        var withoutSession = ReplicaSet.Empty;
        foreach (var replica in to)
        {
            if (sessions!.Knows(replica))
                Add(_packs[replica.Index] ??= new(), SessionParty.Of(replica), generation: 0, kind, body);
            else
                withoutSession = withoutSession.With(replica);
        }

        return withoutSession;
    }

    private ReplicaSet SendWithPayload(ReplicaSet to, IPeerMessage message, ReadOnlySpan<byte> body)
    {
        var withoutSession = ReplicaSet.Empty;
        foreach (var replica in to)
        {
            Flush(replica);
            var payload = message.Payload;
            var envelope = new byte[
                EnvelopeEncoding.HeaderBytes(message.Kind)
                    + body.Length
                    + EnvelopeEncoding.MacTagBytes
                    + sizeof(uint)
                    + payload.Length
            ];
            var writer = signer.Start(envelope, message.Kind, body.Length);
            writer.WriteBytes(body);
            var signed = writer.Position;
            if (
                !sessions!.TryWriteTag(
                    SessionParty.Of(replica),
                    generation: 0,
                    envelope.AsSpan(0, signed),
                    envelope.AsSpan(signed, EnvelopeEncoding.MacTagBytes)
                )
            )
            {
                withoutSession = withoutSession.With(replica);
                continue;
            }

            var rest = new WireWriter(envelope.AsSpan(signed + EnvelopeEncoding.MacTagBytes));
            rest.WriteLength(payload.Length);
            rest.WriteBytes(payload.Span);
            sink.ToReplica(replica, envelope, trace: default);
        }

        return withoutSession;
    }

    private void SendSigned(ReplicaSet to, byte[] envelope, ActivityContext trace)
    {
        foreach (var replica in to)
        {
            Flush(replica);
            sink.ToReplica(replica, envelope, trace);
        }
    }

    private void SendSigned(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads)
    {
        var envelopes = signer.SignReplies(replies, reads);
        for (var i = 0; i < envelopes.Length; i++)
        {
            sink.ToClient(
                i < replies.Length ? replies[i].Request.Client : reads[i - replies.Length].Client,
                envelopes[i]
            );
        }
    }

    private Span<byte> Scratch(int bytes)
    {
        if (_scratch.Length < bytes)
            _scratch = new byte[Math.Max(bytes, 2 * _scratch.Length)];
        return _scratch;
    }
}
