using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Node.Tests.Faults.Support;

/// <summary>
/// One of four replicas, with real keys. A test steps its correct state machines, a faulty behaviour distorts their
/// output, and the test verifies and decodes the envelopes as a peer would.
/// </summary>
internal sealed class FaultyReplica : IDisposable
{
    public static readonly ClusterSize Cluster = new(4);
    public static readonly Instant Noon = new(1_700_000_000_000_000);

    private readonly ImmutableArray<KeyPair> _keys = [.. Enumerable.Range(1, 4).Select(KeyOf)];
    private readonly KeyPair _clientKey = KeyOf(101);
    private readonly KeyPair _otherClientKey = KeyOf(102);
    private readonly Membership _membership;
    private readonly EnvelopeVerifier _verifier;
    private readonly Replica _machine;
    private readonly Leader _leader;
    private readonly EffectBuffer _output = new();
    private readonly int _self;

    public FaultyReplica(Fault fault, int self = 1, ulong seed = 1)
        : this(self, seed, context => Behaviour.Of(fault, context)) { }

    public FaultyReplica(int self, ulong seed, Func<BehaviourContext, Behaviour> behaviour)
    {
        _self = self;
        _membership = new([.. _keys.Select(static key => key.PublicKey)]);
        _verifier = new(_membership, Options, new(new()));
        Client = new(_membership.Id, _clientKey, _verifier.Limits);
        OtherClient = new(_membership.Id, _otherClientKey, _verifier.Limits);
        _machine = new(new(self), Options, new(Options, _membership.Id, new KeyValueStore()));
        _leader = new(new(self), Options);
        var context = new BehaviourContext(
            new(self),
            Cluster,
            new FaultSigner(_membership.Id, new(self), _keys[self]),
            new(seed)
        );
        Behaviour = behaviour(context with { Timeout = Options.RequestTimeout, OnActed = () => ActsSeen++ });
        Do((now, output) => _machine.Start(now, output));
    }

    public static ProtocolOptions Options { get; } =
        new()
        {
            Cluster = Cluster,
            CheckpointInterval = 1,
            LogWindow = 8,
        };

    public Behaviour Behaviour { get; }

    public long ActsSeen { get; private set; }

    public ClientSigner Client { get; }

    public ClientSigner OtherClient { get; }

    /// <summary>What it really sent to replicas so far, in order.</summary>
    public List<PeerEnvelope> Sent { get; } = [];

    /// <summary>What it really sent to clients so far, in order.</summary>
    public List<ClientEnvelope> Answered { get; } = [];

    /// <summary>The replies that its correct machine wanted to send so far.</summary>
    public List<Reply> Meant { get; } = [];

    /// <summary>Like <see cref="Answered"/>, but for reads.</summary>
    public List<ClientEnvelope> AnsweredToReaders { get; } = [];

    /// <summary>Like <see cref="Meant"/>, but for reads.</summary>
    public List<ReadReply> MeantToReaders { get; } = [];

    /// <summary>The votes of one phase that a peer receives.</summary>
    public Vote[] VotesTo(int peer, VotePhase phase) =>
        [
            .. Verified(peer)
                .Where(input => input.Kind == InputKind.Vote && input.Vote.Phase == phase)
                .Select(static input => input.Vote),
        ];

    public Checkpoint[] CheckpointsTo(int peer) =>
        [
            .. Verified(peer)
                .Where(static input => input.Kind == InputKind.Checkpoint)
                .Select(static input => input.Checkpoint),
        ];

    public ViewChange[] ViewChangesTo(int peer) =>
        [
            .. Verified(peer)
                .Where(static input => input.Kind == InputKind.ViewChange)
                .Select(static input => input.ViewChange),
        ];

    public PrePrepare[] ProposalsTo(int peer) =>
        [
            .. Verified(peer)
                .Where(static input => input.Kind == InputKind.PrePrepare)
                .Select(static input => input.PrePrepare),
        ];

    public Reply[] Replies() =>
        [
            .. Answered
                .Select(answer => Open(answer.Bytes))
                .Where(static input => input is not null)
                .Select(static input => input!.Value.Reply),
        ];

    /// <summary>The envelope as a peer reads it; null if the peer refuses it.</summary>
    public Input? Open(ReadOnlyMemory<byte> envelope) =>
        _verifier.TryVerify(envelope, out var input) == RejectReason.None ? input : null;

    public int CountRefused() =>
        Sent.Count(envelope => Open(envelope.Bytes) is null) + Answered.Count(envelope => Open(envelope.Bytes) is null);

