namespace OrleansPbft.Core;

/// <summary>What a replica makes durable before it sends anything that relies on it.</summary>
internal enum JournalRecordKind : byte
{
    /// <summary>Not a record.</summary>
    None = 0,

    /// <summary>A proposal was made or accepted at (v, n): an entry of Q. The record has its batch.</summary>
    PrePrepared,

    /// <summary>d is prepared at (v, n): an entry of P.</summary>
    Prepared,

    /// <summary>
    /// d committed at (v, n), so it will be executed at n whatever happens. The record has its batch if no earlier one
    /// does. Replies do not wait for its flush (ADR 0054).
    /// </summary>
    Committed,

    /// <summary>
    /// The record has this replica's state at the stable checkpoint n. Once that is saved, everything up to n can go.
    /// </summary>
    StableState,

    /// <summary>This replica left all views before v for good. The record has its VIEW-CHANGE for v.</summary>
    ViewLeft,

    /// <summary>View v is active here. The record has its NEW-VIEW.</summary>
    ViewEntered,

    /// <summary>
    /// The state at the stable checkpoint n was fetched or repaired. Its rows are durable after this record's flush.
    /// The records before it may not lead to that state, so it is saved at once, and
    /// <see cref="InputKind.StateSaved"/> follows.
    /// </summary>
    StateFetched,

    /// <summary>
    /// The checkpoint at n with digest d is stable, and the window begins behind it. The record has its certificate.
    /// </summary>
    Certificate,

    /// <summary>
    /// This replica gave up all views before v. It works on in its view until q replicas have given that up.
    /// </summary>
    ViewsGivenUp,

    /// <summary>
    /// This replica's state at n had the digest d, and a quorum certified another one. The journal saves a copy of
    /// itself before it writes this record, because the state is replaced next.
    /// </summary>
    StateDiverged,
}

/// <summary>One record of a replica's journal.</summary>
/// <param name="View">v; <see cref="View.Initial"/> for a checkpoint.</param>
/// <param name="Subject">
/// What the record has beside these numbers, by <see cref="JournalRecordKind"/>. A <see cref="PrePrepare"/> for
/// PrePrepared, and for a Committed whose batch no earlier record has. The <see cref="ViewChange"/> for ViewLeft. The
/// <see cref="NewView"/> for ViewEntered. The <see cref="StableCheckpoint"/> for Certificate. The
/// <see cref="StateSnapshot"/> for StableState and StateFetched, unless the storage has another state after a restart.
/// Otherwise null.
/// </param>
internal readonly record struct JournalRecord(
    JournalRecordKind Kind,
    View View,
    SequenceNumber Sequence,
    Digest Digest,
    object? Subject
);
