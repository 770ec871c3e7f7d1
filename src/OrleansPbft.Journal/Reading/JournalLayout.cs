using OrleansPbft.Journal.Format;
using OrleansPbft.Journal.Storage;

namespace OrleansPbft.Journal.Reading;

/// <summary>
/// Finds out which files of a directory are the journal, and where it ends. Checks that nothing of it is missing or
/// damaged.
/// </summary>
/// <remarks>
/// A bad record is a torn tail, unless something proves that it was once durable: then it is damage. The head of a
/// later segment proves this with the number that the segment begins with. Every later record proves it with the number
/// below which everything was durable when it was written. So if a crash interrupts a flush, any of its records may be
/// lost, but none that was confirmed before. A segment is sealed before a record goes into the next one, so the last
/// segment is missed like any other.
/// </remarks>
internal sealed class JournalLayout
{
    private JournalLayout(
        IReadOnlyList<SegmentHead> segments,
        long next,
        SnapshotReference? snapshot,
        TornTail? torn,
        IReadOnlyList<string> leftovers
    )
    {
        Segments = segments;
        Next = next;
        Snapshot = snapshot;
        Torn = torn;
        Leftovers = leftovers;
    }

    /// <summary>The segments that are needed, in order. Empty if there is no journal yet.</summary>
    public IReadOnlyList<SegmentHead> Segments { get; }

    /// <summary>The number after the last record.</summary>
    public long Next { get; }

    /// <summary>The newest durable snapshot, which names the segments that are needed. Null if there is none.</summary>
    public SnapshotReference? Snapshot { get; }

    /// <summary>What a crash left unfinished; null if there is nothing.</summary>
    public TornTail? Torn { get; }

    /// <summary>Files that no longer belong to the journal, or were never complete.</summary>
    public IReadOnlyList<string> Leftovers { get; }

    /// <summary>The newest fencing token; 0 if there is no journal yet.</summary>
    public long FencingToken => Segments is [.., var last] ? last.FencingToken : 0;

    /// <summary>The number after the last record of a segment.</summary>
    public long EndOf(int index) => index + 1 < Segments.Count ? Segments[index + 1].First : Next;

    /// <summary>Reads a directory.</summary>
    /// <exception cref="JournalDamagedException">Something that was durable is missing or damaged.</exception>
    public static JournalLayout Read(IJournalStorage storage)
    {
        var names = storage.List();
        var found = new List<Found>();
        foreach (var name in names)
        {
            if (FileNames.IsSegment(name, out var number))
                found.Add(Found.Look(storage, number));
        }

        SnapshotReference? snapshot = null;
        for (var i = 0; i < found.Count; i++)
            snapshot = found[i].SnapshotBelow(NextFirst(found, i)) ?? snapshot;
        var oldest = snapshot?.OldestSegment ?? 1;
        var leftovers = names.Where(name => IsLeftover(name, oldest)).ToList();
        found.RemoveAll(one => one.Number < oldest);
        if (found.Count == 0 && snapshot is null)
            return new([], 0, null, null, leftovers);

        var torn = Check(storage, found, oldest);
        return new([.. found.Select(static one => one.Head!.Value)], found[^1].Stop, snapshot, torn, leftovers);
    }

    /// <summary>A file's path, for messages.</summary>
    public static string PathOf(IJournalStorage storage, string name) => Path.Combine(storage.Name, name);

    private static long NextFirst(List<Found> found, int index) =>
        index + 1 < found.Count && found[index + 1] is { Head: { } next } && next.Segment == found[index].Number + 1
            ? next.First
            : long.MaxValue;

    private static bool IsLeftover(string name, long oldest) =>
        FileNames.IsUnfinished(name) || (FileNames.IsSegment(name, out var number) && number < oldest);

    /// <summary>
    /// Checks the files. Damage is reported before missing files, because a damaged file may be the one that says which
    /// files are needed.
    /// </summary>
    private static TornTail? Check(IJournalStorage storage, List<Found> found, long oldest)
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
                CheckJoint(storage, found[i], found[i + 1].Head!.Value);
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
    private static void CheckJoint(IJournalStorage storage, Found one, SegmentHead next)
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

        if (one.Stop < next.First)
        {
            throw new JournalDamagedException(
                PathOf(storage, FileNames.OfSegment(one.Number)),
                one.StopOffset,
                $"record {one.Stop} is missing, but segment {next.Segment} proves that it was durable"
            );
        }

        one.Stop = next.First; // what follows is void: it was cut off when the next segment began
    }

    private static TornTail? CheckEnd(IJournalStorage storage, Found last)
    {
        var path = PathOf(storage, FileNames.OfSegment(last.Number));
        var head = last.Head!.Value;
        var durable = Math.Max(last.Durable, head.First + head.Repeats);
        if (last.Stop < durable)
        {
            throw new JournalDamagedException(
                path,
                last.StopOffset,
                $"record {last.Stop} is missing, but what follows proves that it was durable"
            );
        }

        return last.IsBlankBehind ? null : new TornTail(path, last.StopOffset, last.Stop);
    }

    /// <summary>A segment by itself, as it was found.</summary>
    private sealed class Found
    {
        private readonly List<(long Number, SnapshotReference Reference)> _snapshots = [];

        public required long Number { get; init; }

        public SegmentHead? Head { get; private init; }

        public JournalDamagedException? Problem { get; private init; }

        /// <summary>The number of the first record that is missing.</summary>
        public long Stop { get; set; }

        public long StopOffset { get; private set; }

        /// <summary>All records below this number were durable, as far as this segment proves.</summary>
        public long Durable { get; private set; }

        public bool IsBlankBehind { get; private set; }

        public bool IsSealed { get; private init; }

        public static Found Look(IJournalStorage storage, long number)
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

            var found = new Found
            {
                Number = number,
                Head = file.Head,
                IsSealed = file.IsSealed,
                Stop = file.Head.First,
                StopOffset = SegmentHead.Bytes,
            };
            foreach (var (offset, head, body) in file.Records())
            {
                if (SnapshotReference.Read(head.Kind, body.Span) is { } snapshot)
                    found._snapshots.Add((head.Number, snapshot));
                found.Durable = Math.Max(found.Durable, head.Durable);
                found.Stop = head.Number + 1;
                found.StopOffset = offset + head.FrameBytes;
            }

            found.Durable = Math.Max(found.Durable, file.DurableBehind(found.StopOffset));
            found.IsBlankBehind = file.IsBlankFrom(found.StopOffset);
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
