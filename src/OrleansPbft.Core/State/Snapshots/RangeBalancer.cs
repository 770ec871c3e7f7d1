namespace OrleansPbft.Core;

/// <summary>
/// Splits and merges a table's ranges at a checkpoint. Rows are hashed and transferred by range, so a range's weight
/// must stay bounded. The result is deterministic, so every replica gets the same ranges.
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
            growth -= ExcessOf(range);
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

    /// <summary>The weight that a split cuts off.</summary>
    private long ExcessOf(StateRange range) => range.Weight - (3 * limit / 4);

    /// <summary>Cuts parts of about equal weight off the end of a range, until three quarters of the limit remain.</summary>
    /// <remarks>
    /// A range's hash is the sum of its rows' hashes (<see cref="LtHash"/>). So the first part is not even read: its hash
    /// is the range's hash minus the hashes of the other parts. Lists and logs grow at their ends, so most of their rows
    /// are never hashed again. The range is not verified, so a silently wrong row can make this replica's checkpoint
    /// differ. The replica then reports a divergence, and fetches the certified ranges.
    /// </remarks>
    private StateRange[] Split(StateRange range)
    {
        var excess = ExcessOf(range);
        var share = excess / ((excess / limit) + 1);
        using var scan = rows.Scan(range.Table, range.Keys, isDescending: true).GetEnumerator();
        var previous = ReadRow();
        var rest = range;
        Stack<StateRange> parts = [];
        while (rest.Weight > limit && rest.Count > 1)
        {
            var hash = new LtHash();
            var (count, size) = (0L, 0L);
            Row first;
            do
            {
                first = previous;
                hash.Add(range.Table, first.Encoded);
                count++;
                size += first.Size;
                previous = ReadRow();
            } while (count + 1 < rest.Count && StateRange.WeightOf(count, size) + (previous.Size / 2) <= share);

            var border = Between(previous, first);
            parts.Push(StateRange.Of(range.Table, new(border, rest.Keys.To), count, size, hash));
            var remaining = new LtHash(rest.Hash!.Encoded);
            remaining.Remove(hash);
            rest = StateRange.Of(
                range.Table,
                new(range.Keys.From, border),
                rest.Count - count,
                rest.Size - size,
                remaining
            );
        }

        parts.Push(rest);
        return [.. parts];

        Row ReadRow() => scan.MoveNext() ? scan.Current : throw new DamagedStateException($"It is in the {range}.");
    }
}
