namespace OrleansPbft.Core;

/// <summary>
/// Remembers where groups of keys end in one table of a checkpoint, so that appending to a list, a queue or a log does
/// not ask the storage whether each new key exists. Not thread-safe.
/// </summary>
/// <remarks>
/// A group is the keys that are equal up to their last slash. This cache relies on no guarantee from a service: a scan
/// of the checkpoint proves where a group ends, and each row that enters a later checkpoint moves that end. So no
/// result depends on the cache.
/// </remarks>
internal sealed class KeyUpperBounds(byte table)
{
    /// <summary>A scan costs as much as several look-ups, so it pays only for a group that often misses.</summary>
    public const int MissesBeforeScan = 8;

    /// <summary>The most memory that the cache takes: two keys and their objects for each group.</summary>
    public const int MaxBytes = MaxGroups * 2 * (MaxKeyBytes + 64);

    private const int MaxGroups = 1024;
    private const int MaxKeyBytes = 128; // a longer key belongs to no group

    private readonly Dictionary<Row, Group> _byPrefix = new(Row.ByKey);

    /// <summary>Returns true if the checkpoint certainly has no row with this key.</summary>
    public bool IsBeyondEnd(ReadOnlySpan<byte> key) => Find(key)?.IsBefore(key) == true;

    /// <summary>Notes that a look-up has found no row, and now and then checks whether the group ends there.</summary>
    /// <inheritdoc cref="IRowReader.Get" path="/exception"/>
    public void OnMissing(ReadOnlySpan<byte> key, RowOverlay checkpoint)
    {
        if (key.Length > MaxKeyBytes)
            return;
        if (Find(key) is not { } group)
        {
            if (_byPrefix.Count == MaxGroups)
                MakeRoom();
            _byPrefix.Add(Row.Removal(PrefixOf(key)), group = new());
        }

        // The scans become ever rarer, because they are in vain if keys are inserted in random order.
        if (++group.Misses < MissesBeforeScan || !BitOperations.IsPow2(group.Misses))
            return;
        var rest = KeyRange.OfPrefix(PrefixOf(key)).AtLeast(key.ToArray());
        if (!checkpoint.ScanWithRemovals(table, rest, isDescending: false).Any())
            group.End = rest.From;
    }

    /// <summary>Must be called for each changed key when the table moves on to the next checkpoint.</summary>
    public void OnStored(ReadOnlySpan<byte> key)
    {
        if (Find(key) is { } group && group.IsBefore(key))
            group.End = key.ToArray();
    }

    private static ReadOnlySpan<byte> PrefixOf(ReadOnlySpan<byte> key) => key[..(key.LastIndexOf((byte)'/') + 1)];

    /// <summary>Keeps the proven ends, or many small groups, such as histories, would displace the few busy ones.</summary>
    private void MakeRoom()
    {
        foreach (var (prefix, group) in _byPrefix)
        {
            if (group.End is null)
                _byPrefix.Remove(prefix);
        }

        if (_byPrefix.Count > MaxGroups / 2)
            _byPrefix.Clear();
    }

    private Group? Find(ReadOnlySpan<byte> key) =>
        key.Length <= MaxKeyBytes
        && _byPrefix.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(PrefixOf(key), out var group)
            ? group
            : null;

    private sealed class Group
    {
        /// <summary>The checkpoint has no greater key in this group. Null until a scan has proven such a bound.</summary>
        public byte[]? End { get; set; }

        public long Misses { get; set; }

        public bool IsBefore(ReadOnlySpan<byte> key) => End is not null && key.SequenceCompareTo(End) > 0;
    }
}
