namespace OrleansPbft.GrainStore;

/// <summary>The rows with the events of an <see cref="EventLog"/>. Each is a <i>segment</i>: an array of consecutive events.</summary>
/// <remarks>
/// A checkpoint hashes and stores a segment once, however many calls have appended to it. The segments are numbered, so
/// that finding one needs no scan. A scan would make the replica sort all rows that it has recently written.
/// </remarks>
internal readonly struct EventSegments(ServiceState state, string log)
{
    public const string Prefix = "~event/";

    /// <summary>Adds an encoded event to a segment, which need not exist. Returns false if the segment has no room.</summary>
    public bool TryAppend(long number, ReadOnlySpan<byte> stored, int maxBytes)
    {
        var key = KeyOf(number);
        var (count, earlier) = state.FindBytes(key) is { } row ? Split(row) : default;
        if (count > 0 && earlier.Length + stored.Length > maxBytes)
            return false;
        using var buffer = MessagePackBuffer.Rent();
        buffer.Bytes.WriteArrayHeader(count + 1);
        buffer.Bytes.WriteRaw(earlier.Span);
        buffer.Bytes.WriteRaw(stored);
        state.PutBytes(key, buffer.Bytes.WrittenSpan);
        return true;
    }

    public EventSegment Load(long number)
    {
        var row = RowOf(number);
        return new(number, state.Decode(Formats.ArrayOf<StoredEvent>(), row), Split(row).Events.Length);
    }

    /// <summary>Loads the last segment of an inclusive range that begins at or before a position, or else the first.</summary>
    /// <remarks>The search is exponential from the range's end, where most readers are.</remarks>
    public EventSegment Find(EventPosition position, long first, long last)
    {
        for (var step = 1L; first < last; step *= 2)
        {
            var middle = Math.Max(last + 1 - step, (first + last + 1) / 2);
            if (StartOf(middle) <= position)
                first = middle;
            else
                last = middle - 1;
        }

        return Load(first);
    }

    /// <summary>Stores a segment whose events were changed, and returns by how many bytes it has grown.</summary>
    public int Save(EventSegment segment)
    {
        var row = state.Encode(Formats.ArrayOf<StoredEvent>(), segment.Events);
        state.PutBytes(KeyOf(segment.Number), row);
        return Split(row).Events.Length - segment.Bytes;
    }

    public void Delete(EventSegment segment) => state.Delete(KeyOf(segment.Number));

    private static (int Count, ReadOnlyMemory<byte> Events) Split(ReadOnlyMemory<byte> row)
    {
        var reader = new ReadOnlySpanReadBuffer(row.Span);
        return (reader.ReadArrayHeader(), row[(int)reader.BytesConsumed..]);
    }

    /// <summary>Reads only the position of a segment's first event.</summary>
    private EventPosition StartOf(long number)
    {
        var reader = new ReadOnlySpanReadBuffer(Split(RowOf(number)).Events.Span);
        reader.ReadArrayHeader(); // of the event
        reader.ReadArrayHeader(); // of its position
        return new(new(reader.ReadInt64()), reader.ReadInt32(), reader.ReadInt32());
    }

    private ReadOnlyMemory<byte> RowOf(long number) =>
        state.GetExistingBytes(KeyOf(number), "the segments of a log have no gaps");

    private string KeyOf(long number) => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{log}/{number:x12}");
}

/// <summary>One row of the <see cref="EventSegments"/>. It is never empty.</summary>
/// <param name="Bytes">The stored size of the events.</param>
internal sealed record EventSegment(long Number, StoredEvent[] Events, int Bytes)
{
    /// <returns>-1 if no event of the segment has the position.</returns>
    public int IndexOf(EventPosition position) => Array.FindIndex(Events, published => published.Position == position);
}
