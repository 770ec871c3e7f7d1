namespace OrleansPbft.GrainStore;

/// <summary>The row of a <see cref="HistoryEntry"/>. Reading it needs no class of the application.</summary>
/// <param name="Time">The agreed time, in microseconds.</param>
/// <param name="Member">The member that was charged for the entry, and is credited when it expires; or null.</param>
internal sealed record StoredEntry(
    long Time,
    string Cluster,
    long Sequence,
    int Operation,
    string Method,
    HistoryCause Cause,
    string? Source,
    HistoryCaller? Caller,
    HistoryNotes Notes,
    StoredChange[] Changes,
    StoredHistoryEvent[] Events,
    string? Sender = null,
    string[]? Reentries = null,
    string? Member = null,
    string? CallId = null
) : IArrayRecord<StoredEntry>
{
    public static StoredEntry Map(ref RecordCodec c, StoredEntry? r) =>
        new(
            c.Of("time"u8, r?.Time),
            c.Of("cluster"u8, r?.Cluster),
            c.Of("sequence"u8, r?.Sequence),
            c.Of("operation"u8, r?.Operation),
            c.Of("method"u8, r?.Method),
            c.Of("cause"u8, r?.Cause, ApiFormats.Cause),
            c.Of("source"u8, r?.Source),
            c.Of("caller"u8, r?.Caller, ApiFormats.Caller),
            c.Of("notes"u8, r?.Notes, ApiFormats.Notes),
            c.Of("changes"u8, r?.Changes),
            c.Of("events"u8, r?.Events),
            c.Of("sender"u8, r?.Sender),
            c.Of("reentries"u8, r?.Reentries),
            c.Of("member"u8, r?.Member, Presence.Optional),
            c.Of("callId"u8, r?.CallId, Presence.Added)
        );

    /// <summary>The most JSON that the changes and events of one entry take. The rest of a result is for long keys and names.</summary>
    public const int MaxDetailBytes = 90 << 10;

    /// <summary>A stored byte or a character takes at most so many bytes of JSON, as an escape or as <c>false,</c>.</summary>
    public const int JsonBytesPerByte = 6;

    /// <summary>The JSON around a change or an event, with its digest or its position.</summary>
    public const int JsonBytesPerDetail = 128;

    /// <summary>Attributes the entry to an upgrade, and not to whoever has begun its transaction.</summary>
    public StoredEntry AsUpgrade() =>
        this with
        {
            Cause = HistoryCause.Upgrade,
            Source = null,
            Caller = null,
            CallId = null,
            Notes = Notes & ~HistoryNotes.CallerRevoked,
        };

    /// <summary>Divides the entry into entries that each fit into a result.</summary>
    public IEnumerable<StoredEntry> Split()
    {
        var (change, @event) = (0, 0);
        for (var isLast = false; !isLast; )
        {
            var (firstChange, firstEvent, bytes) = (change, @event, 0);
            while (change < Changes.Length && Fits(Changes[change].MaxJsonBytes, ref bytes))
                change++;
            while (@event < Events.Length && Fits(Events[@event].MaxJsonBytes, ref bytes))
                @event++;
            isLast = change == Changes.Length && @event == Events.Length;
            yield return this with
            {
                Changes = Changes[firstChange..change],
                Events = Events[firstEvent..@event],
                Notes = isLast ? Notes : Notes | HistoryNotes.Continued,
            };
        }

        static bool Fits(int size, ref int total) => (total += size) <= Math.Max(size, MaxDetailBytes);
    }

    public HistoryEntry ToDocument(long number, HistoryParts parts) =>
        new(
            number,
            new Instant(Time).ToDateTimeOffset(),
            ClusterId.TryParse(Cluster, out var cluster)
                ? cluster
                : throw new InvalidDataException($"The history entry {number} has no valid cluster id."),
            new(Sequence),
            Operation,
            Method,
            Cause
        )
        {
            Source = Source,
            CallingGrain = Sender,
            Caller = Caller,
            CallId = CallId,
            ReentrantMethods = Reentries,
            Notes = Notes,
            Changes = parts.HasFlag(HistoryParts.Values)
                ?
                [
                    .. Changes
                        .Where(change => parts.HasFlag(HistoryParts.Events) || !change.IsOfJournal)
                        .Select(static change => change.ToDocument()),
                ]
                : null,
            Events = parts.HasFlag(HistoryParts.Events)
                ? Array.ConvertAll(Events, published => published.ToDocument(Sequence, Operation))
                : null,
        };
}

