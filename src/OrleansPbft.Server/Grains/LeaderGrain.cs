using Orleans.Concurrency;
using Orleans.Placement;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>
/// While its replica is the primary, queues the clients' requests, orders them into batches, and broadcasts each batch
/// as a PRE-PREPARE. <see cref="Leader"/> has the rules for batching.
/// </summary>
/// <remarks>
/// The grain has neither a signing key nor a journal, and may lose its state at any time. Its replica signs only a
/// proposal with the next unused sequence number, and refills the queue of a new activation. So a second activation
/// cannot make the primary equivocate (ADR 0058). Silos that share no Orleans cluster (a federation) activate no leader
/// grain, and order requests on the replica's thread.
/// </remarks>
[Reentrant] // a call that hangs in a call filter must not block later calls; the methods themselves never await
[KeepAlive]
[Immovable]
[MemberSiloPlacement]
[RequiresReplica]
internal sealed class LeaderGrain(IPeers peers, HostClock clock) : Grain, ILeaderGrain
{
    /// <summary>The queue of requests, the next sequence number, and the proposals that are not executed yet.</summary>
    private AppointedLeader? _leader;

    public Task<InProcess<LeaderAnswer>> Order(InProcess<LeaderRound> round)
    {
        var (appointment, now, inputs) = round.Value;

        // An appointment is a token that says which queue the replica expects this grain to hold. The replica passes a
        // new token to make the grain discard its state. That happens when the cluster's configuration has changed,
        // when an earlier call has failed, or when the replica has refused an earlier answer.
        if (_leader?.Appointment != appointment)
            _leader = new(appointment);

        // All requests are queued before any is proposed, so that requests that arrived together share a batch.
        foreach (var input in inputs)
            _leader.Take(now, input);
        return Task.FromResult(new InProcess<LeaderAnswer>(_leader.ProposeBatches(now)));
    }

    public Task Broadcast(InProcess<SignedProposal> proposal)
    {
        var (signed, began) = (proposal.Value, clock.Now);
        foreach (var backup in signed.Backups)
            peers.Send(signed.Primary, backup, signed.Envelope);
        LeaderObserver.OnBroadcast(signed.Message, signed.TraceParent, began, clock.Now);
        return Task.CompletedTask;
    }
}
