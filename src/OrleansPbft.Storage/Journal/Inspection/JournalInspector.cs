namespace OrleansPbft.Storage;

/// <summary>Reads the segments of a replica's journal without locking or changing them, even while the replica runs.</summary>
/// <param name="stateStorage">The storage of the state database, if it is not that of the journal.</param>
internal sealed class JournalInspector(IJournalStorage storage, IJournalStorage? stateStorage = null)
{
    private const int MaxReads = 3;

    private readonly IJournalStorage _storage = storage;
    private readonly IJournalStorage _stateStorage = stateStorage ?? storage;

    /// <summary>
    /// Inspects a journal directory. If the directory has no state database, the parent's database is used, because a
    /// replica has one journal directory for each epoch, but only one database.
    /// </summary>
    /// <exception cref="JournalMismatchException">The journal has another version.</exception>
    public JournalInspector(string path)
        : this(
            new DirectoryStorage(path),
            Directory.Exists(Path.Combine(path, RocksEngine.DirectoryName))
                ? null
                : new DirectoryStorage(Path.Combine(path, ".."))
        ) => JournalDirectory.RequireFormat(_storage);

    /// <summary>Reads all records and all rows of the state, and reports whether they are intact.</summary>
    /// <exception cref="IOException">
    /// A file cannot be read, or the running replica has deleted a file during the inspection.
    /// </exception>
    public JournalReport Inspect(OfflineProgress? progress = null)
    {
        // While the owner writes, a later part of a file may be newer than an earlier one, which looks like damage.
        // Real damage is still there when it is read again.
        var report = InspectOnce(progress);
        for (var i = 1; i < MaxReads && report.Health == JournalHealth.Damaged; i++)
        {
            var again = InspectOnce(progress);
            if (again.Problem == report.Problem)
                break;
            report = again;
        }

        return report;
    }

    /// <summary>Enumerates all readable records in order. A damaged segment yields the records that precede the damage.</summary>
    /// <inheritdoc cref="Inspect" path="/exception"/>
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
                $"signed by replicas {string.Join(", ", stable.Certificate.Checkpoints.Select(static vote => vote.Sender.Index))}",
            _ => "",
        };

    private static string DetailOf(Batch batch) =>
        $"{batch.Requests.Length} requests in {batch.Encoding.Length} bytes, time {TimeOf(batch.Timestamp)}";

    private static string TimeOf(Instant time) =>
        time.ToDateTimeOffset().ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);

    private static string OwnMessageNote(ReadOnlyMemory<byte> envelope) => envelope.IsEmpty ? ", its own" : "";

    private JournalReport InspectOnce(OfflineProgress? progress)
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
            return new(_storage.Name, JournalHealth.Empty, Owner: owner) { Leftovers = layout.Leftovers };
        var (segments, problem) = ReadSegments(layout);
        problem ??= FindProblem(layout, progress);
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

        return new(_storage.Name, health)
        {
            Cluster = segments is [var first, ..] ? first.Head.Cluster : null,
            Replica = segments is [var oldest, ..] ? oldest.Head.Replica : null,
            FencingToken = segments is [.., var last] ? last.Head.FencingToken : 0,
            Owner = owner,
            Segments = inspected,
            Leftovers = [.. names.Where(FileNames.IsUnfinished)],
        };
    }

    /// <summary>
    /// Reads the segments that the layout needs, or all segments if there is no layout. Damaged segments are skipped,
    /// and the first problem is returned.
    /// </summary>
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

    /// <summary>
    /// Decodes every record and verifies every row that a restart needs, to find problems that the segments' checksums
    /// do not show.
    /// </summary>
    private string? FindProblem(JournalLayout layout, OfflineProgress? progress)
    {
        using var rows = new BufferedStateStorage(_stateStorage.CreateEngine(isReadOnly: true));
        var store = new StateStore(rows);
        try
        {
            _ = new RecoveredRecords(_storage, layout, store, layout.Segments[0].Cluster).Count();
            if (layout.Snapshot?.Sequence > (store.State?.Sequence ?? SequenceNumber.Zero))
                throw new DamagedStateException("It is missing, older than the journal, or was being fetched.");
            if (store.State is not { } state)
                return null;
            (progress?.Watch("checking the state", state) ?? state).Verify();
            StateStore.CountRows(rows.Current); // also reads the stored checkpoint deltas, unlike Verify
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