/// <summary>The stored form of a <see cref="HistoryChange"/>. Its key and its value have names in place of ids.</summary>
internal sealed record StoredChange(
    string Name,
    HistoryChangeKind Kind,
    Payload Key,
    Payload Value,
    string? Digest = null
) : IArrayRecord<StoredChange>
{
    public static StoredChange Map(ref RecordCodec c, StoredChange? r) =>
        new(
            c.Of("name"u8, r?.Name),
            c.Of("kind"u8, r?.Kind, ApiFormats.ChangeKind),
            c.Of("key"u8, r?.Key),
            c.Of("value"u8, r?.Value),
            c.Of("digest"u8, r?.Digest)
        );

    public int MaxJsonBytes =>
        StoredEntry.JsonBytesPerDetail
        + (StoredEntry.JsonBytesPerByte * (Name.Length + Key.Bytes.Length + Value.Bytes.Length));

    /// <summary>True for an event of a journaled grain, which only a reader of events may see.</summary>
    public bool IsOfJournal => Name.StartsWith(GrainRecord.Journal, StringComparison.Ordinal);

    /// <summary>Describes a new value of a built-in subject. The value must be small.</summary>
    public static StoredChange Of<T>(string name, RecordFormat<T> format, T? value) =>
        new(name, HistoryChangeKind.Set, Payload.Null, new(format.Encode(value)));

    public static StoredChange Removed(string name) => new(name, HistoryChangeKind.Removed, Payload.Null, Payload.Null);

    public HistoryChange ToDocument() =>
        new(Name, Kind)
        {
            Key = ToJson(Key),
            Value = ToJson(Value),
            Digest = Digest,
        };

    private static JsonElement? ToJson(Payload value) =>
        value == Payload.Null ? null : JsonElement.Parse(StoredForm.ToJson(value.Bytes));
}

/// <summary>The stored form of a <see cref="HistoryEvent"/>. It is a copy, because other grains displace an event from its log.</summary>
/// <param name="Index">The <see cref="EventPosition.Index"/>.</param>
internal sealed record StoredHistoryEvent(int Index, string Name, string? Namespace, Payload Data)
    : IArrayRecord<StoredHistoryEvent>
{
    public static StoredHistoryEvent Map(ref RecordCodec c, StoredHistoryEvent? r) =>
        new(
            c.Of("index"u8, r?.Index),
            c.Of("name"u8, r?.Name),
            c.Of("namespace"u8, r?.Namespace),
            c.Of("data"u8, r?.Data)
        );

    /// <summary>The log has limited the event's JSON. The stored form may come beside it, in Base64.</summary>
    public int MaxJsonBytes =>
        StoredEntry.JsonBytesPerDetail
        + Math.Min(
            EventLog.MaxEventBytes,
            StoredEntry.JsonBytesPerByte * (Name.Length + (Namespace?.Length ?? 0) + Data.Bytes.Length)
        )
        + (2 * Data.Bytes.Length);

    public HistoryEvent ToDocument(long sequence, int operation)
    {
        var published = new StoredEvent(
            new(new(sequence), operation, Index),
            Time: default,
            Key: "",
            Name,
            Data
        ).ToDocument();
        return new(published.Position, Name, published.Data, Namespace) { Stored = published.Stored };
    }
}
