namespace OrleansPbft.GrainStore;

/// <summary>An entry of an <see cref="EventLog"/>.</summary>
/// <inheritdoc cref="GrainEventDocument" path="/param"/>
/// <param name="Time">The agreed time, in microseconds.</param>
internal sealed record StoredEvent(
    EventPosition Position,
    long Time,
    string Key,
    string Name,
    Payload Data,
    string? Namespace = null
) : IArrayRecord<StoredEvent>
{
    public static StoredEvent Map(ref RecordCodec c, StoredEvent? r) =>
        new(
            c.Of("position"u8, r?.Position, Formats.Position),
            c.Of("time"u8, r?.Time),
            c.Of("key"u8, r?.Key),
            c.Of("name"u8, r?.Name),
            c.Of("data"u8, r?.Data),
            c.Of("namespace"u8, r?.Namespace)
        )
        {
            Publisher = c.Of("publisher"u8, r?.Publisher),
            Class = c.Of("class"u8, r?.Class),
            Previous = c.Of("previous"u8, r?.Previous, Formats.Position),
            Number = c.Of("number"u8, r?.Number),
            Sender = c.Of("sender"u8, r?.Sender, Presence.Added),
        };

    public const string ErasedName = "$erased";

    /// <summary>What is left of an erased event. Subscribers may still resume at its position.</summary>
    public StoredEvent Erased =>
        new(Position, Time, Key, ErasedName, Payload.Null) { Previous = Previous, Number = Number };

    /// <inheritdoc cref="GrainEventDocument.Publisher"/>
    public string? Publisher { get; init; }

    /// <summary>The full name of the class of a stream item or a generic event, for upgrade checks.</summary>
    public string? Class { get; init; }

    /// <summary>The previous event of the key, or else a dropped position after which the key has had no event.</summary>
    public EventPosition Previous { get; init; }

    /// <summary>Counts the events that <see cref="Previous"/> links, from 1. It is 0 in a log that is not read by key.</summary>
    public long Number { get; init; }

    /// <summary>The grain that has sent a stream item or called an observer. See <see cref="FindSender"/>.</summary>
    public string? Sender { get; init; }

    /// <summary>
    /// Finds the grain whose erasure hides a stream item or the call of an observer. An item without a <see cref="Sender"/>
    /// counts for the grain that has its stream's key. That saves bytes, and is the best guess for FormatVersion 1.
    /// </summary>
    public GrainPath? FindSender() =>
        Sender is not null ? GrainPath.Parse(Sender)
        : Publisher is null ? null
        : new GrainPath(Publisher, Key);

    /// <summary>Converts the event for a subscriber. That needs no class of the application.</summary>
    public GrainEventDocument ToDocument()
    {
        var json = StoredForm.ToJson(Data.Bytes, dropsLabels: true);
        var hasLabels =
            Data.Bytes.Contains((byte)StoredForm.LabelMark) && StoredForm.ToJson(Data.Bytes).Length > json.Length;
        return new(Position, new Instant(Time).ToDateTimeOffset(), Key, Name, JsonElement.Parse(json), Namespace)
        {
            Publisher = Publisher,
            Stored = hasLabels ? Data.Bytes : null,
        };
    }
}
