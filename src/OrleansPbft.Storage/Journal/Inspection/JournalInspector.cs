using System.Globalization;
using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>Reads a journal without owning it or changing anything, even while its replica runs.</summary>
internal sealed class JournalInspector
{
    private const int MaxReads = 3;

    private readonly IJournalStorage _storage;
    private readonly IJournalStorage _stateStorage;

    /// <summary>Inspects a directory. The state of a member's journal is in its parent directory.</summary>
    /// <exception cref="JournalMismatchException">The journal has another version.</exception>
    public JournalInspector(string path)
        : this(
            new DirectoryStorage(path),
            Directory.Exists(Path.Combine(path, RocksEngine.DirectoryName))
                ? null
                : new DirectoryStorage(Path.Combine(path, ".."))
        ) => JournalDirectory.RequireFormat(_storage);

    /// <summary>Inspects any storage, whose state may be in another.</summary>
    public JournalInspector(IJournalStorage storage, IJournalStorage? stateStorage = null)
    {
        (_storage, _stateStorage) = (storage, stateStorage ?? storage);
    }

    /// <summary>Reads everything, including messages and rows of the state, and says whether it is sound.</summary>
    /// <exception cref="IOException">It cannot be read, or its owner deleted a file meanwhile.</exception>
    public JournalReport Inspect()
    {
        // While the owner writes, a later part of a file may be newer than an earlier one, which looks like damage.
        // Real damage is still there when it is read again.
        var report = InspectOnce();
        for (var i = 1; i < MaxReads && report.Health == JournalHealth.Damaged; i++)
        {
            var again = InspectOnce();
            if (again.Problem == report.Problem)
                break;
            report = again;
        }

        return report;
    }

    /// <summary>All records that can be read, in order. Of a damaged segment, those before the damage.</summary>
    /// <exception cref="IOException">It cannot be read, or its owner deleted a file meanwhile.</exception>
    public IEnumerable<InspectedRecord> Records()
    {
        var (segments, _) = ReadSegments();
        for (var i = 0; i < segments.Count; i++)
        {
            var codec = new RecordCodec(segments[i].Head.Cluster);
            foreach (var (offset, head, body) in segments[i].Records(EndOf(segments, i)))
                yield return Describe(codec, segments[i].Name, offset, head, body);
        }
    }

    private static long EndOf(List<SegmentFile> segments, int index) =>
        index + 1 < segments.Count ? segments[index + 1].Head.First : long.MaxValue;

    private static InspectedRecord Describe(
        RecordCodec codec,
        string file,
        long offset,
        RecordHead head,
        ReadOnlyMemory<byte> body
    )
    {
        var kind = (byte)(head.Kind & ~RecordKinds.Repeated);
        if (SnapshotReference.Read(kind, body.Span) is { } snapshot)
        {
            return Of(
                new(default, View.Initial, snapshot.Sequence, snapshot.Digest, null),
                $"segments from {snapshot.OldestSegment} on are needed"
            );
        }

        if (kind == RecordKinds.Mark)
            return Of(default, $"durable below {head.Durable}");
        if (RecordCodec.TryReadReference((JournalRecordKind)kind, body, out var record, out var proposer))
            return Of(record, $"the batch of an earlier record, from {proposer}");
        return RecordKinds.IsOfReplica(kind) && codec.TryRead((JournalRecordKind)kind, body, out record)
            ? Of(record, DetailOf(record))
            : Of(default, "cannot be read by this version");

        InspectedRecord Of(in JournalRecord read, string detail) =>
            new(
                head.Number,
                file,
                offset,
                RecordKinds.NameOf(kind),
                kind != head.Kind,
                read.View,
                read.Sequence,
                read.Digest,
                head.FrameBytes,
                detail
            );
    }

    private static string DetailOf(in JournalRecord record) =>
        record.Subject switch
        {
            PrePrepare executed when record.Kind == JournalRecordKind.Committed =>
                $"with its batch: {DetailOf(executed.Batch)}",
            PrePrepare proposal =>
                $"{DetailOf(proposal.Batch)}, from {proposal.Sender}{OwnMessageNote(proposal.Envelope)}",
            ViewChange viewChange =>
                $"h {viewChange.StableCheckpoint}, {viewChange.Prepared.Length} prepared, {viewChange.PrePrepared.Length} pre-prepared, "
                    + $"from {viewChange.Sender}{OwnMessageNote(viewChange.Envelope)}",
            NewView newView =>
                $"of {newView.ViewChanges.Length} VIEW-CHANGEs, start {newView.Decision.Start.Sequence}, {newView.Decision.Reproposals.Length} re-proposals, "
                    + $"from {newView.Sender}{OwnMessageNote(newView.Envelope)}",
            StableCheckpoint stable =>
                $"signed by replicas {string.Join(", ", stable.Certificate.Checkpoints.Select(static one => one.Sender.Index))}",
            _ => "",
        };

