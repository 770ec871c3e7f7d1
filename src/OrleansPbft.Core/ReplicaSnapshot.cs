namespace OrleansPbft.Core;

/// <summary>How a replica is doing, in one word for people.</summary>
/// <remarks>The numbers are on the wire, in a HEALTH.</remarks>
internal enum ReplicaCondition
{
    /// <summary>It votes, executes and replies.</summary>
    Normal = 0,

    /// <summary>
    /// It fetches its peers' state, because they dropped log that it still needs, or has not saved that state yet. It
    /// goes on voting meanwhile.
    /// </summary>
    Behind,

    /// <summary>
    /// Its state differs from what q replicas certified. It neither votes nor replies until the state is repaired.
    /// </summary>
    Diverged,

    /// <summary>It has left its last view, and waits for the NEW-VIEW of the one that it names.</summary>
    ViewChanging,
}

/// <summary>Where one replica stands, for status pages. Nothing in the protocol depends on it.</summary>
/// <param name="StateDigest">The digest of its replicated state after <paramref name="LastExecuted"/>; null during a repair, and while a checkpoint is computed.</param>
/// <param name="InFlight">How many sequence numbers were proposed or voted on, and are not executed yet.</param>
/// <param name="Evidence">How much evidence against peers it has reported since it started.</param>
/// <param name="AgreedTime">The agreed time of the last executed batch with requests; zero before the first.</param>
internal sealed record ReplicaSnapshot(
    ReplicaId Id,
    ReplicaCondition Condition,
    View View,
    ReplicaId Primary,
    SequenceNumber LastExecuted,
    SequenceNumber StableCheckpoint,
    Digest? StateDigest,
    int Pending,
    int InFlight,
    int Sessions,
    int Evidence,
    Instant AgreedTime
);
