namespace OrleansPbft.Core;

/// <summary>
/// Lets one scan skip the known <see cref="EmptyRanges"/>, and reports the new empty ranges that the scan discovers.
/// </summary>
/// <param name="onFound">Receives each empty range that is worth remembering.</param>
internal sealed class ScanCursor(EmptyRanges known, KeyRange keys, bool isDescending, Action<EmptyRange> onFound)
{
    private Row? _lastRow;
    private long _tombstones; // since the last row
    private bool _hasJumped; // since the last row

    /// <summary>
    /// Enumerates the key ranges between the known empty ranges. The caller reads each to its end before it takes the
    /// next.
    /// </summary>
    public IEnumerable<KeyRange> Parts()
    {
        var rest = keys;
        while (!rest.IsEmpty && known.FindFirst(rest, isDescending) is var (from, to))
        {
            var lower = rest.Below(from);
            var upper = to is null ? KeyRange.None : rest.AtLeast(to);
            (var part, rest) = isDescending ? (upper, lower) : (lower, upper);
            if (!part.IsEmpty)
                yield return part;
            _hasJumped = true;
        }

        if (!rest.IsEmpty)
            yield return rest;
        ReportRange(keys, null);
    }

    /// <summary>Runs the whole scan over a source that yields its tombstones as removals.</summary>
    public IEnumerable<Row> SkipRemovals(Func<KeyRange, IEnumerable<Row>> scan)
    {
        foreach (var row in Parts().SelectMany(scan))
        {
            if (row.IsRemoval)
            {
                OnTombstones(1);
                continue;
            }

            OnRow(row);
            yield return row;
        }
    }

    public void OnTombstones(long count) => _tombstones += count;

    public void OnRow(Row row)
    {
        ReportRange(keys, row);
        _lastRow = row;
        _tombstones = 0;
        _hasJumped = false;
    }

    /// <summary>
    /// Reports the tombstones at the end of a part without waiting for the next row, because the caller may stop the
    /// scan before that row.
    /// </summary>
    public void OnEndOf(KeyRange part)
    {
        ReportRange(part, null);
        if (_hasJumped || _tombstones >= EmptyRanges.MinTombstones)
            (_tombstones, _hasJumped) = (0, true);
    }

    /// <summary>Reports the keys from the last row up to the next, or else up to the end of <paramref name="part"/>.</summary>
    private void ReportRange(KeyRange part, Row? next)
    {
        if (!_hasJumped && _tombstones < EmptyRanges.MinTombstones)
            return;
        var scanned = isDescending ? keys with { From = part.From } : keys with { To = part.To };
        var (lower, upper) = isDescending ? (next, _lastRow) : (_lastRow, next);
        var from = lower is { } below ? KeyRange.After(below.KeySpan) : scanned.From;
        onFound(new(new(from, upper?.Key.ToArray() ?? scanned.To), _tombstones));
    }
}
