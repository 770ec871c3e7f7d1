namespace OrleansPbft.Core;

/// <summary>A key's row at the last checkpoint, and its row now. A <see cref="Row.Removal"/> stands for an absent row.</summary>
internal readonly record struct RowChange(Row Before, Row After);

/// <summary>
/// Computes a checkpoint from the previous one and the changes since: its ranges, hashes and digest. A range that grows
/// too large is split, which requires reading its rows.
/// </summary>
/// <remarks>
/// Building takes microseconds for each changed row. The builder is immutable, so it can run in the background, as a
/// <see cref="Job"/>.
/// </remarks>
/// <param name="header">The new checkpoint's timestamp, and a summary of each of its tables.</param>
/// <param name="tables">The changes of each table, in any order, each key once.</param>
/// <param name="rangeBytes">The <see cref="ProtocolOptions.RangeBytes"/>.</param>
internal sealed class CheckpointBuilder(
    StateSnapshot previous,
    SequenceNumber sequence,
    StateHeader header,
    ImmutableArray<RowChange[]> tables,
    Digest configuration,
    int rangeBytes
)
{
    public StateSnapshot Previous => previous;

    /// <summary>Returns the checkpoint; null if a range that must be split cannot be read.</summary>
    /// <inheritdoc cref="Build" path="/param"/>
    public StateSnapshot? TryBuild(IRowReader previousRows)
    {
        try
        {
            return Build(previousRows);
        }
        catch (DamagedStateException)
        {
            return null;
        }
    }

    /// <summary>Returns the checkpoint. It stays in memory until it is saved.</summary>
    /// <param name="previousRows">Reads the rows of <see cref="Previous"/>.</param>
    /// <exception cref="DamagedStateException">A range that must be split cannot be read.</exception>
    public StateSnapshot Build(IRowReader previousRows)
    {
        List<WriteBatch> batches = [];
        var ranges = ImmutableArray.CreateBuilder<StateRange>();
        foreach (var table in previous.Ranges.GroupBy(static range => range.Table))
        {
            StateRange[] own = [.. table];
            var changed = tables[table.Key];
            if (changed is [])
            {
                ranges.AddRange(own);
                continue;
            }

            if (header.Tables[table.Key].Name == DerivedListings.Table)
                changed = [.. changed, .. DerivedListings.Sum(DerivedListings.Of(changed))];
            batches.Add(new(table.Key, Apply(changed, own)));
            var growth = own.Zip(table, static (after, before) => Math.Max(0, after.Weight - before.Weight)).Sum();
            ranges.AddRange(
                new RangeBalancer(rangeBytes, new RowOverlay([batches[^1]], previousRows)).Balance(own, growth)
            );
        }

        var changes = new ChangeSet([.. batches]);
        var complete = header with
        {
            Previous = previous.Id,
            Changes = changes.Describe(),
            Index = ContentDescriptor.Of(StateRange.EncodeIndex(ranges)),
        };
        var id = new CheckpointId(sequence, complete.ComputeDigest(configuration, sequence));
        return new(id, complete, ranges.DrainToImmutable(), new(changes.Tables, previous.Rows), previous.Storage)
        {
            Unsaved = (previous, changes),
        };
    }

    /// <summary>Updates the ranges of a table in place, and returns its changed rows in ascending order.</summary>
    private static Row[] Apply(RowChange[] changes, StateRange[] ranges)
    {
        var byRange = new List<RowChange>?[ranges.Length];
        foreach (var change in changes)
            (byRange[IndexOf(change.After.KeySpan, ranges)] ??= []).Add(change);

        // Hash and sort one range at a time, because the data of one range fits into the processor's cache.
        var rows = new Row[changes.Length];
        var (filled, arena) = (0, new RowArena());
        for (var i = 0; i < ranges.Length; i++)
        {
            if (byRange[i] is not { } own)
                continue;
            foreach (var change in own)
                rows[filled++] = change.After;
            var sorted = rows.AsSpan(filled - own.Count, own.Count);
            Sort(sorted, new ulong[own.Count], from: 0); // first, because its short loops overlap the misses of the cache
            ranges[i] = Apply(own, ranges[i]);
            foreach (ref var row in sorted)
                row = arena.Pack(row); // so that each later pass reads its memory in order
        }

        return rows;
    }

    private static StateRange Apply(List<RowChange> changes, StateRange range)
    {
        var hash = new LtHash(range.Hash!.Encoded);
        var (count, size) = (range.Count, range.Size);
        foreach (var (before, after) in changes)
        {
            if (!before.IsRemoval)
                hash.Remove(range.Table, before.Encoded);
            if (!after.IsRemoval)
                hash.Add(range.Table, after.Encoded);
            count += after.Count - before.Count;
            size += after.Size - before.Size;
        }

        return StateRange.Of(range.Table, range.Keys, count, size, hash);
    }

    /// <summary>Sorts by eight bytes of the keys at a time, because keys have long common prefixes.</summary>
    private static void Sort(Span<Row> rows, Span<ulong> words, int from)
    {
        if (rows.Length < 16 || from > 64)
        {
            rows.Sort(Row.ByKey);
            return;
        }

        Span<byte> padded = stackalloc byte[sizeof(ulong)];
        for (var i = 0; i < rows.Length; i++)
        {
            var rest = rows[i].KeySpan[Math.Min(from, rows[i].KeySpan.Length)..];
            padded.Clear();
            rest[..Math.Min(rest.Length, padded.Length)].CopyTo(padded);
            words[i] = BinaryPrimitives.ReadUInt64BigEndian(padded);
        }

        if (words.ContainsAnyExcept(words[0]))
            words.Sort(rows);
        for (int start = 0, count; start < rows.Length; start += count)
        {
            count = words[start..].IndexOfAnyExcept(words[start]) is > 0 and var equal ? equal : rows.Length - start;
            if (count > 1)
                Sort(rows.Slice(start, count), words.Slice(start, count), from + sizeof(ulong));
        }
    }

    private static int IndexOf(ReadOnlySpan<byte> key, StateRange[] ranges)
    {
        var (low, high) = (0, ranges.Length - 1);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = ranges[middle].Keys.IsBelowEnd(key) ? (low, middle) : (middle + 1, high);
        }

        return low;
    }
}