    /// <summary>
    /// Lets the cluster agree on a batch at this number, whatever the faulty replica says. The replica executes the
    /// batch and answers.
    /// </summary>
    public PrePrepare Execute(long sequence, params ReadOnlySpan<Request> requests)
    {
        var batch = BatchEncoding.Encode(Noon.Plus(TimeSpan.FromMilliseconds(sequence)), [.. requests]);
        var proposal = new PrePrepare(new(0), new(sequence), batch, new(0), new byte[1]);
        Step(Input.Of(proposal));
        for (var i = 1; i < 4; i++)
            Step(Input.Of(new Vote(VotePhase.Prepare, proposal.View, proposal.Sequence, batch.Digest, new(i))));
        for (var i = 0; i < 4; i++)
            Step(Input.Of(new Vote(VotePhase.Commit, proposal.View, proposal.Sequence, batch.Digest, new(i))));
        return proposal;
    }

    /// <summary>Executes a write at sequence number 1, in another session of the client.</summary>
    public FaultyReplica WithFirstBatch()
    {
        Execute(1, Ping(Client));
        return this;
    }

    public static SessionId Session(int number) => SessionId.Create(Noon.Plus(TimeSpan.FromMinutes(2)), number);

    /// <summary>The first request of a session. Its operation does not matter.</summary>
    public static Request Ping(ClientSigner client) =>
        client.SignRequest(Session(7), 1, [KeyValueOperation.Put("ping", default)]);

    public Request Put(long number, string value) =>
        Client.SignRequest(Session(1), number, [KeyValueOperation.Put("key", Encode(value))]);

    /// <summary>Lets the client read the value that <see cref="Put"/> wrote.</summary>
    public void Read(long number) => Step(Input.Of(Client.SignRead(number, [KeyValueOperation.Get("key")])));

    public void Step(in Input input)
    {
        if (!Behaviour.Accepts(input))
            return;
        var taken = input;
        Do((now, output) => _machine.Step(now, taken, output));
    }

    /// <summary>Makes the leader propose requests, in the view whose number is this replica's index.</summary>
    public void Propose(params ReadOnlySpan<Request> requests)
    {
        Lead(LeaderInput.Of(new LeaderUpdate(new(_self), true, new(1), new(0), new(0))));
        foreach (var request in requests)
            Lead(LeaderInput.Of(request));
    }

    public void Dispose()
    {
        foreach (var key in _keys)
            key.Dispose();
        _clientKey.Dispose();
        _otherClientKey.Dispose();
    }

    private static byte[] Encode(string text) => System.Text.Encoding.UTF8.GetBytes(text);

    private static KeyPair KeyOf(int secret)
    {
        var bytes = new byte[KeyPair.SecretBytes];
        bytes[^1] = (byte)secret;
        return KeyPair.FromSecret(bytes);
    }

    private IEnumerable<Input> Verified(int peer) =>
        Sent.Where(envelope => envelope.To.Index == peer)
            .Select(envelope => Open(envelope.Bytes))
            .Where(static input => input is not null)
            .Select(static input => input!.Value);

    private void Lead(LeaderInput input)
    {
        if (input.Subject is Request request && !Behaviour.Accepts(Input.Of(request)))
            return;
        Do((now, output) => _leader.Step(now, input, output));
    }

    private void Do(Action<Instant, EffectBuffer> step)
    {
        _output.Clear();
        step(Noon, _output);
        var replies = new List<Reply>();
        var reads = new List<ReadReply>();
        foreach (var effect in _output.Effects)
        {
            switch (effect.Kind)
            {
                case EffectKind.Broadcast:
                    Behaviour.Send(
                        !effect.IsVote && effect.Message is PrePrepare ? Cluster.All : Cluster.All.Without(new(_self)),
                        effect,
                        Sent
                    );
                    break;
                case EffectKind.Send:
                    Behaviour.Send(ReplicaSet.Empty.With(effect.To), effect, Sent);
                    break;
                case EffectKind.Relay:
                    Behaviour.Relay(effect.To, effect.Envelope, Sent);
                    break;
                case EffectKind.Reply:
                    replies.Add(effect.ReplyMessage);
                    break;
                case EffectKind.AnswerRead:
                    reads.Add(effect.ReadReplyMessage);
                    break;
            }
        }

        Meant.AddRange(replies);
        Behaviour.Reply(replies.ToArray(), Answered);
        MeantToReaders.AddRange(reads);
        Behaviour.Reply(reads.ToArray(), AnsweredToReaders);
    }
}
