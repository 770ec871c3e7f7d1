namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Joins the rows of each key, in their order, into the calls of a method that takes a list.</summary>
/// <remarks>
/// A batch has the number of its first row, and one record in the <see cref="LoadProgress"/>. In a file of rejected
/// rows, all its rows have that number, so a correction never moves a row into another call.
/// </remarks>
/// <param name="list">The parameter's name. In the call of a single row, it has one element without brackets.</param>
internal sealed class RowBatches(string list, int maxRows, bool areRejected)
{
    /// <summary>How far a batch waits for more rows of its key. Each run of a load must make the same batches, so this is fixed.</summary>
    private const int WindowBytes = 16 << 20;

    /// <summary>Returns the batches in the order of their first rows.</summary>
    /// <exception cref="TableException">The corrected rows of a batch no longer fit into one call.</exception>
    public IEnumerable<TableRow> Join(IEnumerable<TableRow> rows, int maxRequestBytes)
    {
        Queue<List<TableRow>> window = [];
        Dictionary<string, (List<TableRow> Rows, int Bytes)> open = new(StringComparer.Ordinal);
        var windowBytes = 0L;
        foreach (var row in rows)
        {
            var (batch, bytes) = open.GetValueOrDefault(GroupOf(row));
            bytes += ElementOf(row).Length + 1;
            var fits = batch is not null && bytes <= maxRequestBytes && HasSameTarget(batch[0], row);
            if (areRejected && batch is not null && !fits)
                throw new TableException([
                    $"Line {row.Line} is in one batch with line {batch[0].Line}. Give both the same key and other arguments, and keep the batch within one request.",
                ]);
            if (batch is null || !fits || (batch.Count == maxRows && !areRejected))
            {
                window.Enqueue(batch = []);
                bytes = row.RequestBytes;
            }

            batch.Add(areRejected ? row : row with { Places = [batch.Count + 1] });
            open[GroupOf(row)] = (batch, bytes);
            for (windowBytes += row.Bytes; windowBytes > WindowBytes && window.Count > 1; )
            {
                var oldest = window.Dequeue();
                if (open[GroupOf(oldest[0])].Rows == oldest)
                    open.Remove(GroupOf(oldest[0]));
                windowBytes -= oldest.Sum(static one => one.Bytes);
                yield return ToCall(oldest);
            }
        }

        foreach (var batch in window)
            yield return ToCall(batch);
    }

    private string GroupOf(TableRow row) => areRejected ? $"{row.Number}" : row.Call.Key;

    private ReadOnlyMemory<byte> ElementOf(TableRow row) => Array.Find(row.Call.Args, one => one.Name == list).Json;

    private bool HasSameTarget(TableRow first, TableRow row) =>
        first.Call.Key == row.Call.Key
        && first.Call.Args.Length == row.Call.Args.Length
        && first
            .Call.Args.Zip(row.Call.Args)
            .All(pair =>
                pair.First.Name == pair.Second.Name
                && (pair.First.Name == list || pair.First.Json.Span.SequenceEqual(pair.Second.Json.Span))
            );

    private TableRow ToCall(List<TableRow> batch)
    {
        List<byte> json = [];
        foreach (var row in batch)
        {
            json.Add((byte)(json is [] ? '[' : ','));
            json.AddRange(ElementOf(row).Span);
        }

        byte[] elements = [.. json, (byte)']'];
        var call = batch[0].Call with
        {
            Args = [.. batch[0].Call.Args.Select(one => one.Name == list ? new(list, elements) : one)],
        };
        return batch[0] with
        {
            Rows = [.. batch.SelectMany(static row => row.Rows)],
            Places = [.. batch.SelectMany(static row => row.Places)],
            Call = call,
        };
    }
}
