namespace OrleansPbft.Core;

/// <summary>
/// Reads the rows that one table had at the last checkpoint, and keeps the recently used rows in memory (ADR 0067).
/// Thread-safe.
/// </summary>
/// <remarks>
/// <para>All that is cached is true of the current checkpoint, so the cache changes no result. The storage is read
/// outside the lock, and a row is cached only if the checkpoint is still the same afterwards.</para>
/// <para>The rows are in two generations. A row that is used moves to the recent generation, and rows are evicted from
/// the older generation. When that is empty, the two change places. The order of eviction does not depend on hash
/// codes, so a simulation reads the same rows in every run.</para>
/// </remarks>
/// <param name="maxBytes">About how much memory the cache may take.</param>
internal sealed class RowCache(StateSnapshot checkpoint, byte table, long maxBytes)
{
    /// <summary>About how much memory a cached row takes beside its bytes.</summary>
    public const int RowOverheadBytes = 96;

    private readonly object _gate = new(); // guards all further fields
    private StateSnapshot _checkpoint = checkpoint;
    private HashSet<Row> _recent = new(Row.ByKey); // a removal stands for an absent row
    private HashSet<Row> _older = new(Row.ByKey);
    private HashSet<Row>.Enumerator _victims; // enumerates _older; removals keep an enumerator valid
    private long _bytes;
    private long _misses;

    public byte Table => table;

    public long MaxBytes => maxBytes;

    /// <summary>How many keys were looked up in the checkpoint's rows. Replicas differ in this number.</summary>
    public long Misses
    {
        get
        {
            lock (_gate)
                return _misses;
        }
    }

    public static int MemoryOf(Row row) => row.Encoded.Length + RowOverheadBytes;

    /// <summary>
    /// Returns a cached row, which is a removal if the key has no row; null if the key is not cached.
    /// </summary>
    public Row? Find(ReadOnlySpan<byte> key)
    {
        lock (_gate)
        {
            if (_recent.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var row))
                return row;
            if (_older.Count == 0 || !_older.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out row))
                return null;
            _older.Remove(row);
            _recent.Add(row);
            return row;
        }
    }

    /// <summary>Reads a key's row in a checkpoint, and caches the row unless that checkpoint is superseded.</summary>
    /// <param name="rows">Reads the rows of <paramref name="source"/>.</param>
    /// <returns>The row, or a removal if the key has no row.</returns>
    /// <inheritdoc cref="IRowReader.Get"/>
    public Row Load(ReadOnlySpan<byte> key, StateSnapshot source, IRowReader rows) =>
        Keep(rows.Get(table, key) ?? Row.Removal(key), source);

    /// <summary>Like <see cref="Load"/>, for several keys at once. Returns the memory that their rows take.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public long LoadAll(byte[][] keys, StateSnapshot source, IRowReader rows)
    {
        var bytes = 0L;
        foreach (var (key, row) in keys.Zip(rows.MultiGet(table, keys)))
            bytes += MemoryOf(Keep(row ?? Row.Removal(key), source));
        return bytes;
    }

    /// <summary>Follows the table to its next checkpoint.</summary>
    /// <param name="changes">All rows in which the two checkpoints differ.</param>
    public void MoveTo(StateSnapshot next, IEnumerable<RowChange> changes)
    {
        lock (_gate)
        {
            _checkpoint = next;
            foreach (var (before, after) in changes)
            {
                // A new row stays out. Otherwise growing logs and call ids, which are hardly ever read again, would displace
                // the rows that are in use.
                Remove(after);
                if (!before.IsRemoval && !after.IsRemoval)
                    Add(after);
            }
        }
    }

    private Row Keep(Row row, StateSnapshot source)
    {
        lock (_gate)
        {
            _misses++;

            // Another thread may have loaded the same row meanwhile.
            if (source == _checkpoint && !_recent.Contains(row) && !_older.Contains(row))
                Add(row);
        }

        return row;
    }

    /// <summary>Adds a row whose key is not cached. The row stays even if it alone exceeds the limit.</summary>
    private void Add(Row row)
    {
        _bytes += MemoryOf(row);
        while (_bytes > maxBytes && _recent.Count + _older.Count > 0)
        {
            if (_older.Count == 0)
            {
                _older.Clear(); // resets the set's free list, so that rows are enumerated in the order of their arrival
                (_recent, _older) = (_older, _recent);
                _victims = _older.GetEnumerator();
            }

            var isEvicted = _victims.MoveNext() && _older.Remove(_victims.Current);
            Invariant.Require(isEvicted, "the older generation only loses rows");
            _bytes -= MemoryOf(_victims.Current);
        }

        _recent.Add(row);
    }

    private void Remove(Row key)
    {
        if (_recent.TryGetValue(key, out var row))
            _recent.Remove(row);
        else if (_older.TryGetValue(key, out row))
            _older.Remove(row);
        else
            return;
        _bytes -= MemoryOf(row);
    }
}
