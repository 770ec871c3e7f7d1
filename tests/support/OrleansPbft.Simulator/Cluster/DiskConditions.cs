using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// The journal settings of a run. Tests can wrap the journal, the disk or the recovery to inject bugs.
/// </summary>
internal sealed record DiskConditions
{
    /// <summary>The size of a segment in bytes.</summary>
    public int SegmentBytes { get; init; } = JournalOptions.MinSegmentBytes;

    /// <summary>How many bytes must be appended before the next snapshot is written.</summary>
    public long MinSnapshotLogBytes { get; init; }

    /// <summary>Wraps the disk of the journal.</summary>
    public Func<IJournalStorage, IJournalStorage> Medium { get; init; } = static medium => medium;

    /// <summary>Wraps the journal of the replica.</summary>
    public Func<IReplicaJournal, IReplicaJournal> Journal { get; init; } = static journal => journal;

    /// <summary>Changes the records that the replica recovers.</summary>
    public Func<IEnumerable<JournalRecord>, IEnumerable<JournalRecord>> Recovery { get; init; } =
        static records => records;

    /// <inheritdoc/>
    public override string ToString() =>
        $"journals in segments of {SegmentBytes} B, a snapshot each {MinSnapshotLogBytes} B";
}
