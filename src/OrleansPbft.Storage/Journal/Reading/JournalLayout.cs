namespace OrleansPbft.Storage;

/// <summary>
/// Determines which segment files make up a journal and where the journal ends, and checks for missing or damaged
/// records.
/// </summary>
/// <remarks>
/// <para>An unreadable record has two possible causes. A crash during a flush leaves a torn tail. Truncating a torn
/// tail is safe, because no vote that relies on those records was sent. Damage to a durable record must stop the
/// replica, which could otherwise forget a vote.</para>
/// <para>The record counts as damaged if later data proves that it was durable. The head of each segment says that all
/// earlier records are durable, and each record says how many records were durable when it was written.</para>
/// <para>A segment is sealed before any record is appended to the next segment, so the loss of the whole last segment
/// is detected too.</para>
/// </remarks>
internal sealed class JournalLayout
{
    private JournalLayout() { }

    /// <summary>The segments that are needed, in order. Empty if there is no journal yet.</summary>
    public IReadOnlyList<SegmentHead> Segments { get; private init; } = [];

    public long Next { get; private init; }

    /// <summary>The newest Snapshot record. Null if there is none.</summary>
    public SnapshotReference? Snapshot { get; private init; }

    /// <summary>The incomplete write at the end of the journal, or null.</summary>
    public TornTail? Torn { get; private init; }

    /// <summary>Files that no longer belong to the journal, or were never complete.</summary>
    public IReadOnlyList<string> Leftovers { get; private init; } = [];

    /// <summary>The newest fencing token; 0 if there is no journal yet.</summary>
    public long FencingToken => Segments is [.., var last] ? last.FencingToken : 0;

    /// <summary>The number after the last record of a segment.</summary>
    public long EndOf(int index) => index + 1 < Segments.Count ? Segments[index + 1].First : Next;

    /// <summary>Scans and validates the segments in a directory.</summary>
    /// <exception cref="JournalDamagedException">Something that was durable is missing or damaged.</exception>
    public static JournalLayout Read(IJournalStorage storage)
    {
        var names = storage.List();
        var found = new List<ScannedSegment>();
        foreach (var name in names)
        {
            if (FileNames.IsSegment(name, out var number))
                found.Add(ScannedSegment.Scan(storage, number));
        }

        SnapshotReference? snapshot = null;
        for (var i = 0; i < found.Count; i++)
            snapshot = found[i].SnapshotBelow(NextFirst(found, i)) ?? snapshot;
        var oldest = snapshot?.OldestSegment ?? 1;
        var leftovers = names.Where(name => IsLeftover(name, oldest)).ToList();
        found.RemoveAll(segment => segment.Number < oldest);
        if (found.Count == 0 && snapshot is null)
            return new() { Leftovers = leftovers };

        var torn = Check(storage, found, oldest);
        Invariant.RequireEqual(found[0].Number, oldest, "a journal opens only with its oldest needed segment");
        Invariant.RequireEqual(found[^1].Number, oldest + found.Count - 1, "a journal opens without gaps");
        return new()
        {
            Segments = [.. found.Select(static segment => segment.Head!.Value)],
            Next = found[^1].FirstMissing,
            Snapshot = snapshot,
            Torn = torn,
            Leftovers = leftovers,
        };
    }

    /// <summary>A file's path, for messages.</summary>
    public static string PathOf(IJournalStorage storage, string name) => Path.Combine(storage.Name, name);

    private static long NextFirst(List<ScannedSegment> found, int index) =>
        index + 1 < found.Count && found[index + 1] is { Head: { } next } && next.Segment == found[index].Number + 1
            ? next.First
            : long.MaxValue;

    private static bool IsLeftover(string name, long oldest) =>
        FileNames.IsUnfinished(name) || (FileNames.IsSegment(name, out var number) && number < oldest);

