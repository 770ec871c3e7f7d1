namespace OrleansPbft.Core;

/// <summary>A one-word summary of a replica's condition, for operators.</summary>
/// <remarks>Replicas send each other the numeric values (<see cref="HealthMessage"/>), so the values must not change.</remarks>
internal enum ReplicaCondition
{
    /// <summary>The replica votes, executes and replies.</summary>
    Normal = 0,

    /// <summary>
    /// The replica is fetching a state from its peers, or has not saved the fetched state yet. It keeps voting
    /// meanwhile.
    /// </summary>
    Behind,

    /// <summary>
    /// The replica's state differs from the state that a quorum certified. It neither votes nor replies until the state
    /// is repaired.
    /// </summary>
    Diverged,

    /// <summary>The replica has left its last view, and waits for the NEW-VIEW of the view that it reports.</summary>
    ViewChanging,

    /// <summary>
    /// The replica has seen that no quorum can agree on a checkpoint. It neither votes nor replies until an operator
    /// ends the split.
    /// </summary>
    Split,
}

/// <summary>One replica's view, progress and load, for status pages. Nothing in the protocol depends on it.</summary>
/// <param name="StateDigest">The digest of its replicated state after <paramref name="LastExecuted"/>; null during a repair, and while a checkpoint is computed.</param>
/// <param name="InFlight">How many sequence numbers were proposed or voted on, and are not executed yet.</param>
/// <param name="Evidence">How many protocol violations of peers the replica has reported since it started.</param>
/// <param name="AgreedTime">
/// The agreed time after the last executed batch with requests; zero before the first such batch.
/// </param>
internal sealed record ReplicaSnapshot(
    ReplicaId Id,
    ReplicaCondition Condition,
    View View,
    SequenceNumber LastExecuted,
    SequenceNumber StableCheckpoint,
    Digest? StateDigest,
    int Pending,
    int InFlight,
    int Sessions,
    int Evidence,
    Instant AgreedTime
);
