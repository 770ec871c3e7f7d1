namespace OrleansPbft.Storage;

/// <summary>What a <see cref="JournalInspector"/> found in a replica's journal.</summary>
/// <param name="Problem">What is wrong, with file and offset; null if nothing is.</param>
/// <param name="Cluster">The cluster that the journal belongs to. Null if no segment is readable.</param>
/// <param name="Replica">The replica that the journal belongs to. Null if no segment is readable.</param>
/// <param name="FencingToken">The newest fencing token. 0 if no segment is readable.</param>
/// <param name="Owner">Describes the last process that locked the journal. Null if there is no owner file.</param>
internal sealed record JournalReport(
    string Directory,
    JournalHealth Health,
    string? Problem = null,
    ClusterId? Cluster = null,
    ReplicaId? Replica = null,
    long FencingToken = 0,
    string? Owner = null,
    InspectedSnapshot? Snapshot = null
)
{
    public IReadOnlyList<InspectedSegment> Segments { get; init; } = [];

    /// <summary>Obsolete segments and incomplete temporary files.</summary>
    public IReadOnlyList<string> Leftovers { get; init; } = [];

    public long Records => Segments.Sum(static segment => segment.Records);
}

/// <summary>Describes one segment file for display.</summary>
internal sealed record InspectedSegment(
    string File,
    long FencingToken,
    long FirstRecord,
    long Records,
    long Bytes,
    long UsedBytes
);

/// <summary>Describes one record for display.</summary>
/// <param name="IsRepeated">True if the record is a copy from an earlier segment.</param>
/// <param name="View">The record's view, or 0 if the record has none.</param>
/// <param name="Sequence">The record's sequence number, or 0 if the record has none.</param>
/// <param name="Digest">The digest of the record's batch or state, or zero if the record has none.</param>
/// <param name="Detail">A description of the record's other contents, which may be empty.</param>
internal sealed record InspectedRecord(
    long Number,
    string File,
    long Offset,
    string Kind,
    bool IsRepeated,
    View View,
    SequenceNumber Sequence,
    Digest Digest,
    long Bytes,
    string Detail
);

/// <summary>Describes the newest durable snapshot for display.</summary>
internal sealed record InspectedSnapshot(SequenceNumber Sequence, Digest Digest);

internal enum JournalHealth
{
    /// <summary>There is no journal.</summary>
    Empty = 0,

    /// <summary>All records that were made durable are intact.</summary>
    Sound,

    /// <summary>
    /// The durable records are intact, but the last write is incomplete because of a crash, or is still in progress.
    /// Opening the journal truncates the incomplete part.
    /// </summary>
    TornTail,

    /// <summary>Something that was durable is missing, or has changed.</summary>
    Damaged,
}
