using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// Finds out which files of a directory are the journal, and where it ends. Checks that nothing of it is missing or
/// damaged.
/// </summary>
/// <remarks>
/// A bad record is a torn tail, unless something proves that it was once durable: then it is damage. The head of a
/// later segment proves this with the number that the segment begins with. Every later record proves it with the number
/// below which everything was durable when it was written. So if a crash interrupts a flush, any of its records may be
/// lost, but none that was confirmed before. A segment is sealed before a record goes into the next one, so the loss of
/// the last segment is detected too.
/// </remarks>
internal sealed class JournalLayout
{
    private JournalLayout() { }

    /// <summary>The segments that are needed, in order. Empty if there is no journal yet.</summary>
    public IReadOnlyList<SegmentHead> Segments { get; private init; } = [];

    /// <summary>The number after the last record.</summary>
    public long Next { get; private init; }

    /// <summary>The newest durable snapshot, which names the segments that are needed. Null if there is none.</summary>
    public SnapshotReference? Snapshot { get; private init; }

    /// <summary>What a crash left unfinished; null if there is nothing.</summary>
    public TornTail? Torn { get; private init; }

    /// <summary>Files that no longer belong to the journal, or were never complete.</summary>
    public IReadOnlyList<string> Leftovers { get; private init; } = [];

    /// <summary>The newest fencing token; 0 if there is no journal yet.</summary>
    public long FencingToken => Segments is [.., var last] ? last.FencingToken : 0;

    /// <summary>The number after the last record of a segment.</summary>
    public long EndOf(int index) => index + 1 < Segments.Count ? Segments[index + 1].First : Next;

    /// <summary>Reads a directory.</summary>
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
        found.RemoveAll(one => one.Number < oldest);
        if (found.Count == 0 && snapshot is null)
            return new() { Leftovers = leftovers };

        var torn = Check(storage, found, oldest);
        Invariant.RequireEqual(found[0].Number, oldest, "a journal opens only with its oldest needed segment");
        Invariant.RequireEqual(found[^1].Number, oldest + found.Count - 1, "a journal opens without gaps");
        return new()
        {
            Segments = [.. found.Select(static one => one.Head!.Value)],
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
        foreach (var one in found)
        {
            if (one.Problem is { } problem)
                throw problem;
        }

        for (var i = 0; i + 1 < found.Count; i++)
        {
            if (found[i + 1].Number == found[i].Number + 1)
                CheckContinuity(storage, found[i], found[i + 1].Head!.Value);
        }

        var torn = CheckEnd(storage, found[^1]);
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
    /// Checks that a segment has everything before the first record of the next one: it was durable when that one
    /// began.
    /// </summary>
    private static void CheckContinuity(IJournalStorage storage, ScannedSegment one, SegmentHead next)
    {
        var head = one.Head!.Value;
        if (next.FencingToken < head.FencingToken || (next.Cluster, next.Replica) != (head.Cluster, head.Replica))
        {
            throw new JournalDamagedException(
                PathOf(storage, FileNames.OfSegment(next.Segment)),
                0,
                "it does not continue the segment before it"
            );
        }

        if (one.FirstMissing < next.First)
        {
            throw new JournalDamagedException(
                PathOf(storage, FileNames.OfSegment(one.Number)),
                one.EndOffset,
                $"record {one.FirstMissing} is missing, but segment {next.Segment} proves that it was durable"
            );
        }

        one.FirstMissing = next.First; // what follows is void: it was cut off when the next segment began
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

    /// <summary>What one segment shows, without regard to the others.</summary>
    private sealed class ScannedSegment
    {
        private readonly List<(long Number, SnapshotReference Reference)> _snapshots = [];

        public required long Number { get; init; }

        public SegmentHead? Head { get; private init; }

        public JournalDamagedException? Problem { get; private init; }

        /// <summary>The number of the first record that is missing.</summary>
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
                // This does not matter if the segment is no longer needed.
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

        /// <summary>The last snapshot named by a record below a number.</summary>
        public SnapshotReference? SnapshotBelow(long end)
        {
            var below = _snapshots.FindLastIndex(one => one.Number < end);
            return below < 0 ? null : _snapshots[below].Reference;
        }
    }
}
