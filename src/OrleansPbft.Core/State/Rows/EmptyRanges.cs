namespace OrleansPbft.Core;

/// <summary>A key range without live rows, but with tombstones that a scan would have to step over.</summary>
/// <param name="Tombstones">The approximate number of deleted rows.</param>
internal sealed record EmptyRange(KeyRange Keys, long Tombstones);

/// <summary>The ranges of a table that scans jump over, because all their rows were deleted. Immutable.</summary>
/// <remarks>
/// A deleted row stays as a <em>tombstone</em>: in memory until its checkpoint is stored, and then on disk until it is
/// compacted. Stepping over tombstones cannot count towards a request's work limit, because that count must be equal at
/// all replicas, and the number of tombstones is not. So each long run of them is crossed once, and then remembered
/// here. This is a cache, and changes no result.
/// </remarks>
internal sealed class EmptyRanges
{
    /// <summary>Stepping over fewer tombstones than this is about as cheap as a seek.</summary>
    public const int MinTombstones = 32;

    /// <summary>The memory above which <see cref="Evict"/> removes ranges: about 20,000 with short keys.</summary>
    public const int MaxBytes = 4 << 20;

    private const int EntryBytes = 160;

    private static readonly Comparer<EmptyRange> ByFirstKey = Comparer<EmptyRange>.Create(
        static (left, right) => left.Keys.From.SequenceCompareTo(right.Keys.From)
    );

    private readonly ImmutableSortedSet<EmptyRange> _ranges; // no range touches another
    private readonly long _bytes;

    private EmptyRanges(ImmutableSortedSet<EmptyRange> ranges, long bytes) => (_ranges, _bytes) = (ranges, bytes);

    public static EmptyRanges None { get; } = new(ImmutableSortedSet.Create<EmptyRange>(ByFirstKey), 0);

    public bool IsFull => _bytes > MaxBytes;

    public bool Contains(ReadOnlySpan<byte> key) =>
        LastUpTo(key) is >= 0 and var index && _ranges[index].Keys.IsBelowEnd(key);

    /// <summary>Finds the first empty range that a scan of <paramref name="keys"/> would enter.</summary>
    public KeyRange? FindFirst(KeyRange keys, bool isDescending)
    {
        var index =
            !isDescending ? LastUpTo(keys.From)
            : keys.To is null ? _ranges.Count - 1
            : LastUpTo(keys.To);
        return IfOverlapping(index) ?? IfOverlapping(isDescending ? index - 1 : index + 1);

        KeyRange? IfOverlapping(int at) =>
            at >= 0
            && at < _ranges.Count
            && _ranges[at].Keys is var empty
            && empty.IsBelowEnd(keys.From)
            && keys.IsBelowEnd(empty.From)
                ? empty
                : null;
    }

    /// <summary>Adds a range, and joins it with the ranges that it touches.</summary>
    public EmptyRanges Add(EmptyRange range)
    {
        var (keys, tombstones) = range;
        var index = LastUpTo(keys.From);
        if (index < 0 || !Reaches(_ranges[index].Keys, keys.From))
            index++;
        else if (Reaches(_ranges[index].Keys, keys.To))
            return this;
        else
            keys = keys with { From = _ranges[index].Keys.From };

        var result = this;
        for (; index < _ranges.Count && _ranges[index] is var touched && Reaches(keys, touched.Keys.From); index++)
        {
            keys = Reaches(keys, touched.Keys.To) ? keys : keys with { To = touched.Keys.To };
            tombstones += touched.Tombstones;
            result = result.Without(touched);
        }

        return result.With(new(keys, tombstones));
    }

    /// <summary>Splits the range in which a row is inserted. Each part is assumed to have half of the tombstones.</summary>
    public EmptyRanges SplitAt(ReadOnlySpan<byte> key)
    {
        if (LastUpTo(key) is not (>= 0 and var index) || _ranges[index] is var range && !range.Keys.IsBelowEnd(key))
            return this;
        return Without(range)
            .With(new(range.Keys.Below(key.ToArray()), range.Tombstones / 2))
            .With(new(range.Keys.AtLeast(KeyRange.After(key)), range.Tombstones / 2));
    }

    /// <summary>Cuts some keys out of all ranges.</summary>
    public EmptyRanges Except(KeyRange keys)
    {
        var result = this;
        while (result.FindFirst(keys, isDescending: false) is { } overlapping)
        {
            var range = result._ranges[result.LastUpTo(overlapping.From)];
            result = result.Without(range).With(range with { Keys = overlapping.Below(keys.From) });
            if (keys.To is not null)
                result = result.With(range with { Keys = overlapping.AtLeast(keys.To) });
        }

        return result;
    }

    /// <summary>Removes the ranges that were split so often that jumping over them probably saves nothing.</summary>
    public EmptyRanges RemoveShort(out EmptyRange[] removed)
    {
        removed = [.. _ranges.Where(static range => range.Tombstones < MinTombstones)];
        return removed.Aggregate(this, static (rest, range) => rest.Without(range));
    }

    /// <summary>If the cache is full, frees half of it, beginning with the ranges that save the least.</summary>
    /// <remarks>
    /// The tombstone counts of the kept ranges are halved. So a range whose tombstones were compacted long ago is
    /// eventually evicted too.
    /// </remarks>
    /// <param name="tombstones">How many tombstones the evicted ranges had.</param>
    public EmptyRanges Evict(out long tombstones)
    {
        tombstones = 0;
        if (!IsFull)
            return this;
        var kept = None;
        foreach (var range in _ranges.OrderByDescending(static range => range.Tombstones))
        {
            if (kept._bytes < MaxBytes / 2)
                kept = kept.With(range with { Tombstones = Math.Max(MinTombstones, range.Tombstones / 2) });
            else
                tombstones += range.Tombstones;
        }

        return kept;
    }

    /// <summary>
    /// Returns true if the end of <paramref name="keys"/> is at or above <paramref name="key"/>. A null key stands for
    /// the end of all keys.
    /// </summary>
    private static bool Reaches(KeyRange keys, byte[]? key) =>
        keys.To is null || (key is not null && key.SequenceCompareTo(keys.To) <= 0);

    private static int BytesOf(EmptyRange range) => EntryBytes + range.Keys.From.Length + (range.Keys.To?.Length ?? 0);

    private EmptyRanges With(EmptyRange range) =>
        range.Keys.IsEmpty ? this : new(_ranges.Add(range), _bytes + BytesOf(range));

    private EmptyRanges Without(EmptyRange range) => new(_ranges.Remove(range), _bytes - BytesOf(range));

    /// <summary>Finds the last range that begins at or before a key; -1 if there is none.</summary>
    private int LastUpTo(ReadOnlySpan<byte> key)
    {
        if (_ranges.IsEmpty)
            return -1;
        var index = _ranges.IndexOf(new(new(key.ToArray(), null), 0));
        return index >= 0 ? index : ~index - 1;
    }
}
