namespace OrleansPbft.Services;

/// <summary>Writes the rows of a state as the lines of an export, with one line for each value.</summary>
/// <remarks>
/// A grain's large value has several rows, and only the whole value can be converted to JSON. Its further parts sort
/// at the end of the table, so its first part waits in a spool.
/// </remarks>
/// <param name="spool">An empty stream that can be written, read and positioned.</param>
internal sealed class ExportWriter(Stream output, Stream spool, JavaScriptEncoder? encoder) : IDisposable
{
    private readonly Utf8JsonWriter _json = new(output, new() { Encoder = encoder });
    private readonly SortedDictionary<string, (long Offset, long Version)> _firstParts = new(StringComparer.Ordinal);
    private readonly List<byte[]> _cleared = [];
    private readonly ArrayBufferWriter<byte> _furtherParts = new();
    private string? _joined; // the key of the further parts

    /// <summary>Is called with each line that is written.</summary>
    public Action<ExportedEntry>? OnLine { get; init; }

    /// <summary>Takes the next row. The rows of each table must come together, and in the order of their keys.</summary>
    public void Write(string service, Row row)
    {
        if (service != ExportedEntry.GrainsTable)
        {
            Complete();
            WriteLine(service, row);
        }
        else if (row.KeySpan.StartsWith(DerivedListings.Prefix))
        {
            return; // the lines of metadata have their terms
        }
        else if (row.KeySpan is [ServiceState.FurtherPart, .. var key, _])
        {
            Join(Encoding.UTF8.GetString(key));
            _furtherParts.Write(row.Value.Span);
        }
        else if (row.Value.Length == ServiceState.PartBytes)
        {
            _firstParts[Encoding.UTF8.GetString(row.KeySpan)] = (spool.Seek(0, SeekOrigin.End), row.Version);
            spool.Write(row.Value.Span);
        }
        else
        {
            if (row.KeySpan is [OrderedStore.HiddenMark, .. var prefix])
                _cleared.Add(prefix.ToArray());
            foreach (var line in JoinedRow.Separate(row))
                WriteLine(service, line);
        }
    }

    /// <summary>Writes the values that still wait. Call this after the last row.</summary>
    public void Complete()
    {
        for (Join(null); _firstParts.Count > 0; Join(null))
            Join(_firstParts.Keys.First());
    }

    public void Dispose() => _json.Dispose();

    /// <summary>Goes on to the parts of another key, and writes the value of the previous key.</summary>
    private void Join(string? next)
    {
        if (next == _joined)
            return;
        // The rows of a cleared collection are purged one by one, so any part of such a value may be gone.
        if (
            _joined is not null
            && _firstParts.Remove(_joined, out var first)
            && Encoding.UTF8.GetBytes(_joined) is var key
            && !_cleared.Exists(prefix => key.AsSpan().StartsWith(prefix))
        )
        {
            var value = new byte[ServiceState.PartBytes + _furtherParts.WrittenCount];
            spool.Position = first.Offset;
            spool.ReadExactly(value, 0, ServiceState.PartBytes);
            _furtherParts.WrittenSpan.CopyTo(value.AsSpan(ServiceState.PartBytes));
            WriteLine(ExportedEntry.GrainsTable, new(key, first.Version, value));
        }

        _furtherParts.ResetWrittenCount();
        _joined = next;
    }

    private void WriteLine(string service, Row row)
    {
        var line = new ExportedEntry(service, row);
        OnLine?.Invoke(line);
        line.WriteTo(_json);
        _json.Flush();
        _json.Reset();
        output.WriteByte((byte)'\n');
    }
}
