namespace OrleansPbft.Server;

/// <summary>
/// Puts requests into batches and broadcasts them while its replica is the primary. Each replica has its own leader
/// grain, with the same grain key, and only that replica calls it.
/// </summary>
[Alias("OrleansPbft.ILeaderGrain")]
internal interface ILeaderGrain : IGrainWithIntegerKey
{
    /// <summary>Takes new requests and the replica's progress, and proposes the batches that are due.</summary>
    /// <returns>
    /// The proposals, which the replica must check, journal and sign, and other outputs such as the leader's next
    /// time-out.
    /// </returns>
    [Alias("Order")]
    Task<InProcess<LeaderAnswer>> Order(InProcess<LeaderRound> round);

    /// <summary>Sends a proposal to the backups. If this call is lost, the primary retransmits the proposal.</summary>
    [OneWay]
    [Alias("Broadcast")]
    Task Broadcast(InProcess<SignedProposal> proposal);
}

/// <summary>A PRE-PREPARE that the primary has made durable and signed.</summary>
internal sealed record SignedProposal(PrePrepare Message, ReplicaSet Backups, ActivityContext Trace)
{
    public ReplicaId Primary => Message.Sender;

    public Envelope Envelope => new(Message.Envelope, Primary.Index, Trace);
}
