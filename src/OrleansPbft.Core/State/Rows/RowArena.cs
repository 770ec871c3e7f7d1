namespace OrleansPbft.Core;

/// <summary>Copies small rows into shared pages, which are freed together. Not thread-safe.</summary>
/// <remarks>
/// A checkpoint interval changes over 100,000 rows, which live for seconds. As separate objects, the garbage collector
/// would move each twice, and every pass over them would miss the processor's cache. A copy keeps its whole page alive,
/// so whoever keeps a row for longer than a checkpoint calls <see cref="Row.Detach"/>. The copies make a call allocate
/// up to a fifth more, but they die young.
/// </remarks>
/// <param name="maxBytes">Once the pages have this size, rows are returned as they are.</param>
internal sealed class RowArena(long maxBytes = long.MaxValue)
{
    public const int MaxRowBytes = 512;

    /// <summary>Such a page is on the large object heap, where the garbage collector does not move it.</summary>
    private const int MaxPageBytes = 128 << 10;

    private byte[] _page = [];
    private int _filled;
    private long _bytes;

    /// <summary>Returns an equal row.</summary>
    public Row Pack(Row row)
    {
        var length = row.Encoded.Length;
        if (length > MaxRowBytes || _bytes >= maxBytes)
            return row;
        if (_filled + length > _page.Length)
        {
            _page = GC.AllocateUninitializedArray<byte>(Math.Clamp(2 * _page.Length, MaxRowBytes, MaxPageBytes));
            (_filled, _bytes) = (0, _bytes + _page.Length);
        }

        _filled += length;
        return row.CopyTo(_page, _filled - length);
    }
}
