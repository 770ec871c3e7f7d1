namespace OrleansPbft.Core;

/// <summary>
/// The kinds of record in a replica's journal. The replica makes a record durable before it sends a message that relies
/// on the record.
/// </summary>
internal enum JournalRecordKind : byte
{
    /// <summary>Not a record.</summary>
    None = 0,

    /// <summary>
    /// This replica made or accepted a proposal for the record's view and sequence number. The record contains the
    /// batch.
    /// </summary>
    PrePrepared,

    /// <summary>The record's digest was prepared in the record's view and sequence number.</summary>
    Prepared,

    /// <summary>
    /// The record's digest has committed at its sequence number. The record contains the batch if no earlier record
    /// does. Replies do not wait for this record's flush: a quorum has its votes for the batch on disk, so no other
    /// batch can take that sequence number.
    /// </summary>
    Committed,

    /// <summary>
    /// The record has the sequence number and digest of this replica's state at a stable checkpoint. The state's data
    /// is stored outside of the journal. Once that data is safely on disk (saved), the records up to the sequence
    /// number can be deleted.
    /// </summary>
    StableState,

    /// <summary>This replica has permanently left all views before the record's view. The record contains the VIEW-CHANGE.</summary>
    ViewLeft,

    /// <summary>The record's view became active at this replica. The record contains the NEW-VIEW.</summary>
    ViewEntered,

    /// <summary>
    /// The state at a stable checkpoint was fetched or repaired. Its data is durable after this record's flush.
    /// Replaying the earlier records may not rebuild that state, so the journal saves the state at once, and
    /// <see cref="InputKind.StateSaved"/> follows.
    /// </summary>
    StateFetched,

    /// <summary>
    /// The checkpoint with the record's sequence number and digest is stable, and the log window begins after it. The
    /// record contains the certificate.
    /// </summary>
    Certificate,

    /// <summary>
    /// This replica has given up all views before the record's view. It keeps voting in its current view until a quorum
    /// has given up that view.
    /// </summary>
    ViewsGivenUp,

    /// <summary>
    /// This replica's state at a checkpoint had the record's digest, but a quorum certified a different digest. The
    /// wrong state is replaced next. So that the cause can be investigated, the journal saves a copy of itself before
    /// it writes this record.
    /// </summary>
    StateDiverged,

    /// <summary>
    /// No quorum can agree on the checkpoint at the record's sequence number. The journal returns such a record after
    /// every restart, until an operator ends the split.
    /// </summary>
    StatesDiffer,
}

/// <summary>One record of a replica's journal.</summary>
/// <param name="View">The view that the record is about. Records about checkpoints do not depend on it.</param>
/// <param name="Subject">
/// The record's payload, which depends on the <see cref="JournalRecordKind"/>. A <see cref="PrePrepare"/> for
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
