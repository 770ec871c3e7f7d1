namespace OrleansPbft.GrainStore;

/// <summary>The newest event of a key.</summary>
internal sealed record EventMarker(EventPosition Position, long Number) : IArrayRecord<EventMarker>
{
    public static EventMarker Map(ref RecordCodec c, EventMarker? r) =>
        new(c.Of("position"u8, r?.Position, Formats.Position), c.Of("number"u8, r?.Number));
}

/// <summary>The row that says which events an <see cref="EventLog"/> has.</summary>
internal sealed class EventLogHeader : IArrayRecord<EventLogHeader>
{
    public static EventLogHeader Map(ref RecordCodec c, EventLogHeader? r) =>
        new()
        {
            Bytes = c.Of("bytes"u8, r?.Bytes),
            Head = c.Of("head"u8, r?.Head),
            Tail = c.Of("tail"u8, r?.Tail),
            Dropped = c.Of("dropped"u8, r?.Dropped, Formats.Position),
            Erased = c.Of("erased"u8, r?.Erased, Formats.Position),
            Latest = c.Of("latest"u8, r?.Latest, Formats.Position),
            Generation = c.Of("generation"u8, r?.Generation),
            GenerationBytes = c.Of("generationBytes"u8, r?.GenerationBytes),
            GenerationStart = c.Of("generationStart"u8, r?.GenerationStart, Formats.Position),
            Forgotten = c.Of("forgotten"u8, r?.Forgotten, Formats.Position),
        };

    public int Bytes { get; set; }

    /// <summary>The number of the oldest segment.</summary>
    public long Head { get; set; }

    /// <summary>The number of the newest segment.</summary>
    public long Tail { get; set; }

    /// <summary>The newest event that is no longer kept.</summary>
    public EventPosition Dropped { get; set; }

    /// <summary>No later event waits for its erasure.</summary>
    public EventPosition Erased { get; set; }

    public EventPosition Latest { get; set; }

    public long Generation { get; set; }

    /// <summary>The size of the current generation's markers.</summary>
    public long GenerationBytes { get; set; }

    /// <summary>What <see cref="Latest"/> was when the current generation began.</summary>
    public EventPosition GenerationStart { get; set; }

    /// <summary>The same for the previous generation. No event up to here has a marker.</summary>
    public EventPosition Forgotten { get; set; }
}
