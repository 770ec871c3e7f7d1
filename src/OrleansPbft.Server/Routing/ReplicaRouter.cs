using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// Reaches the replicas of one epoch by their grains: those of this process directly, and those of other silos through
/// queues.
/// </summary>
internal sealed class ReplicaRouter
{
    private readonly IReplicaGrain?[] _replicas = new IReplicaGrain?[ClusterSize.MaxReplicas];
    private readonly ILeaderGrain?[] _leaders = new ILeaderGrain?[ClusterSize.MaxReplicas];

    // Our replica's messages to those of other silos.
    private readonly BatchingSender<Envelope>?[] _messages = new BatchingSender<Envelope>?[ClusterSize.MaxReplicas];

    // Our clients' requests, kept apart so that votes do not wait.
    private readonly BatchingSender<Envelope>?[] _requests = new BatchingSender<Envelope>?[ClusterSize.MaxReplicas];

    // Our replica's replies to clients of other silos.
    private readonly BatchingSender<ClientReply>?[] _replies = new BatchingSender<ClientReply>?[
        ClusterSize.MaxReplicas
    ];
    private readonly EpochContext _cluster;
    private readonly IGrainFactory _grains;
    private readonly ReplyRouter _here;
    private readonly ReplyRouter _elsewhere = new(); // who listens at other silos

    public ReplicaRouter(
        SiloEpoch epoch,
        IGrainFactory grains,
        ReplyRouter here,
        IClusterMembershipService members,
        TimeProvider time,
        ILogger<ReplicaRouter> log
    )
    {
        var cluster = _cluster = epoch.Cluster;
        _grains = grains;
        _here = here;
        var self = cluster.Hosted is [var own] ? own.Index : -1; // nobody listens to a silo that is no member
        foreach (var other in epoch.OnOtherSilos)
        {
            var grain = Get(other);
            _messages[other.Index] = new(Deliver, static one => one.Bytes.Length, Told, time);
            _requests[other.Index] = new(Deliver, static one => one.Bytes.Length, static _ => { }, time);
            _replies[other.Index] = new(AnswerAsync, static one => one.Envelope.Bytes.Length, static _ => { }, time);

            async Task<bool> AnswerAsync(ImmutableArray<ClientReply> replies)
            {
                foreach (var gone in await Reached().Answer(replies))
                    _elsewhere.Unregister(new(gone), new RemoteListener(new(gone), _replies[other.Index]!));
                return true;
            }

            Task<bool> Deliver(ImmutableArray<Envelope> envelopes) => Reached().DeliverAll(self, envelopes);

            // Orleans would try several times, and log each of them.
            IReplicaGrain Reached()
            {
                ReplicaPlacement.Find(other, cluster, members);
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

    /// <summary>Hands over an envelope. Never waits and never throws.</summary>
    /// <param name="to">The replica.</param>
    /// <param name="envelope">An envelope for it from a peer or a client.</param>
    public void Deliver(ReplicaId to, in Envelope envelope)
    {
        var others = envelope.Origin == Envelope.FromClients ? _requests : _messages;
        if (others[to.Index] is { } queue)
            queue.Add(envelope);
        else if (_cluster.Options.Cluster.Contains(to)) // a late broadcast may be for a larger, earlier epoch
            _ = Get(to).Deliver(envelope); // a one-way call, so there is nothing to wait for
    }

    public ILeaderGrain LeaderOf(ReplicaId replica) =>
        _leaders[replica.Index] ??= _grains.GetGrain<ILeaderGrain>(_cluster.GrainKeyOf(replica));

    /// <summary>Notes that the client who authenticated a request listens at the silo of another replica.</summary>
    internal void ListenAt(ReplicaId silo, in Envelope request)
    {
        if (_replies[silo.Index] is not { } queue)
            return;
        if (
            EnvelopeFrame.TryRead(request.Bytes, _cluster.Verifier.Limits, out var frame) != RejectReason.None
            || !frame.IsFromClient
        )
            return;
        var client = ClientId.Of(frame.ClientKey.Span);
        _elsewhere.Register(client, new RemoteListener(client, queue));
    }

    /// <summary>Gives a reply of this silo's replica to its client, wherever that one listens.</summary>
    internal void Reply(ReplicaId from, ClientId to, in Envelope envelope)
    {
        _here.Route(to, from, envelope);
        _elsewhere.Route(to, from, envelope);
    }

    /// <summary>
    /// Gives another silo's reply to a client that listens here. It goes no further, even if the client listens at
    /// other silos too. Returns false if the client does not listen here any more.
    /// </summary>
    internal bool Answer(in ClientReply reply) =>
        _here.Route(new(reply.Client), new(reply.Envelope.Origin), reply.Envelope);

    // Two threads may make the reference at the same time. Either one serves.
    private IReplicaGrain Get(ReplicaId replica) =>
        _replicas[replica.Index] ??= _grains.GetGrain<IReplicaGrain>(_cluster.GrainKeyOf(replica));
}
