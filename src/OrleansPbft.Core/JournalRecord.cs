namespace OrleansPbft.Core;

/// <summary>What a replica makes durable before it says anything that relies on it (rule D-1).</summary>
internal enum JournalRecordKind : byte
{
    /// <summary>Not a record.</summary>
    None = 0,

    /// <summary>A proposal was made or accepted at (v, n): an entry of Q. The record has its batch.</summary>
    PrePrepared,

    /// <summary>d is prepared at (v, n): an entry of P.</summary>
    Prepared,

    /// <summary>d committed at (v, n), so it will be executed at n whatever happens. The record has its batch if no earlier one does.</summary>
    Committed,

    /// <summary>The checkpoint at n with digest d is stable, and the window begins behind it. The record has the state there, if this replica has it.
    /// Once that is durable too, everything up to n can go.</summary>
    StableCheckpoint,

    /// <summary>This replica left all views before v for good. The record has its VIEW-CHANGE for v.</summary>
    ViewLeft,

    /// <summary>View v is active here. The record has its NEW-VIEW.</summary>
    ViewEntered,

    /// <summary>What this replica knows of its own incarnation and its peers' incarnations (D-5). The newest record holds everything.</summary>
    Incarnations,

    /// <summary>The state at n, with digest d, was fetched from others. The records before it do not lead there, so the state itself is
    /// written down at once. The replica says nothing that relies on it before <see cref="InputKind.StateKept"/>. The window stays where it
    /// is, and so do the votes below n.</summary>
    StateFetched,

    /// <summary>This replica sends CHECKPOINT at n with digest d: an entry of C.</summary>
    CheckpointSaid,

    /// <summary>The window moves to the base (n, d) of the NEW-VIEW of v, whichever view this replica is in. The record has that NEW-VIEW, because
    /// perhaps nobody else can show it to the others.</summary>
    BaseAdopted,

    /// <summary>This replica gave up all views before v. It works on in its view until q replicas have given that up (VC-14).</summary>
    ViewsGivenUp,

    /// <summary>This replica's state at n had the digest d, and a quorum certified another one. The journal sets a copy of itself aside before it writes
    /// this record, because the state is replaced next.</summary>
    StateDiverged,
}

/// <summary>One record of a replica's journal.</summary>
/// <param name="Kind">What it records.</param>
/// <param name="View">v; <see cref="View.Initial"/> for a checkpoint.</param>
/// <param name="Sequence">n.</param>
/// <param name="Digest">d.</param>
/// <param name="Subject">What the record has beside these numbers, by <see cref="JournalRecordKind"/>. A <see cref="PrePrepare"/> for PrePrepared,
/// and for a Committed whose batch no earlier record has. The <see cref="ViewChange"/> for ViewLeft. The <see cref="NewView"/> for ViewEntered and
/// BaseAdopted. The <see cref="StateSnapshot"/> for StateFetched, and for StableCheckpoint if the replica has it. The <see cref="KnownIncarnations"/>
/// for Incarnations. Otherwise null.</param>
internal readonly record struct JournalRecord(
    JournalRecordKind Kind, View View, SequenceNumber Sequence, Digest Digest, object? Subject);
