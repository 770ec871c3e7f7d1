namespace OrleansPbft.Server;

/// <summary>
/// While its replica is the primary, queues the clients' requests, orders them into batches, and broadcasts each batch
/// as a PRE-PREPARE. <see cref="Leader"/> implements the batching.
/// </summary>
/// <remarks>
/// The grain has neither a signing key nor a journal, and may lose its state at any time. Its replica signs only a
/// proposal with the next unused sequence number, and refills the queue of a new activation. So a second activation
/// cannot make the primary equivocate. A federation activates no leader grain, and orders requests on the replica's
/// thread.
/// </remarks>
[Reentrant] // a call that hangs in a call filter must not block later calls; the methods themselves never await
[KeepAlive]
[Immovable]
[MemberSiloPlacement]
[RequiresReplica]
internal sealed class LeaderGrain(IPeers peers, HostClock clock) : Grain, ILeaderGrain
{
    /// <summary>The queue of requests, the next sequence number, and the proposals that are not executed yet.</summary>
    private readonly AppointedLeader _leader = new();

    /// <summary>Queues the new requests, and returns the batches that are due, each with its sequence number.</summary>
    public Task<InProcess<LeaderAnswer>> Order(InProcess<LeaderRound> round) =>
        Task.FromResult(new InProcess<LeaderAnswer>(_leader.Order(round.Value)));

    public Task Broadcast(InProcess<SignedProposal> proposal)
    {
        var (signed, began) = (proposal.Value, clock.Now);
        foreach (var backup in signed.Backups)
            peers.Send(signed.Primary, backup, signed.Envelope);
        LeaderSpans.OnBroadcast(signed.Message, signed.Trace, began, clock.Now);
        return Task.CompletedTask;
    }
}
