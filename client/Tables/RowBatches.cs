namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Joins consecutive rows into the calls of a method that takes a list.</summary>
/// <remarks>
/// A batch has the number of its first row, and one record in the <see cref="LoadProgress"/>. In a file of rejected
/// rows, all its rows have that number, so a correction never moves a row into another call.
/// </remarks>
/// <param name="list">The parameter's name. In the call of a single row, it has one element without brackets.</param>
internal sealed class RowBatches(string list, int maxRows, bool areRejected)
{
    /// <exception cref="TableException">The corrected rows of a batch no longer fit into one call.</exception>
    public IEnumerable<TableRow> Join(IEnumerable<TableRow> rows, int maxRequestBytes)
    {
        var (batch, bytes) = (new List<TableRow>(), 0);
        foreach (var row in rows)
        {
            var size = ElementOf(row).Length + 1;
            var fits = batch is [var first, ..] && bytes + size <= maxRequestBytes && HasSameTarget(first, row);
            var joins = areRejected ? row.Number == batch.FirstOrDefault()?.Number : fits && batch.Count < maxRows;
            if (joins && !fits)
                throw new TableException([
                    $"Line {row.Line} is in one batch with line {batch[0].Line}. Give both the same key and other arguments, and keep the batch within one request.",
                ]);
            if (!joins && batch is not [])
            {
                yield return ToCall(batch);
                batch.Clear();
            }

            bytes = joins ? bytes + size : row.RequestBytes;
            batch.Add(row);
        }

        if (batch is not [])
            yield return ToCall(batch);
    }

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
        return batch[0] with { Rows = [.. batch.SelectMany(static row => row.Rows)], Call = call };
    }
}
