using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace OrleansPbft.Core;

/// <summary>
/// One table as the last batch has left it: a checkpoint's rows, the changes since, and a cache. Not thread-safe.
/// </summary>
/// <remarks>No result depends on what is cached, or on when a change is hashed.</remarks>
internal sealed class TableBuffer
{
    /// <summary>About how much memory a cached row takes beside its bytes.</summary>
    private const int SlotBytes = 128;

    private readonly byte _table;
    private readonly long _cacheBytes;
    private readonly Action? _onDamage;
    private readonly HashSet<Slot> _slots = new(SlotComparer.Instance);
    private readonly List<Slot> _changed = [];
    private readonly SortedSet<Slot> _sorted = new(SlotComparer.Instance); // the first of _changed; only scans need it
    private readonly Queue<Slot> _unhashed = [];
    private readonly Dictionary<int, Difference> _differences = []; // by the index of a range
    private StateSnapshot _checkpoint;
    private StateRange[] _ranges;
    private long _cachedBytes;

    /// <param name="cacheBytes">About how much memory unchanged rows may take.</param>
    /// <param name="onDamage">Is told before a read throws, because whoever reads may catch that.</param>
    public TableBuffer(StateSnapshot checkpoint, int table, long cacheBytes, Action? onDamage)
    {
        (_table, _cacheBytes, _onDamage) = ((byte)table, cacheBytes, onDamage);
        MoveTo(checkpoint);
    }

    public ImmutableArray<byte> Header { get; set; }

    public long Count { get; private set; }

    public long Size { get; private set; }

    /// <summary>The weight of the changes since the checkpoint, counted as <see cref="StateRange.Weight"/> is.</summary>
    public long ChangedWeight { get; private set; }

    public bool IsChanged => _changed.Count > 0 || !Header.SequenceEqual(_checkpoint.Header.Tables[_table].Header);

    /// <summary>A checksum of all changes since the checkpoint, in order. It shows accidents, and proves nothing.</summary>
    public ulong ChangesChecksum { get; private set; }

    /// <inheritdoc cref="IRowReader.Get"/>
    public Row? Get(ReadOnlySpan<byte> key) => SlotOf(key).Row.Result;

    /// <summary>Enumerates rows and recent removals in order. Nothing may be applied meanwhile.</summary>
    /// <inheritdoc cref="IRowReader.Get"/>
    public IEnumerable<Row> Scan(KeyRange keys, bool isDescending)
    {
        using var rows = Row.Merge(
                ChangesIn(keys, isDescending),
                _checkpoint.Rows.ScanWithRemovals(_table, keys, isDescending),
                isDescending
            )
            .GetEnumerator();
        while (MoveNext(rows))
            yield return rows.Current;
    }

    /// <summary>Sets or removes a row.</summary>
    /// <param name="isOfChangeSet">True to record it even if it changes nothing: several batches may add up to that.</param>
    /// <inheritdoc cref="IRowReader.Get"/>
    public void Apply(Row change, bool isOfChangeSet = false)
    {
        var slot = SlotOf(change.KeySpan);
        var before = slot.Row;
        if (!isOfChangeSet && change.IsSameAs(before))
            return;
        if (slot.Difference is { } difference)
        {
            ChangedWeight -= before.Encoded.Length + StateRange.RowWeight;
        }
        else
        {
            difference = CollectionsMarshal.GetValueRefOrAddDefault(_differences, RangeOf(change.KeySpan), out _) ??=
                new();
            (slot.Difference, slot.WasAbsent) = (difference, before.IsRemoval);
            difference.Slots.Add(slot);
            _changed.Add(slot);
            _cachedBytes -= MemoryOf(before);
        }

        if (!slot.IsUnhashed)
        {
            if (!before.IsRemoval)
                difference.Hash.Remove(_table, before.Encoded);
            slot.IsUnhashed = true;
            _unhashed.Enqueue(slot);
        }

        difference.Count += change.Count - before.Count;
        difference.Size += change.Size - before.Size;
        slot.Row = change;
        (Count, Size) = (Count + change.Count - before.Count, Size + change.Size - before.Size);
        ChangedWeight += change.Encoded.Length + StateRange.RowWeight;
        ChangesChecksum = (ChangesChecksum + Crc32C.Of(change.Encoded) + 1) * 0x9E3779B97F4A7C15;
    }

    /// <summary>Hashes the oldest changes, until at most so many wait. A key that changes meanwhile is hashed once.</summary>
    public void HashUntil(long unhashed)
    {
        while (_unhashed.Count > unhashed)
        {
            var slot = _unhashed.Dequeue();
            slot.IsUnhashed = false;
            if (!slot.Row.IsRemoval)
                slot.Difference!.Hash.Add(_table, slot.Row.Encoded);
        }
    }

    /// <summary>The changes since the checkpoint, in ascending order.</summary>
    public Row[] CollectChanges()
    {
        List<Row> rows = new(_changed.Count);
        foreach (var (_, difference) in _differences.OrderBy(static one => one.Key))
        {
            // One range at a time, because that fits into the processor's cache.
            var first = rows.Count;
            foreach (var slot in difference.Slots)
            {
                if (!(slot.WasAbsent && slot.Row.IsRemoval))
                    rows.Add(slot.Row);
            }

            CollectionsMarshal
                .AsSpan(rows)[first..]
                .Sort(static (left, right) => left.KeySpan.SequenceCompareTo(right.KeySpan));
        }

        return [.. rows];
    }

