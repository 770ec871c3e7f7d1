using OrleansPbft.Core;

namespace OrleansPbft.Security.Tests;

/// <summary>Many messages under one MAC, with a separate MAC for each receiver, in order.</summary>
public sealed class OutgoingEnvelopesTests : IDisposable
{
    private static readonly Digest D = Digest.Of("d"u8);

    private readonly MacCluster _cluster = new();

    [Fact]
    public void Messages_sent_together_share_one_mac()
    {
        var (before, outgoing) = (_cluster.Log.Count, _cluster.Replicas[0].Outgoing);
        var others = new ClusterSize(4).All.Without(new(0));
        for (var n = 1; n <= 5; n++)
        {
            outgoing.Send(others, Vote(VotePhase.Prepare, n));
            outgoing.Send(others, Vote(VotePhase.Commit, n));
        }

        outgoing.Send(others, MacCluster.StatusOf(0));
        Assert.Equal(before, _cluster.Log.Count);
        outgoing.Flush();

        Assert.Equal(
            [MessageKind.Pack, MessageKind.Pack, MessageKind.Pack],
            _cluster.Log.Skip(before).Select(static sent => sent.Kind)
        );
        _cluster.Deliver();
        foreach (var receiver in new[] { 1, 2, 3 })
        {
            var inputs = _cluster.Replicas[receiver].Inputs;
            Assert.Equal(11, inputs.Count);
            Assert.Equal(Vote(VotePhase.Prepare, 3), inputs[4].Vote);
            Assert.Equal(InputKind.Status, inputs[10].Kind);
        }

        outgoing.Flush();
        Assert.Equal(before + 3, _cluster.Log.Count);
    }

    [Fact]
    public void Signed_messages_arrive_in_order_with_the_others()
    {
        var to = ReplicaSet.Empty.With(new(1));
        var outgoing = _cluster.Replicas[0].Outgoing;
        outgoing.Send(to, Vote(VotePhase.Prepare, 1));
        outgoing.Send(to, new Suspect(new(0), new(0)));
        outgoing.Send(to, Vote(VotePhase.Commit, 1));
        outgoing.Relay(new(1), _cluster.Keys.Signer(new(2)).Sign(new Suspect(new(0), new(2))));
        outgoing.Send(to, new FetchedBatch(new(5), TestKeys.Proposal(_cluster.Keys.Request(1)).Batch, new(0)));
        outgoing.Send(to, Vote(VotePhase.Commit, 2));
        outgoing.Flush();
        _cluster.Deliver();

        Assert.Equal(
            [InputKind.Vote, InputKind.Suspect, InputKind.Vote, InputKind.Suspect, InputKind.Batch, InputKind.Vote],
            _cluster.Replicas[1].Inputs.Select(static input => input.Kind)
        );
    }

    /// <summary>
    /// This process has made the proposal and verified its requests, so its own replica need not decode and verify it
    /// again.
    /// </summary>
    [Fact]
    public void The_replica_of_a_leader_gets_the_proposal_unchanged()
    {
        var self = _cluster.Replicas[0];
        var made = TestKeys.Proposal(_cluster.Keys.Request(1));
        self.Outgoing.Send(new ClusterSize(4).All, new PrePrepare(made.View, made.Sequence, made.Batch, new(0)));
        _cluster.Deliver();

        var own = Assert.Single(self.Proposed);
        Assert.Same(made.Batch, own.Batch);
        Assert.Equal(_cluster.Replicas[1].Inputs[^1].PrePrepare.Envelope, own.Envelope);
        Assert.DoesNotContain(self.Inputs, static input => input.Kind == InputKind.PrePrepare);
    }