    private static string DetailOf(Batch batch) =>
        $"{batch.Requests.Length} requests in {batch.Encoding.Length} bytes, time {TimeOf(batch.Timestamp)}";

    private static string TimeOf(Instant time) =>
        time.ToDateTimeOffset().ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);

    private static string OwnMessageNote(ReadOnlyMemory<byte> envelope) => envelope.IsEmpty ? ", its own" : "";

    private JournalReport InspectOnce()
    {
        var names = _storage.List();
        var owner = names.Contains(FileNames.Owner, StringComparer.Ordinal) ? _storage.ReadOwner() : null;
        JournalLayout layout;
        try
        {
            layout = JournalLayout.Read(_storage);
        }
        catch (JournalDamagedException damage)
        {
            var (readable, _) = ReadSegments();
            return Report(JournalHealth.Damaged, readable, names, owner) with { Problem = damage.Message };
        }

        if (layout.Segments.Count == 0)
            return new()
            {
                Directory = _storage.Name,
                Health = JournalHealth.Empty,
                Leftovers = layout.Leftovers,
                Owner = owner,
            };
        var (segments, problem) = ReadSegments(layout);
        problem ??= FindProblem(layout);
        var report = Report(
            problem is not null ? JournalHealth.Damaged
                : layout.Torn is null ? JournalHealth.Sound
                : JournalHealth.TornTail,
            segments,
            names,
            owner
        );
        return report with
        {
            Problem = problem
                ?? (
                    layout.Torn is { } torn
                        ? $"{torn.File} ends at byte {torn.Offset} with record {torn.Record}, which was not confirmed."
                        : null
                ),
            Leftovers = layout.Leftovers,
            Snapshot = layout.Snapshot is { } snapshot ? new(snapshot.Sequence, snapshot.Digest) : null,
        };
    }

    private JournalReport Report(
        JournalHealth health,
        List<SegmentFile> segments,
        IReadOnlyList<string> names,
        string? owner
    )
    {
        var inspected = new List<InspectedSegment>();
        for (var i = 0; i < segments.Count; i++)
        {
            var head = segments[i].Head;
            var (records, used) = (0L, (long)SegmentHead.Bytes);
            foreach (var (offset, record, _) in segments[i].Records(EndOf(segments, i)))
                (records, used) = (records + 1, offset + record.FrameBytes);
            inspected.Add(new(segments[i].Name, head.FencingToken, head.First, records, head.Length, used));
        }

        return new()
        {
            Directory = _storage.Name,
            Health = health,
            Cluster = segments is [var first, ..] ? first.Head.Cluster : null,
            Replica = segments is [var one, ..] ? one.Head.Replica : null,
            FencingToken = segments is [.., var last] ? last.Head.FencingToken : 0,
            Owner = owner,
            Segments = inspected,
            Leftovers = [.. names.Where(FileNames.IsUnfinished)],
        };
    }

    /// <summary>The segments that can be read: those of the layout, or all that exist.</summary>
    private (List<SegmentFile> Segments, string? Problem) ReadSegments(JournalLayout? layout = null)
    {
        var segments = new List<SegmentFile>();
        string? problem = null;
        foreach (var name in _storage.List())
        {
            if (!FileNames.IsSegment(name, out var number) || number < layout?.Segments[0].Segment)
                continue;
            try
            {
                segments.Add(SegmentFile.Read(_storage, number));
            }
            catch (JournalDamagedException damage)
            {
                problem ??= damage.Message;
            }
        }

        return (segments, problem);
    }

    /// <summary>Finds problems that show only when every message and every row is read that a start needs.</summary>
    private string? FindProblem(JournalLayout layout)
    {
        using var rows = new BufferedStateStorage(_stateStorage.CreateEngine(isReadOnly: true));
        var store = new StateStore(rows);
        try
        {
            _ = new RecoveredRecords(_storage, layout, store, layout.Segments[0].Cluster).Count();
            if (layout.Snapshot?.Sequence > (store.State?.Sequence ?? SequenceNumber.Zero))
                throw new DamagedStateException("It is missing, older than the journal, or was being fetched.");
            store.State?.Verify();
            if (store.State is not null)
                StateStore.CountRows(rows.Current); // the change sets for peers are in no range
            return null;
        }
        catch (JournalDamagedException damage)
        {
            return damage.Message;
        }
        catch (DamagedStateException damage)
        {
            return $"{damage.Message} The replica can start, and fetches what it lacks from the others.";
        }
    }
}
