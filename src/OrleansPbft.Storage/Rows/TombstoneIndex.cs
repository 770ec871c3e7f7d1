using System.Collections.Immutable;

namespace OrleansPbft.Storage;

/// <summary>
/// Remembers the key ranges that contain only tombstones, so that scans can skip those ranges. An instance describes
/// the database between two writes. Thread-safe.
/// </summary>
internal sealed class TombstoneIndex
{
    /// <summary>A probe seeks twice in each file, which takes longer than stepping over this many tombstones.</summary>
    private const int RemovalsPerProbe = 256;

    private ImmutableDictionary<byte, EmptyRanges> _spaces = [];
    private long _evicted;

    /// <summary>The number of tombstones in the ranges that were evicted because the index was full.</summary>
    public long Evicted => Volatile.Read(ref _evicted);

    public EmptyRanges this[byte space] => _spaces.GetValueOrDefault(space, EmptyRanges.None);

    public void Add(byte space, EmptyRange range) => Update(space, ranges => ranges.Add(range));

    /// <summary>Returns the index for the database after a write.</summary>
    /// <param name="toProbe">
    /// Receives the keys near which there may be long runs of tombstones that the new index does not list.
    /// </param>
    public TombstoneIndex After(IReadOnlyList<WriteBatch> batches, List<(byte Space, byte[] Key)> toProbe)
    {
        var next = new TombstoneIndex { _spaces = _spaces };
        foreach (var (space, rows, _) in batches)
        {
            var ranges = next[space];
            foreach (var row in rows)
            {
                // The sample is random, so that no pattern of deletions can hide a long run of tombstones.
                if (!row.IsRemoval)
                    ranges = ranges.SplitAt(row.KeySpan);
                else if (Random.Shared.Next(RemovalsPerProbe) == 0)
                    toProbe.Add((space, row.Key.ToArray()));
            }

            if (ranges == next[space])
                continue;
            ranges = ranges.RemoveShort(out var removed);
            toProbe.AddRange(removed.Select(range => (space, range.Keys.From)));
            next.Update(space, _ => ranges);
        }

        return next;
    }

    private void Update(byte space, Func<EmptyRanges, EmptyRanges> change)
    {
        var evicted = 0L;
        ImmutableInterlocked.Update(ref _spaces, spaces =>
            spaces.SetItem(space, change(spaces.GetValueOrDefault(space, EmptyRanges.None)).Evict(out evicted))
        );
        Interlocked.Add(ref _evicted, evicted);
    }
}
