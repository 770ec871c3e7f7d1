using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Simulator.Costs;

namespace OrleansPbft.Benchmarks;

/// <summary>The cost of a run.</summary>
internal sealed class Counts
{
    public KindCost Sent { get; set; }

    public long Envelopes { get; set; }

    public long Verifications { get; set; }

    public long Allocated { get; set; }
}

/// <summary>
/// n replicas with real signatures and MACs in one thread, on a network that delivers everything in order. Measures
/// exactly what a request costs.
/// </summary>
internal sealed class AuthenticatedCluster : IDisposable
{
    private readonly Queue<(int To, ReadOnlyMemory<byte> Envelope)> _network = [];
    private readonly List<Input> _inputs = [];
    private readonly EnvelopeTally _tally;
    private readonly SessionKeys _clientSessions;
    private readonly EnvelopeVerifier _clientVerifier;
    private readonly EffectBuffer _output = new();
    private readonly List<Reply> _replies = [];
    private readonly Node[] _nodes;
    private readonly KeyPair _clientKey = KeyPair.Create();
    private readonly ClientSigner _client;
    private readonly SessionId _session;
    private Instant _now = new(1_700_000_000_000_000);
    private Counts _counts = new();

    public AuthenticatedCluster(int replicas, int maxBatchSize)
    {
        Options = new()
        {
            Cluster = new(replicas),
            MaxBatchSize = maxBatchSize,
            SessionWindow = 1024,
            Pipeline = 1,
            MaxBatchBytes = 64 << 20,
            MaxPendingRequests = 100_000,
            MaxBatchDelay = TimeSpan.Zero,
        };
        _tally = new(new(Options), signaturesExpected: 1 << 18); // large enough that counting allocates nothing
        var keys = Enumerable.Range(0, replicas).Select(_ => KeyPair.Create()).ToArray();
        var membership = new Membership([.. keys.Select(k => k.PublicKey)]);
        _nodes = [.. keys.Select((key, i) => new Node(this, new(i), key, membership))];
        _clientSessions = SessionKeys.OfClient(membership.Id, replicas, _clientKey);
        _clientSessions.Attach(new ClientSink(this));
        _session = SessionId.Create(_now.Plus(TimeSpan.FromMinutes(9)), random: 1);
        _clientVerifier = new(membership, Options, new(new()), sessions: _clientSessions);
        _client = new(membership.Id, _clientKey, new(Options), sessions: _clientSessions);
        foreach (var node in _nodes)
            node.Sessions.Announce();
        _clientSessions.Announce();
        Drain();
        foreach (var node in _nodes)
            Perform(node, node.Start);
        Drain();
    }

    public ProtocolOptions Options { get; }

    public Request Sign(long number, ReadOnlyMemory<byte> operation) =>
        _client.SignRequest(_session, number, [operation]);

    /// <summary>Gives all requests to the primary at once, and runs until nothing is in flight.</summary>
    public Counts Run(params Request[] requests)
    {
        _counts = new();
        _tally.Clear();
        _now = _now.Plus(TimeSpan.FromMilliseconds(10));
        var before = GC.GetAllocatedBytesForCurrentThread();
        foreach (var request in requests)
        {
            var envelope = request.Envelope.ToArray();
            _tally.Add(envelope);
            _network.Enqueue((0, envelope));
        }

        Drain();
        _counts.Allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        (_counts.Sent, _counts.Envelopes) = (_tally.Total, _tally.Envelopes);
        return _counts;
    }

    public long LastExecuted => _nodes.Min(n => n.Replica.LastExecuted.Value);

    public void Dispose()
    {
        foreach (var node in _nodes)
            node.Dispose();
        _clientSessions.Dispose();
        _clientKey.Dispose();
    }