    [Fact]
    public void Packs_stay_within_their_size_limit_and_lose_no_message()
    {
        var (before, outgoing) = (_cluster.Log.Count, _cluster.Replicas[0].Outgoing);
        var to = ReplicaSet.Empty.With(new(1));
        for (var n = 1; n <= 2500; n++)
            outgoing.Send(to, Vote(VotePhase.Commit, n));
        var chunk = new byte[40_000];
        for (var i = 0; i < 3; i++)
            outgoing.Send(to, new Chunks(new(128), [new(ChunkId.Index, chunk)], new(0)));
        outgoing.Flush();

        var sent = _cluster.Log.Skip(before).ToArray();
        Assert.All(sent, static message =>
            Assert.True(message.Envelope.Length <= EnvelopeEncoding.MaxPackBodyBytes + 64)
        );
        _cluster.Deliver();
        Assert.Equal(2503, _cluster.Replicas[1].Inputs.Count);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_pack_of_fewer_than_two_messages_is_refused(int count) =>
        Assert.Equal(RejectReason.Malformed, Receive(count, Entry(MessageKind.Suspect, new byte[8])[..0]));

    [Fact]
    public void A_pack_is_opened_whole_or_not_at_all()
    {
        var good = Entry(MessageKind.Status, new byte[MessageEncoding.StatusBodyBytes]);

        Assert.Equal(RejectReason.None, Receive(2, [.. good, .. good]));
        Assert.Equal(2, _cluster.Replicas[1].Inputs.Count);
        Assert.Equal(RejectReason.Malformed, Receive(2, [.. good, .. good, 0]));
        Assert.Equal(RejectReason.Malformed, Receive(3, [.. good, .. good]));
        Assert.Equal(
            RejectReason.Malformed,
            Receive(2, [.. good, .. Entry(MessageKind.Status, new byte[MessageEncoding.StatusBodyBytes - 1])])
        );
        Assert.Equal(
            RejectReason.TooLarge,
            Receive(2, [.. good, .. Entry(MessageKind.Prepare, new byte[MessageEncoding.ProposalBodyBytes + 1])])
        );
        foreach (
            var kind in new[]
            {
                MessageKind.Suspect,
                MessageKind.PrePrepare,
                MessageKind.Request,
                MessageKind.Pack,
                MessageKind.Batch,
                MessageKind.SessionKey,
            }
        )
        {
            Assert.Equal(RejectReason.Malformed, Receive(2, [.. good, .. Entry(kind, new byte[8])]));
        }

        Assert.Equal(2, _cluster.Replicas[1].Inputs.Count);
    }

    [Fact]
    public void A_pack_is_never_signed()
    {
        var entry = Entry(MessageKind.Status, new byte[MessageEncoding.StatusBodyBytes]);
        var envelope = Forge.ByReplica(_cluster.Keys, MessageKind.Pack, [2, 0, .. entry, .. entry]);

        Assert.Equal(RejectReason.TagNotAllowed, _cluster.Replicas[1].Receive(envelope));
    }

    [Fact]
    public void A_client_that_asks_with_a_mac_gets_macs_and_any_other_gets_signatures()
    {
        var replica = _cluster.Replicas[0];
        var generation = _cluster.Client.Sessions.Generation;
        // The client has a session key, but has not shown yet that it knows ours.
        Assert.Equal(TagType.BatchSignature, Answer(generation).TagType);

        Assert.Equal(generation, AskBy(_cluster.Client));
        Assert.Equal(generation, ReadBy(_cluster.Client));
        var pack = Answer(generation);

        Assert.Equal((MessageKind.Pack, TagType.Mac), (pack.Kind, pack.TagType));
        Assert.Equal(RejectReason.None, _cluster.Client.Receive(pack.Envelope));
        Assert.Equal(
            [InputKind.Reply, InputKind.Reply, InputKind.ReadReply],
            _cluster.Client.Inputs.Select(static input => input.Kind)
        );
        Assert.Equal(TagType.BatchSignature, Answer(generation: 0).TagType); // the client that asked has no session key
        _cluster.Time.Advance(TimeSpan.FromMinutes(10));
        Assert.Equal(TagType.Mac, Answer(generation).TagType); // an answer may take this long
        replica.Restart(); // it has no session keys now
        Assert.Equal(TagType.BatchSignature, Answer(generation).TagType);
    }

    [Fact]
    public void A_request_without_a_good_mac_is_answered_with_a_signature()
    {
        var (replica, request) = (
            _cluster.Replicas[0],
            _cluster.Client.Client.SignRequest(TestKeys.OpenSession, 1, [new byte[1]]).Envelope.ToArray()
        );
        request[^(4 * EnvelopeEncoding.MacBytes)] ^= 1; // spoils the MAC for replica 0

        Assert.Equal(RejectReason.None, replica.Receive(request));

        Assert.Equal(0, replica.Inputs[^1].Request.KeyGeneration);
    }

    /// <summary>
    /// A SESSION-KEY is always signed, so seeing one on a port does not mean that the client works without MACs.
    /// </summary>
    [Fact]
    public void A_client_that_announces_its_key_again_still_gets_macs()
    {
        var (replica, from) = (_cluster.Replicas[0], _cluster.Log.Count);
        var generation = AskBy(_cluster.Client);
        _cluster.Client.Sessions.Announce();
        var announced = _cluster.Log.Skip(from).First(static sent => sent.Kind == MessageKind.SessionKey).Envelope;

        Assert.Equal(RejectReason.None, replica.Verifier.TryVerifyOfClient(announced, out _, out _));

        Assert.Equal(TagType.Mac, Answer(generation).TagType);
    }

    /// <summary>
    /// The programs may also be a restarted client and its predecessor. Neither has to wait until the replica forgets
    /// the other's session key.
    /// </summary>
    [Fact]
    public void Programs_that_share_a_client_key_are_each_answered_with_their_own_macs()
    {
        var (one, two) = (_cluster.Client, _cluster.StartAnotherClient());
        Assert.NotEqual(one.Sessions.Generation, two.Sessions.Generation);
        Assert.Equal([one.Sessions.Generation, two.Sessions.Generation], [AskBy(one), AskBy(two)]);

        foreach (var (asker, other) in new[] { (one, two), (two, one) })
        {
            var pack = Answer(asker.Sessions.Generation);
            Assert.Equal(TagType.Mac, pack.TagType);
            Assert.Equal(RejectReason.None, asker.Receive(pack.Envelope));
            Assert.Equal(RejectReason.UnknownSessionKey, other.Receive(pack.Envelope));
        }
    }

    [Fact]
    public void Programs_that_share_a_client_key_never_share_a_pack()
    {
        var (one, two) = (_cluster.Client, _cluster.StartAnotherClient());
        var (first, second) = (AskBy(one), AskBy(two));
        var before = _cluster.Log.Count;

        _cluster
            .Replicas[0]
            .Outgoing.Answer([ReplyTo(1, first), ReplyTo(2, second), ReplyTo(3, first), ReplyTo(4, 0)], []);

        var sent = _cluster
            .Log.Skip(before)
            .Select(static message => Forge.Frame(message.Envelope.ToArray()))
            .ToArray();
        Assert.Equal([MessageKind.Pack, MessageKind.Reply, MessageKind.Reply], sent.Select(static frame => frame.Kind));
        Assert.Equal([TagType.Mac, TagType.Mac, TagType.Signature], sent.Select(static frame => frame.TagType));
        Assert.Equal(
            [RejectReason.None, RejectReason.UnknownSessionKey, RejectReason.None],
            sent.Select(frame => one.Receive(frame.Envelope))
        );
        Assert.Equal(
            [RejectReason.UnknownSessionKey, RejectReason.None, RejectReason.None],
            sent.Select(frame => two.Receive(frame.Envelope))
        );
    }

    [Fact]
    public void A_replica_refuses_to_send_messages_in_the_name_of_another()
    {
        var outgoing = _cluster.Replicas[0].Outgoing;

        Assert.Throws<ArgumentException>(() => outgoing.Send(ReplicaSet.Empty.With(new(1)), MacCluster.StatusOf(2)));
        Assert.Throws<ArgumentException>(() =>
            outgoing.Send(ReplicaSet.Empty.With(new(1)), new Vote(VotePhase.Commit, new(0), new(1), D, new(2)))
        );
        Assert.Throws<ArgumentException>(() => outgoing.Answer([_cluster.Keys.Reply(sender: new(2))], []));
    }

    public void Dispose() => _cluster.Dispose();

    private static Vote Vote(VotePhase phase, long sequence) => new(phase, new(0), new(sequence), D, new(0));

    private EnvelopeFrame Answer(long generation)
    {
        var before = _cluster.Log.Count;
        _cluster
            .Replicas[0]
            .Outgoing.Answer(
                [ReplyTo(1, generation), ReplyTo(2, generation)],
                [_cluster.Keys.ReadReply(keyGeneration: generation)]
            );
        return Forge.Frame(_cluster.Log[before].Envelope.ToArray());
    }

    private Reply ReplyTo(long number, long generation) => _cluster.Keys.Reply(number, keyGeneration: generation);

    /// <summary>
    /// Sends a client's request to replica 0, and returns the generation of the session key for the reply.
    /// </summary>
    private long AskBy(MacNode client)
    {
        Assert.Equal(
            RejectReason.None,
            _cluster
                .Replicas[0]
                .Receive(client.Client.SignRequest(new(client.Sessions.Generation), 1, [new byte[1]]).Envelope)
        );
        return _cluster.Replicas[0].Inputs[^1].Request.KeyGeneration;
    }

    private long ReadBy(MacNode client)
    {
        Assert.Equal(
            RejectReason.None,
            _cluster.Replicas[0].Receive(client.Client.SignRead(1, [new byte[1]]).Envelope)
        );
        return _cluster.Replicas[0].Inputs[^1].Read.KeyGeneration;
    }

    private static byte[] Entry(MessageKind kind, byte[] body) =>
        Forge.Body(
            (ref WireWriter writer) =>
            {
                writer.WriteByte((byte)kind);
                writer.WriteLength(body.Length);
                writer.WriteBytes(body);
            }
        );

    private RejectReason Receive(int count, byte[] entries)
    {
        var body = new byte[] { (byte)count, 0 }
            .Concat(entries)
            .ToArray();
        var envelope = new byte[
            EnvelopeEncoding.HeaderBytes(MessageKind.Pack) + body.Length + EnvelopeEncoding.MacTagBytes
        ];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, MessageKind.Pack, _cluster.Membership.Id, new(0), body.Length);
        writer.WriteBytes(body);
        Assert.True(
            _cluster
                .Replicas[0]
                .Sessions.TryWriteTag(
                    SessionParty.Of(new ReplicaId(1)),
                    generation: 0,
                    envelope.AsSpan(0, writer.Position),
                    envelope.AsSpan(writer.Position)
                )
        );
        return _cluster.Replicas[1].Receive(envelope);
    }
}
