using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>The uncommitted changes of a <see cref="StateTable"/>, at most one for each key. Not thread-safe.</summary>
/// <remarks>
/// Most operations only read and write single keys, for which a hash table is enough. Scans and forks need a sorted and
/// immutable set, so the changes move there only when such a set is requested.
/// </remarks>
internal sealed class PendingChanges
{
    /// <summary>A larger hash table is not reused, because clearing it takes time in proportion to its capacity.</summary>
    private const int MaxReusedCapacity = 1024;

    private static readonly ImmutableSortedSet<Row> None = ImmutableSortedSet.Create<Row>(Row.ByKey);

    private ImmutableSortedSet<Row> _sorted = None;
    private HashSet<Row> _recent = new(Row.ByKey); // these replace the changes with the same keys in _sorted

    public bool IsEmpty => _recent.Count == 0 && _sorted.IsEmpty;

    public Row? Find(ReadOnlySpan<byte> key) =>
        (_recent.Count > 0 && _recent.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var change))
        || (!_sorted.IsEmpty && _sorted.TryGetValue(Row.Removal(key), out change))
            ? change
            : null;

    public void Set(Row change)
    {
        if (_recent.Add(change))
            return;
        _recent.Remove(change);
        _recent.Add(change);
    }

    /// <summary>Forgets the change that has the same key as a row.</summary>
    public void Remove(Row row)
    {
        _recent.Remove(row);
        _sorted = _sorted.Remove(row);
    }

    public void Clear() => Reset(None);

    public PendingChanges Fork() => new() { _sorted = ToImmutable() };

    /// <summary>Returns the changes in ascending order of their keys.</summary>
    public Row[] ToArray()
    {
        if (!_sorted.IsEmpty)
            return [.. ToImmutable()];
        Row[] changes = [.. _recent];
        Array.Sort(changes, Row.ByKey);
        return changes;
    }

    public ImmutableSortedSet<Row> ToImmutable()
    {
        if (_recent.Count == 0)
            return _sorted;
        var builder = _sorted.ToBuilder();
        foreach (var change in _recent)
        {
            builder.Remove(change);
            builder.Add(change);
        }

        Reset(builder.ToImmutable());
        return _sorted;
    }

    private void Reset(ImmutableSortedSet<Row> sorted)
    {
        _sorted = sorted;
        if (_recent.Capacity > MaxReusedCapacity)
            _recent = new(Row.ByKey);
        else
            _recent.Clear();
    }
}