    private void Drain()
    {
        while (_network.TryDequeue(out var delivery))
        {
            _inputs.Clear();
            if (delivery.To == _nodes.Length)
            {
                // This client needs the session keys, not the replies.
                _clientVerifier.TryVerify(delivery.Envelope, _inputs);
                continue;
            }

            var node = _nodes[delivery.To];
            // Each replica verifies for itself here, as replicas in separate processes do.
            var known = node.Signatures.Signatures.Count;
            var reason = node.Verifier.TryVerify(delivery.Envelope, _inputs);
            if (reason != RejectReason.None)
                throw new InvalidOperationException($"r{delivery.To} rejected an envelope: {reason}");
            _counts.Verifications += node.Signatures.Signatures.Count - known;
            foreach (var input in _inputs)
                node.Replica.Step(_now, input, _output);
            Perform(node, _output);
        }
    }

    private void Perform(Node node, EffectBuffer output)
    {
        var effects = output.Effects.ToArray();
        output.Clear();
        foreach (var effect in effects)
        {
            switch (effect.Kind)
            {
                case EffectKind.Broadcast:
                    node.Outgoing.Send(DestinationsOf(node, effect), effect);
                    break;
                case EffectKind.Order:
                    Lead(node, LeaderInput.Of(effect.Request!));
                    break;
                case EffectKind.InformLeader:
                    Lead(node, LeaderInput.Of(effect.LeaderUpdate));
                    break;
                case EffectKind.Reply:
                    _replies.Add(effect.ReplyMessage);
                    break;
            }
        }

        node.Outgoing.Flush();
        if (_replies.Count == 0)
            return;
        node.Outgoing.Answer(_replies.ToArray(), []);
        _replies.Clear();
    }

    private void Lead(Node node, in LeaderInput input)
    {
        var output = new EffectBuffer();
        node.Leader.Step(_now, input, output);
        Perform(node, output);
    }

    private static ReplicaSet DestinationsOf(Node node, in Effect effect)
    {
        var isProposal = !effect.IsVote && effect.Message is PrePrepare;
        return isProposal ? node.Options.Cluster.All : node.Options.Cluster.All.Without(node.Id);
    }

    private sealed class ClientSink(AuthenticatedCluster cluster) : IEnvelopeSink
    {
        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
            cluster._network.Enqueue((to.Index, envelope));

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
            throw new InvalidOperationException("A client says nothing to clients.");
    }

    private sealed class Node : IEnvelopeSink, IDisposable
    {
        private readonly AuthenticatedCluster _cluster;
        private readonly KeyPair _key;

        public Node(AuthenticatedCluster cluster, ReplicaId id, KeyPair key, Membership membership)
        {
            _cluster = cluster;
            _key = key;
            Id = id;
            Options = cluster.Options;
            Signatures = new(new(capacity: 1 << 20));
            Sessions = SessionKeys.OfReplica(membership.Id, Options.Cluster.Replicas, id, key);
            Sessions.Attach(this);
            Verifier = new(membership, Options, Signatures, sessions: Sessions);
            Outgoing = new(new ReplicaSigner(membership.Id, id, key), Options.Cluster, Sessions, this);
            Replica = new(id, Options, new(Options, membership.Id, new EchoService()));
            Leader = new(id, Options);
            Replica.Start(new(0), Start);
        }

        public ReplicaId Id { get; }

        public ProtocolOptions Options { get; }

        public SignatureVerifier Signatures { get; }

        public SessionKeys Sessions { get; }

        public EnvelopeVerifier Verifier { get; }

        public OutgoingEnvelopes Outgoing { get; }

        public Replica Replica { get; }

        public Leader Leader { get; }

        public EffectBuffer Start { get; } = new();

        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
        {
            if (to != Id)
                _cluster._tally.Add(envelope);
            _cluster._network.Enqueue((to.Index, envelope));
        }

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope)
        {
            _cluster._tally.Add(envelope);
            if (envelope.Span[1] == (byte)MessageKind.SessionKey)
                _cluster._network.Enqueue((Options.Cluster.Replicas, envelope));
        }

        public void Dispose()
        {
            Sessions.Dispose();
            _key.Dispose();
        }
    }
}