    /// <summary>
    /// Checks the files. Damage is reported before missing files, because a damaged file may be the one that says which
    /// files are needed.
    /// </summary>
    private static TornTail? Check(IJournalStorage storage, List<ScannedSegment> found, long oldest)
    {
        if (found is [])
            throw Missing(oldest);
        foreach (var segment in found)
        {
            if (segment.Problem is { } problem)
                throw problem;
        }

        for (var i = 0; i + 1 < found.Count; i++)
        {
            if (found[i + 1].Number == found[i].Number + 1)
                CheckContinuity(storage, found[i], found[i + 1].Head!.Value);
        }

        var torn = CheckEnd(storage, found[^1]);
        // A seal proves that a later segment existed, and that segment may have held votes.
        if (found[^1].IsSealed)
            throw Missing(found[^1].Number + 1);
        for (var i = 0; i < found.Count; i++)
        {
            if (found[i].Number != oldest + i)
                throw Missing(oldest + i);
        }

        return torn;

        JournalDamagedException Missing(long number) =>
            new(PathOf(storage, FileNames.OfSegment(number)), 0, "the file is missing, but the other files rely on it");
    }

    /// <summary>
    /// Checks that a segment has all records up to the first record of the next segment. Those records were durable
    /// when the next segment was created, so a gap cannot be a torn tail.
    /// </summary>
    private static void CheckContinuity(IJournalStorage storage, ScannedSegment segment, SegmentHead next)
    {
        var head = segment.Head!.Value;
        if (next.FencingToken < head.FencingToken || (next.Cluster, next.Replica) != (head.Cluster, head.Replica))
        {
            throw new JournalDamagedException(
                PathOf(storage, FileNames.OfSegment(next.Segment)),
                0,
                "it does not continue the segment before it"
            );
        }

        if (segment.FirstMissing < next.First)
        {
            throw new JournalDamagedException(
                PathOf(storage, FileNames.OfSegment(segment.Number)),
                segment.EndOffset,
                $"record {segment.FirstMissing} is missing, but segment {next.Segment} proves that it was durable"
            );
        }

        segment.FirstMissing = next.First; // the next segment supersedes any later records in this segment
    }

    private static TornTail? CheckEnd(IJournalStorage storage, ScannedSegment last)
    {
        var path = PathOf(storage, FileNames.OfSegment(last.Number));
        var head = last.Head!.Value;
        var durable = Math.Max(last.Durable, head.First + head.Repeats);
        if (last.FirstMissing < durable)
        {
            throw new JournalDamagedException(
                path,
                last.EndOffset,
                $"record {last.FirstMissing} is missing, but what follows proves that it was durable"
            );
        }

        return last.IsBlankAfterEnd ? null : new TornTail(path, last.EndOffset, last.FirstMissing);
    }

    private sealed class ScannedSegment
    {
        private readonly List<(long Number, SnapshotReference Reference)> _snapshots = [];

        public required long Number { get; init; }

        public SegmentHead? Head { get; private init; }

        public JournalDamagedException? Problem { get; private init; }

        public long FirstMissing { get; set; }

        public long EndOffset { get; private set; }

        /// <summary>All records below this number were durable, as far as this segment proves.</summary>
        public long Durable { get; private set; }

        public bool IsBlankAfterEnd { get; private set; }

        public bool IsSealed { get; private init; }

        public static ScannedSegment Scan(IJournalStorage storage, long number)
        {
            SegmentFile file;
            try
            {
                file = SegmentFile.Read(storage, number);
            }
            catch (JournalDamagedException problem)
            {
                // The damage is reported later, and only if the segment turns out to be needed.
                return new() { Number = number, Problem = problem };
            }

            var found = new ScannedSegment
            {
                Number = number,
                Head = file.Head,
                IsSealed = file.IsSealed,
                FirstMissing = file.Head.First,
                EndOffset = SegmentHead.Bytes,
            };
            foreach (var (offset, head, body) in file.Records())
            {
                if (SnapshotReference.Read(head.Kind, body.Span) is { } snapshot)
                    found._snapshots.Add((head.Number, snapshot));
                found.Durable = Math.Max(found.Durable, head.Durable);
                found.FirstMissing = head.Number + 1;
                found.EndOffset = offset + head.FrameBytes;
            }

            found.Durable = Math.Max(found.Durable, file.DurableBehind(found.EndOffset));
            found.IsBlankAfterEnd = file.IsBlankFrom(found.EndOffset);
            return found;
        }

        /// <summary>Returns the segment's last Snapshot record whose record number is below <paramref name="end"/>.</summary>
        public SnapshotReference? SnapshotBelow(long end)
        {
            var below = _snapshots.FindLastIndex(snapshot => snapshot.Number < end);
            return below < 0 ? null : _snapshots[below].Reference;
        }
    }
}
