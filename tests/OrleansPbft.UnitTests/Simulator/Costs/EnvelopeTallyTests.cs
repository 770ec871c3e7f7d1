using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Simulator.Costs;

namespace OrleansPbft.Simulator.Tests.Costs;

/// <summary>Counting messages, and the tags that were made for them.</summary>
public sealed class EnvelopeTallyTests : IDisposable
{
    private static readonly ProtocolOptions Options = new() { Cluster = new(4) };

    private readonly KeyPair[] _keys = [.. Enumerable.Range(0, 4).Select(static _ => KeyPair.Create())];
    private readonly List<SessionKeys> _sessions = [];
    private readonly Membership _membership;
    private readonly EnvelopeTally _tally = new(new(Options));

    public EnvelopeTallyTests() => _membership = new([.. _keys.Select(static key => key.PublicKey)]);

    [Fact]
    public void A_broadcast_counts_as_one_message_per_receiver_and_one_signature()
    {
        var vote = Signer(1).Sign(new Vote(VotePhase.Prepare, View.Initial, new(1), Digest.Of("a"u8), new(1)));
        for (var i = 0; i < 3; i++)
            _tally.Add(vote);

        Assert.Equal(new KindCost(3, 3L * vote.Length, 1, 0), _tally.Snapshot()[MessageKind.Prepare]);
    }

    [Fact]
    public void Replies_of_one_batch_count_as_separate_messages_with_one_signature()
    {
        Reply[] replies =
        [
            .. Enumerable
                .Range(1, 5)
                .Select(static number => new Reply(
                    View.Initial,
                    new(new(7), new(1), number),
                    new(number),
                    ReplyStatus.Executed,
                    new byte[3],
                    new(2)
                )),
        ];
        var envelopes = Signer(2).SignReplies(replies);
        foreach (var envelope in envelopes)
            _tally.Add(envelope);

        Assert.Equal(new KindCost(5, envelopes.Sum(static envelope => (long)envelope.Length), 1, 0), _tally.Total);
    }

    [Fact]
    public void Messages_in_a_pack_count_by_kind_and_the_mac_counts_for_the_pack()
    {
        var wire = new Wire();
        var first = Sessions(0, wire);
        var second = Sessions(1, wire);
        first.Announce();
        wire.Deliver(Verifier(second));
        second.Announce();
        wire.Deliver(Verifier(first));

        var outgoing = new OutgoingEnvelopes(Signer(0), Options.Cluster, first, wire);
        var to = ReplicaSet.Empty.With(new(1));
        outgoing.Send(to, new Vote(VotePhase.Prepare, View.Initial, new(2), Digest.Of("a"u8), new(0)));
        outgoing.Send(to, new Vote(VotePhase.Commit, View.Initial, new(1), Digest.Of("a"u8), new(0)));
        outgoing.Flush();
        var envelope = Assert.Single(wire.Sent);
        _tally.Add(envelope);

        const long entry = EnvelopeEncoding.PackEntryHeaderBytes + MessageEncoding.ProposalBodyBytes;
        Assert.Equal(1, _tally.Envelopes);
        Assert.Equal(new KindCost(1, entry, 0, 0), _tally.Snapshot()[MessageKind.Prepare]);
        Assert.Equal(new KindCost(1, entry, 0, 0), _tally.Snapshot()[MessageKind.Commit]);
        Assert.Equal(new KindCost(0, envelope.Length - (2 * entry), 0, 1), _tally.Snapshot()[MessageKind.Pack]);
        Assert.Equal(new KindCost(2, envelope.Length, 0, 1), _tally.Total);
    }

    [Fact]
    public void A_request_has_a_mac_for_each_replica_with_which_there_is_a_session()
    {
        using var key = KeyPair.Create();
        var wire = new Wire();
        using var client = SessionKeys.OfClient(_membership.Id, 4, key);
        client.Attach(wire);
        Sessions(3, wire).Announce();
        wire.Deliver(new(_membership, Options, new(new()), sessions: client));

        var request = new ClientSigner(_membership.Id, key, new(Options), sessions: client).SignRequest(
            new(1),
            1,
            [new byte[1]]
        );
        _tally.Add(request.Envelope);
        _tally.Add(request.Envelope); // forwarded, so no new tag is made

        Assert.Equal(new KindCost(2, 2L * request.Envelope.Length, 1, 1), _tally.Snapshot()[MessageKind.Request]);
    }

    [Fact]
    public void A_cleared_tally_starts_again_but_never_counts_a_signature_twice()
    {
        var vote = Signer(1).Sign(new Vote(VotePhase.Commit, View.Initial, new(1), Digest.Of("a"u8), new(1)));
        _tally.Add(vote);
        _tally.Clear();
        Assert.Equal((0L, default(KindCost)), (_tally.Envelopes, _tally.Total));

        _tally.Add(vote);
        Assert.Equal(new KindCost(1, vote.Length, 0, 0), _tally.Total);
    }

    [Fact]
    public void An_unreadable_envelope_is_refused() =>
        Assert.Throws<ArgumentException>(() => _tally.Add(new byte[] { 1, 2, 3 }));

    public void Dispose()
    {
        foreach (var sessions in _sessions)
            sessions.Dispose();
        foreach (var key in _keys)
            key.Dispose();
    }

    private ReplicaSigner Signer(int id) => new(_membership.Id, new(id), _keys[id]);

    private EnvelopeVerifier Verifier(SessionKeys sessions) =>
        new(_membership, Options, new(new()), sessions: sessions);

    private SessionKeys Sessions(int id, Wire wire)
    {
        var sessions = SessionKeys.OfReplica(_membership.Id, 4, new(id), _keys[id]);
        sessions.Attach(wire);
        _sessions.Add(sessions);
        return sessions;
    }

    /// <summary>Keeps sent envelopes until a test delivers them.</summary>
    private sealed class Wire : IEnvelopeSink
    {
        public List<ReadOnlyMemory<byte>> Sent { get; } = [];

        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) => Sent.Add(envelope);

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) => Sent.Add(envelope);

        public void Deliver(EnvelopeVerifier verifier)
        {
            ReadOnlyMemory<byte>[] sent = [.. Sent];
            Sent.Clear();
            foreach (var envelope in sent)
                verifier.TryVerify(envelope, new List<Input>());
            Sent.Clear();
        }
    }
}
