namespace OrleansPbft.Core;

/// <summary>Collects the net changes that one request makes to a <see cref="StateTable"/>.</summary>
internal sealed class ChangeRecorder
{
    private readonly SortedDictionary<Row, RowChange> _changes = new(Row.ByKey);

    /// <summary>The size of all rows that were written, also of those that were written again or taken back.</summary>
    public long BytesWritten { get; private set; }

    /// <summary>The rows that differ from what they were at first, in ascending order of their keys.</summary>
    public IEnumerable<RowChange> Changes =>
        _changes.Values.Where(static change => !change.After.IsSameAs(change.Before));

    /// <inheritdoc cref="TableBuffer.ChangedWeight"/>
    public long Weight =>
        Changes.Sum(static change => (long)change.Before.Size + change.After.Encoded.Length + StateRange.RowWeight);

    public void Add(Row? before, Row after)
    {
        var original = _changes.TryGetValue(after, out var earlier)
            ? earlier.Before
            : before ?? Row.Removal(after.KeySpan);
        _changes[original] = new(original, after);
        BytesWritten += after.Encoded.Length;
    }
}
