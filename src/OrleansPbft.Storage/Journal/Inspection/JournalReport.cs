namespace OrleansPbft.Storage;

/// <summary>What a <see cref="JournalInspector"/> found.</summary>
internal sealed record JournalReport
{
    public required string Directory { get; init; }

    public required JournalHealth Health { get; init; }

    /// <summary>What is wrong, with file and offset; null if nothing is.</summary>
    public string? Problem { get; init; }

    /// <summary>The cluster that it is for; null if that cannot be read.</summary>
    public ClusterId? Cluster { get; init; }

    /// <summary>The replica that it is for; null if that cannot be read.</summary>
    public ReplicaId? Replica { get; init; }

    /// <summary>The number of the newest opening; 0 if there was none.</summary>
    public long FencingToken { get; init; }

    /// <summary>Who has it, or had it last, in words; null if it does not say.</summary>
    public string? Owner { get; init; }

    /// <summary>Its segments, as far as they can be read.</summary>
    public IReadOnlyList<InspectedSegment> Segments { get; init; } = [];

    /// <summary>Its newest snapshot; null if it has none.</summary>
    public InspectedSnapshot? Snapshot { get; init; }

    /// <summary>Files that no longer belong to it, or were never complete.</summary>
    public IReadOnlyList<string> Leftovers { get; init; } = [];

    public long Records => Segments.Sum(static segment => segment.Records);
}

/// <summary>One segment, for people.</summary>
internal sealed record InspectedSegment(
    string File,
    long FencingToken,
    long FirstRecord,
    long Records,
    long Bytes,
    long UsedBytes
);

/// <summary>One record, for people.</summary>
/// <param name="IsRepeated">True if it repeats a record of an earlier segment.</param>
/// <param name="View">v; 0 if it has none.</param>
/// <param name="Sequence">n; 0 if it has none.</param>
/// <param name="Digest">d; zero if it has none.</param>
/// <param name="Detail">What else it says, in words. May be empty.</param>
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

/// <summary>The newest durable snapshot, for people.</summary>
/// <param name="Sequence">n of the checkpoint.</param>
/// <param name="Digest">The state's digest there.</param>
internal sealed record InspectedSnapshot(SequenceNumber Sequence, Digest Digest);

/// <summary>The condition of a journal.</summary>
internal enum JournalHealth
{
    /// <summary>There is no journal.</summary>
    Empty = 0,

    /// <summary>Everything that was durable is there.</summary>
    Sound,

    /// <summary>
    /// Sound, but something at its end is incomplete: a crash cut it short, or the owner is writing it now. The next
    /// opening cuts it off.
    /// </summary>
    TornTail,

    /// <summary>Something that was durable is missing, or has changed.</summary>
    Damaged,
}
