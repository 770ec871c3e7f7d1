namespace OrleansPbft.Storage;

/// <summary>Describes in one line how far a long task on files has come, such as a recovery or an import.</summary>
/// <param name="show">Receives the line whenever it changes, and an empty line when this is disposed.</param>
internal sealed class OfflineProgress(Action<string> show) : IDisposable
{
    private const int BarWidth = 20;
    private const int BytesPerLine = 256 << 10;

    private (string Step, int Percent) _shown;

    /// <summary>Shows the share of a step that is done.</summary>
    public void Show(string step, double done, double total)
    {
        var percent = (int)Math.Clamp(100 * done / total, 0, 100);
        if ((step, percent) != _shown)
            show($"{step} [{new string('#', percent * BarWidth / 100), -BarWidth}] {percent} %");
        _shown = (step, percent);
    }

    /// <summary>Returns the same state, whose scans show how many rows they have read. A step may read a row twice.</summary>
    public StateSnapshot Watch(string step, StateSnapshot state)
    {
        var total = state.Ranges.Sum(static range => (long)range.Count);
        var rows = new CountedRows(state.Rows, count => show($"{step} of {total:N0} rows: {count:N0} read"));
        return new(state.Id, state.Header, state.Ranges, new([], rows), state.Storage);
    }

    public void Dispose() => show("");

    private sealed class CountedRows(IRowReader rows, Action<long> onCount) : IRowReader
    {
        private long _count;
        private long _unshownBytes = BytesPerLine;

        public Row? Get(byte space, ReadOnlySpan<byte> key) => rows.Get(space, key);

        public IEnumerable<Row> Scan(byte space, KeyRange keys, bool isDescending = false)
        {
            foreach (var row in rows.Scan(space, keys, isDescending))
            {
                _count++;
                if ((_unshownBytes += row.Size) >= BytesPerLine)
                {
                    _unshownBytes = 0;
                    onCount(_count);
                }

                yield return row;
            }
        }
    }
}
