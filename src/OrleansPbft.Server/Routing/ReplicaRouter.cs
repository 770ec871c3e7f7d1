namespace OrleansPbft.Server;

/// <summary>
/// Sends envelopes to replica grains: directly to those of this process, and through queues to those of other silos. A
/// router lasts for one epoch.
/// </summary>
internal sealed class ReplicaRouter
{
    private readonly IReplicaGrain?[] _replicas = new IReplicaGrain?[ClusterSize.MaxReplicas];
    private readonly ILeaderGrain?[] _leaders = new ILeaderGrain?[ClusterSize.MaxReplicas];

    // Queues for this silo's protocol messages to the replicas on other silos.
    private readonly BatchingSender<Envelope>?[] _messages = new BatchingSender<Envelope>?[ClusterSize.MaxReplicas];

    // Queues for the requests of this silo's clients. They are separate, so that votes do not wait behind requests.
    private readonly BatchingSender<Envelope>?[] _requests = new BatchingSender<Envelope>?[ClusterSize.MaxReplicas];

    // Queues for this silo's replies to clients that are connected to other silos.
    private readonly BatchingSender<ClientReply>?[] _replies = new BatchingSender<ClientReply>?[
        ClusterSize.MaxReplicas
    ];
    private readonly EpochContext _cluster;
    private readonly IGrainFactory _grains;
    private readonly ReplyRouter _here;
    private readonly ReplyRouter _elsewhere = new(); // the clients that are connected to other silos
    private readonly RequestRoutes<BatchingSender<ClientReply>> _requestsElsewhere = new();

    public ReplicaRouter(
        SiloEpoch epoch,
        IGrainFactory grains,
        ReplyRouter here,
        ReplicaSilos silos,
        TimeProvider time,
        ILogger<ReplicaRouter> log
    )
    {
        var cluster = _cluster = epoch.Cluster;
        _grains = grains;
        _here = here;
        var self = cluster.Hosted is [var own] ? own.Index : -1; // without a replica: -1, which receivers ignore
        foreach (var other in epoch.OnOtherSilos)
        {
            var grain = Get(other);
            _messages[other.Index] = new(Deliver, static envelope => envelope.Bytes.Length, Told, time);
            _requests[other.Index] = new(Deliver, static envelope => envelope.Bytes.Length, static _ => { }, time);
            _replies[other.Index] = new(
                AnswerAsync,
                static reply => reply.Envelope.Bytes.Length,
                static _ => { },
                time
            );

            async Task<bool> AnswerAsync(ImmutableArray<ClientReply> replies)
            {
                foreach (var gone in await Reached().Answer(replies))
                    _elsewhere.Unregister(new(gone), new RemoteListener(new(gone), _replies[other.Index]!));
                return true;
            }

            Task<bool> Deliver(ImmutableArray<Envelope> envelopes) => Reached().DeliverAll(self, envelopes);

            // Throws at once if the peer's silo is not running. Orleans would retry several times, and log each
            // attempt.
            IReplicaGrain Reached()
            {
                silos.Find(other, cluster);
                return grain;
            }

            void Told(Exception? failure)
            {
                if (failure is null)
                    log.PeerReached(other);
                else
                    log.PeerNotReached(other, failure.Message);
            }
        }
    }

    /// <summary>Sends an envelope to a replica's grain. Never waits and never throws.</summary>
    /// <param name="envelope">An envelope from a peer or a client.</param>
    public void Deliver(ReplicaId to, in Envelope envelope)
    {
        var others = envelope.Origin == Envelope.FromClients ? _requests : _messages;
        if (others[to.Index] is { } queue)
            queue.Add(envelope);
        else if (_cluster.Options.Cluster.Contains(to)) // a late message may name an earlier epoch's replica
            _ = Get(to).Deliver(envelope); // a one-way call, so there is nothing to wait for
    }

    public ILeaderGrain LeaderOf(ReplicaId replica) =>
        _leaders[replica.Index] ??= _grains.GetGrain<ILeaderGrain>(_cluster.GrainKeyOf(replica));

    /// <summary>
    /// Records that a request's client is connected to the silo of another replica, so that replies are routed there.
    /// </summary>
    internal void ListenAt(ReplicaId silo, in Envelope request)
    {
        if (_replies[silo.Index] is not { } queue)
            return;
        if (_requestsElsewhere.TryAdd(request.Bytes, queue, static replies => replies))
            return;
        if (
            EnvelopeFrame.TryRead(request.Bytes, _cluster.Verifier.Limits, out var frame) != RejectReason.None
            || !frame.IsFromClient
        )
            return;
        var client = ClientId.Of(frame.ClientKey.Span);
        _elsewhere.Register(client, new RemoteListener(client, queue));
    }

    /// <summary>Sends a reply of this silo's replica to its client, on this silo or on any other silo.</summary>
    internal void Reply(ReplicaId from, ClientId to, in Envelope envelope)
    {
        _here.Route(to, from, envelope);
        if (_requestsElsewhere.Find(envelope.Bytes) is { } silo)
            silo.Add(new() { Client = to.Value, Envelope = envelope });
        else
            _elsewhere.Route(to, from, envelope);
    }

    /// <summary>
    /// Passes a reply from another silo to a client on this silo, and never forwards the reply to further silos.
    /// Returns false if the client is no longer connected here.
    /// </summary>
    internal bool Answer(in ClientReply reply) =>
        _here.Route(new(reply.Client), new(reply.Envelope.Origin), reply.Envelope);

    // Two threads may create the grain reference at the same time. That is harmless, because the references are
    // equivalent.
    private IReplicaGrain Get(ReplicaId replica) =>
        _replicas[replica.Index] ??= _grains.GetGrain<IReplicaGrain>(_cluster.GrainKeyOf(replica));
}
