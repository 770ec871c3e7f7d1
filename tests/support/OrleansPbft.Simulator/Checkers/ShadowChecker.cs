using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// A correct replica must be able to account for everything that it sent, even if it crashes at any moment.
/// </summary>
/// <remarks>
/// To check this, a second instance of the replica, its shadow, starts from a crashed copy of the disk.
/// </remarks>
/// <param name="options">The cluster's options.</param>
/// <param name="cluster">The cluster's id.</param>
/// <param name="accounts">Knows what each replica has sent.</param>
/// <param name="storage">
/// Checks the saved state. While that state is damaged or being fetched, a replica cannot recover from its disk alone.
/// </param>
/// <param name="report">Counts the shadows.</param>
internal sealed class ShadowChecker(
    ProtocolOptions options,
    ClusterId cluster,
    ViewChangeVotesChecker accounts,
    StorageChecker storage,
    SimulationReport report
)
{
    private readonly Dictionary<ReplicaId, (SequenceNumber Sequence, string Said)> _vouched = [];
    private readonly Dictionary<ReplicaId, Reply> _replied = []; // the newest reply not yet followed by a peer message

    /// <summary>
    /// Notes a reply. A reply may be sent before its commit record is flushed, so the replica's disk need only cover
    /// the reply from the replica's next message to a peer. Until then, the journaled votes of a quorum preserve the
    /// batch.
    /// </summary>
    public void Replied(ReplicaId replica, Reply reply)
    {
        if (_replied.GetValueOrDefault(replica) is not { } last || reply.Sequence > last.Sequence)
            _replied[replica] = reply;
    }

    /// <summary>Notes a message to a peer.</summary>
    public void Sent(ReplicaId replica, in Input message)
    {
        if (message.Kind == InputKind.Checkpoint)
            Vouched(replica, message.Checkpoint.Sequence, $"{message.Checkpoint}");
        // A HEALTH causes no flush, because no rule of the protocol relies on it.
        if (message.Kind != InputKind.Health && _replied.Remove(replica, out var reply))
            Vouched(replica, reply.Sequence, $"the answer to {reply.Request} at {reply.Sequence}");
    }

    public void Restarted(ReplicaId replica) => _replied.Remove(replica);

    /// <summary>Notes that the replica told others about the state at
    /// <paramref name="sequence"/>, or about the result of an operation there.</summary>
    public void Vouched(ReplicaId replica, SequenceNumber sequence, string said)
    {
        if (sequence > _vouched.GetValueOrDefault(replica).Sequence)
            _vouched[replica] = (sequence, said);
    }

    /// <summary>
    /// Starts a shadow of the replica, makes it leave its view, and checks the VIEW-CHANGE that it then sends.
    /// </summary>
    public void Check(SimulatedReplica replica, Instant now)
    {
        var disk = replica.Disk.ReadAfterCrash();
        var isWhole = storage.CheckSaved(replica, disk);
        var shadow = new Replica(
            replica.Id,
            options,
            new(options, cluster, disk.Storage, cacheBytes: 0, new KeyValueStore())
        );
        shadow.Recover(disk.Records);
        var output = new EffectBuffer();
        shadow.Start(now, output);
        if (isWhole)
            RequireRebuilt(replica.Id, shadow.LastExecuted);

        var view = shadow.View;
        foreach (var peer in options.Cluster.All.Without(replica.Id))
            shadow.Step(now, Input.Of(new Suspect(view, peer) { IsFinal = true }), output);
        foreach (ref readonly var effect in output.Effects)
        {
            if (effect.Kind == EffectKind.Broadcast && !effect.IsVote && effect.Message is ViewChange own)
                accounts.WouldMake(replica.Id, own);
        }

        report.Count(Occurrence.ShadowsStarted);
    }

    /// <summary>
    /// Fails unless <paramref name="executed"/>, the sequence number that a replica recovered from its disk, covers
    /// every state and result that the replica has vouched for.
    /// </summary>
    public void RequireRebuilt(ReplicaId replica, SequenceNumber executed)
    {
        if (_vouched.TryGetValue(replica, out var last) && executed < last.Sequence)
        {
            throw new SimulationFailedException(
                $"Proof: {replica} sent {last.Said}, and from its disk the state can be rebuilt up to {executed} only."
            );
        }
    }
}
