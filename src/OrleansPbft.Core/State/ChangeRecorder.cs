using System.Runtime.InteropServices;

namespace OrleansPbft.Core;

/// <summary>Collects the net changes that one request makes to a <see cref="StateTable"/>.</summary>
internal sealed class ChangeRecorder
{
    private readonly Dictionary<Row, RowChange> _changes = new(Row.ByKey);

    /// <summary>The size of all rows that were written, also of those that were written again or taken back.</summary>
    public long BytesWritten { get; private set; }

    /// <inheritdoc cref="TableBuffer.ChangedWeight"/>
    public long Weight =>
        Changes.Sum(static change => (long)change.Before.Size + change.After.Encoded.Length + StateRange.RowWeight);

    private IEnumerable<RowChange> Changes =>
        _changes.Values.Where(static change => !change.After.IsSameAs(change.Before));

    /// <summary>Returns the rows that differ from what they were at first, in ascending order of their keys.</summary>
    public RowChange[] CollectChanges()
    {
        RowChange[] changes = [.. Changes];
        Array.Sort(changes, static (left, right) => Row.ByKey.Compare(left.After, right.After));
        return changes;
    }

    public void Add(Row? before, Row after)
    {
        var previous = before ?? Row.Removal(after.KeySpan);
        ref var change = ref CollectionsMarshal.GetValueRefOrAddDefault(_changes, previous, out var isChanged);
        change = new(isChanged ? change.Before : previous, after);
        BytesWritten += after.Encoded.Length;
    }
}
