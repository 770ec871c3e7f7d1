namespace OrleansPbft.Storage;

/// <summary>The facts about a journal's existing records that the writer needs in order to continue the journal.</summary>
internal sealed class JournalSummary
{
    private readonly List<(long Segment, long Highest)> _segments = [];

    /// <summary>The number of each segment, with the highest PBFT sequence number among its records.</summary>
    public IReadOnlyList<(long Segment, long Highest)> Segments => _segments;

    /// <summary>The records that say in which view the replica was.</summary>
    public ViewRecords Views { get; } = new();

    /// <summary>How far the batches after the newest saved snapshot can be replayed.</summary>
    public ReplayCoverage Coverage { get; } = new();

    /// <summary>The position in the journal, in bytes, at which the checkpoint of the newest snapshot became stable.</summary>
    public long SnapshotAt { get; private set; }

    /// <summary>How many records were appended by the replica.</summary>
    public long Records { get; private set; }

    /// <summary>True if the last record says that everything before it is durable.</summary>
    public bool EndsWithMark { get; private set; }

    /// <summary>Reads all segments of a journal.</summary>
    public static JournalSummary Read(IJournalStorage storage, JournalLayout layout)
    {
        var summary = new JournalSummary();
        if (layout.Snapshot is { } snapshot)
            summary.Coverage.OnSnapshot(snapshot.Sequence.Value);
        var used = 0L;
        for (var i = 0; i < layout.Segments.Count; i++)
        {
            var highest = 0L;
            var file = SegmentFile.Read(storage, layout.Segments[i].Segment);
            foreach (var (offset, head, body) in file.Records(layout.EndOf(i)))
            {
                var kind = (byte)(head.Kind & ~RecordKinds.Repeated);
                summary.EndsWithMark = kind == RecordKinds.Mark;
                if (!RecordKinds.IsOfReplica(kind))
                    continue;
                summary.Records++;
                summary.Views.Note(kind, body.Span);
                if (
                    !RecordKinds.IsOfSequence(kind)
                    || !RecordCodec.TryReadHead((JournalRecordKind)kind, body, out var record)
                )
                    continue;
                highest = Math.Max(highest, record.Sequence.Value);
                summary.Coverage.Note(record.Kind, record.Sequence.Value, record.Digest, RecordCodec.HasBatch(body));
                if (record.Kind == JournalRecordKind.StableState && record.Sequence == layout.Snapshot?.Sequence)
                    summary.SnapshotAt = used + offset;
            }

            used += layout.Segments[i].Length;
            summary._segments.Add((layout.Segments[i].Segment, highest));
        }

        return summary;
    }
}
