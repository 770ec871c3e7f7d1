namespace OrleansPbft.Core;

/// <summary>The last few rows that a <see cref="StateTable"/> has looked up. A removal stands for an absent row.</summary>
/// <remarks>
/// A call reads a row, makes its nested calls, and then looks the row up again to write it. Comparing a few keys is
/// much cheaper than hashing the key for each layer below.
/// </remarks>
internal struct RecentRows
{
    private const int Capacity = 8;

    private InlineArray8<Row?> _rows;
    private int _newest;

    public readonly Row? Find(ReadOnlySpan<byte> key) => IndexOf(key) is >= 0 and var index ? _rows[index] : null;

    /// <summary>Adds a row whose key is not here, in place of the oldest.</summary>
    public void Add(Row row) => _rows[_newest = (_newest + 1) % Capacity] = row;

    /// <summary>Follows a write, if its key is here.</summary>
    public void Update(Row row)
    {
        if (IndexOf(row.KeySpan) is >= 0 and var index)
            _rows[index] = row;
    }

    private readonly int IndexOf(ReadOnlySpan<byte> key)
    {
        for (var index = 0; index < Capacity; index++)
        {
            if (_rows[index] is { } row && key.SequenceEqual(row.KeySpan))
                return index;
        }

        return -1;
    }
}