    /// <summary>The ranges that a checkpoint would have now.</summary>
    /// <inheritdoc cref="RangeBalancer.Balance"/>
    public IReadOnlyList<StateRange> ComputeRanges(RangeBalancer balancer)
    {
        HashUntil(0);
        if (_differences.Count == 0)
            return _ranges;
        var (ranges, growth) = (_ranges.ToArray(), 0L);
        foreach (var (i, difference) in _differences)
        {
            var (old, hash) = (_ranges[i], new LtHash(difference.Hash.Encoded));
            hash.Add(old.Hash!);
            ranges[i] = StateRange.Of(_table, old.Keys, old.Count + difference.Count, old.Size + difference.Size, hash);
            growth += Math.Max(0, ranges[i].Weight - old.Weight);
        }

        return balancer.Balance(ranges, growth);
    }

    /// <summary>Goes on from a checkpoint that has all its changes.</summary>
    [MemberNotNull(nameof(_checkpoint), nameof(_ranges))]
    public void MoveTo(StateSnapshot checkpoint)
    {
        Invariant.RequireEqual(_unhashed.Count, 0, "a checkpoint has hashed all changes");
        (_checkpoint, _ranges) = (checkpoint, [.. checkpoint.Ranges.Where(range => range.Table == _table)]);
        (_, Count, Size, Header) = checkpoint.Header.Tables[_table];
        foreach (var slot in _changed)
        {
            slot.Difference = null;
            _cachedBytes += MemoryOf(slot.Row);
        }

        _changed.Clear();
        _sorted.Clear();
        _differences.Clear();
        (ChangedWeight, ChangesChecksum) = (0, 0);
        LimitCache();
    }

    private static int MemoryOf(Row row) => row.Encoded.Length + SlotBytes;

    private Slot SlotOf(ReadOnlySpan<byte> key)
    {
        if (_slots.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var slot))
            return slot;
        try
        {
            slot = new(_checkpoint.Rows.Get(_table, key) ?? Row.Removal(key));
        }
        catch (DamagedStateException)
        {
            _onDamage?.Invoke();
            throw;
        }

        LimitCache();
        _slots.Add(slot);
        _cachedBytes += MemoryOf(slot.Row);
        return slot;
    }

    private bool MoveNext(IEnumerator<Row> rows)
    {
        try
        {
            return rows.MoveNext();
        }
        catch (DamagedStateException)
        {
            _onDamage?.Invoke();
            throw;
        }
    }

    /// <summary>Empties a full cache. The storage has a better one: this only saves calls to it.</summary>
    private void LimitCache()
    {
        if (_cachedBytes <= _cacheBytes + (_changed.Count * (long)SlotBytes)) // so that the time for it is earned
            return;
        _slots.Clear();
        _slots.UnionWith(_changed);
        _cachedBytes = 0;
    }

    private IEnumerable<Row> ChangesIn(KeyRange keys, bool isDescending)
    {
        while (_sorted.Count < _changed.Count)
            _sorted.Add(_changed[_sorted.Count]);
        var (first, last) = (
            new Slot(Row.Removal(keys.From)),
            keys.To is null ? _sorted.Max : new(Row.Removal(keys.To))
        );
        if (last is null || SlotComparer.Instance.Compare(first, last) > 0)
            return [];
        var view = _sorted.GetViewBetween(first, last);
        return (isDescending ? view.Reverse() : view)
            .Select(static slot => slot.Row)
            .Where(row => keys.IsBelowEnd(row.KeySpan));
    }

    private int RangeOf(ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, _ranges.Length - 1);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = _ranges[middle].Keys.IsBelowEnd(key) ? (low, middle) : (middle + 1, high);
        }

        return low;
    }

    /// <summary>What the changes add to a range.</summary>
    private sealed class Difference
    {
        public List<Slot> Slots { get; } = [];

        public long Count { get; set; }

        public long Size { get; set; }

        /// <summary>It has all removals, but not yet the rows that are <see cref="Slot.IsUnhashed"/>.</summary>
        public LtHash Hash { get; } = new();
    }

    /// <summary>What is at one key: a row, or a removal if there is none.</summary>
    private sealed class Slot(Row row)
    {
        public Row Row { get; set; } = row;

        /// <summary>That of its range if it has changed since the checkpoint, and else null.</summary>
        public Difference? Difference { get; set; }

        public bool IsUnhashed { get; set; }

        /// <summary>True if the checkpoint has no row here. Only for a changed one.</summary>
        public bool WasAbsent { get; set; }
    }

    private sealed class SlotComparer
        : IComparer<Slot>,
            IEqualityComparer<Slot>,
            IAlternateEqualityComparer<ReadOnlySpan<byte>, Slot>
    {
        public static SlotComparer Instance { get; } = new();

        public int Compare(Slot? left, Slot? right) => left!.Row.KeySpan.SequenceCompareTo(right!.Row.KeySpan);

        public bool Equals(Slot? left, Slot? right) => Equals(left!.Row.KeySpan, right!);

        public bool Equals(ReadOnlySpan<byte> key, Slot slot) => key.SequenceEqual(slot.Row.KeySpan);

        public int GetHashCode(Slot slot) => GetHashCode(slot.Row.KeySpan);

        // Clients choose the keys, and only the hash of strings is made to withstand that.
        public int GetHashCode(ReadOnlySpan<byte> key) =>
            string.GetHashCode(MemoryMarshal.Cast<byte, char>(key)) + (key.Length % 2 == 0 ? 0 : key[^1] + 1);

        public Slot Create(ReadOnlySpan<byte> key) => new(Row.Removal(key));
    }
}
