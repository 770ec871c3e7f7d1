namespace OrleansPbft.Core;

/// <summary>A notification between a replica's components. <see cref="Replica"/> routes it within the same step.</summary>
internal abstract record ReplicaEvent
{
    /// <summary>The primary of the current view has signed something that no correct primary signs.</summary>
    public sealed record PrimaryEquivocated : ReplicaEvent;

    /// <summary>A quorum has given up all views before <paramref name="Next"/>.</summary>
    public sealed record ViewEnded(View Next) : ReplicaEvent;

    /// <summary>This replica has left its view, and waits for a NEW-VIEW.</summary>
    public sealed record ViewChangeStarted : ReplicaEvent;

    /// <summary>A quorum has sent VIEW-CHANGEs, so the new primary can be expected to begin its view.</summary>
    public sealed record ViewChangeQuorumReached : ReplicaEvent;

    /// <summary>A view begins at a checkpoint above our stable checkpoint. The log window must move there first.</summary>
    public sealed record StartingCheckpointChosen(CheckpointCertificate Certificate) : ReplicaEvent;

    /// <summary>The view is active now.</summary>
    public sealed record ViewEntered : ReplicaEvent;

    /// <summary>This replica is the primary, and gives up its view once its last draft is executed.</summary>
    public sealed record Resigning : ReplicaEvent;

    /// <summary>This replica has given up the view that it leads.</summary>
    public sealed record Resigned : ReplicaEvent;

    /// <summary>This replica begins the trial of the primary's draft for the next sequence number.</summary>
    public sealed record TrialStarted : ReplicaEvent;

    /// <summary>A batch was executed, except for its <paramref name="Deferred"/> requests, which must be ordered again.</summary>
    public sealed record BatchExecuted(SequenceNumber Sequence, Batch Batch, IReadOnlySet<RequestId> Deferred)
        : ReplicaEvent;

    /// <summary>This replica has computed the digest of its state at a checkpoint.</summary>
    public sealed record CheckpointReached(StateSnapshot Snapshot) : ReplicaEvent;

    /// <summary>A quorum has signed a later checkpoint than any known before. It may not be stable here yet.</summary>
    public sealed record CheckpointCertified : ReplicaEvent;

    /// <summary>The stable checkpoint has advanced, and with it the log window.</summary>
    public sealed record CheckpointStable : ReplicaEvent;

    /// <summary>This replica's state differs from the certified one.</summary>
    public sealed record StateDiverged : ReplicaEvent;

    /// <summary>Too few peers still have the state that is being fetched.</summary>
    public sealed record StateUnavailable : ReplicaEvent;

    /// <summary>The state at the stable checkpoint was fetched, and has replaced this replica's own state.</summary>
    public sealed record StateRestored(StateSnapshot Snapshot) : ReplicaEvent;

    /// <summary>The journal has saved the fetched state.</summary>
    public sealed record StateSaved : ReplicaEvent;

    /// <summary>A request was removed from the <see cref="RequestPool"/> although no batch executed it.</summary>
    public sealed record RequestEvicted(RequestId Id) : ReplicaEvent;

    /// <summary>A peer has sent its STATUS, and the components should resend the messages that it lacks.</summary>
    public sealed record RetransmissionRequested(Status Status) : ReplicaEvent;

    /// <summary>
    /// The replica waits for messages that may have been lost, and has executed nothing within its retransmission
    /// time-out.
    /// </summary>
    public sealed record Stalled : ReplicaEvent;

    /// <summary>A trial or a read has ended. Its result is not valid if the state was lost or replaced meanwhile.</summary>
    public sealed record ServiceJobEnded(ServiceJob Job, bool IsValid) : ReplicaEvent;

    /// <summary>Our leader's draft has its outcome and endorsements, and can be proposed.</summary>
    public sealed record DraftEndorsed(Batch Batch) : ReplicaEvent;
}
