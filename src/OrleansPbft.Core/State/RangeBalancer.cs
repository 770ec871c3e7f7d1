namespace OrleansPbft.Core;

/// <summary>
/// Splits and merges a table's key ranges at a checkpoint. A range is the unit in which rows (key-value entries) are
/// hashed and transferred, so its weight (bytes plus a fixed cost for each row) must stay bounded. The result is
/// deterministic, so every replica gets the same ranges.
/// </summary>
/// <remarks>
/// No range with several rows stays above twice the limit, whatever keys clients choose. Splitting must read and hash a
/// range, and evenly filled ranges all reach the limit together. To spread that cost, a checkpoint splits ranges below
/// twice the limit only in proportion to the inserted data.
/// </remarks>
/// <param name="limit">The usual limit of a range's <see cref="StateRange.Weight"/>.</param>
/// <param name="rows">Reads the table as it is at this checkpoint.</param>
internal sealed class RangeBalancer(long limit, IRowReader rows)
{
    /// <summary>Returns the table's ranges after splitting large ranges and merging small neighbours.</summary>
    /// <param name="growth">The weight that the ranges have gained since the last checkpoint.</param>
    /// <exception cref="DamagedStateException">A range that must be split cannot be read.</exception>
    public List<StateRange> Balance(IReadOnlyList<StateRange> ranges, long growth)
    {
        HashSet<StateRange> splitting = new(ReferenceEqualityComparer.Instance);
        foreach (
            var range in ranges
                .Where(candidate => candidate.Weight > limit && candidate.Count > 1)
                .OrderByDescending(static candidate => candidate.Weight)
        )
        {
            if (growth <= 0 && range.Weight <= 2 * limit)
                break;
            growth -= range.Weight / 2;
            splitting.Add(range);
        }

        List<StateRange> result = [];
        foreach (
            var range in ranges.SelectMany(candidate => splitting.Contains(candidate) ? Split(candidate) : [candidate])
        )
        {
            if (
                result is [.., var last]
                && (last.Count == 0 || range.Count == 0 || last.Weight + range.Weight <= limit / 4)
            )
                result[^1] = Merge(last, range);
            else
                result.Add(range);
        }

        return result;
    }

    private static StateRange Merge(StateRange left, StateRange right)
    {
        var hash = new LtHash(left.Hash!.Encoded);
        hash.Add(right.Hash!);
        return StateRange.Of(
            left.Table,
            left.Keys with
            {
                To = right.Keys.To,
            },
            left.Count + right.Count,
            left.Size + right.Size,
            hash
        );
    }

    /// <summary>
    /// Returns the shortest key that is above the key of <paramref name="last"/> and not above the key of
    /// <paramref name="next"/>.
    /// </summary>
    private static byte[] Between(Row last, Row next) =>
        next.KeySpan[..(last.KeySpan.CommonPrefixLength(next.KeySpan) + 1)].ToArray();

    /// <summary>
    /// Cuts a range into parts of about equal weight. A range's hash is the sum of its rows' hashes
    /// (<see cref="LtHash"/>). So the first part needs no hashing: its hash is the range's hash minus the hashes of the
    /// other parts.
    /// </summary>
    private List<StateRange> Split(StateRange range)
    {
        var all = range.TryRead(rows) ?? throw new DamagedStateException($"It is in the {range}.");
        var share = range.Weight / ((range.Weight / limit) + 1);
        var rest = new LtHash(range.Hash!.Encoded);
        List<StateRange> parts = [];
        for (var (end, to) = (all.Count, range.Keys.To); end > 0; to = parts[^1].Keys.From)
        {
            var (start, size) = (end, 0L);
            do size += all[--start].Size;
            while (start > 0 && size + all[start - 1].Size / 2 + ((end - start) * (long)StateRange.RowWeight) <= share);

            var hash = start == 0 ? rest : new();
            for (var i = start; start > 0 && i < end; i++)
                hash.Add(range.Table, all[i].Encoded);
            if (start > 0)
                rest.Remove(hash);
            var from = start == 0 ? range.Keys.From : Between(all[start - 1], all[start]);
            parts.Add(StateRange.Of(range.Table, new(from, to), end - start, size, hash));
            end = start;
        }

        parts.Reverse();
        return parts;
    }
}
