namespace OrleansPbft;

/// <summary>Selects entries of a grain's history. The default is the newest 50.</summary>
public sealed record HistoryQuery
{
    internal const int DefaultLimit = 50;
    internal const int MaxLimit = 100;

    /// <summary>The number after which the page begins, in the direction of reading; null for the first page.</summary>
    public long? After { get; init; }

    /// <summary>The maximum number of entries, from 1 to 100. A page of large entries is shorter.</summary>
    public int Limit { get; init; } = DefaultLimit;

    /// <summary>True to read towards the newer entries.</summary>
    public bool OldestFirst { get; init; }

    /// <summary>If not null, the page contains only this entry. The read fails if the entry is not retained.</summary>
    public long? Number { get; init; }

    /// <summary>The parts to read, which the reader must be allowed to see; null for all that the reader may see.</summary>
    public HistoryParts? Parts { get; init; }
}

/// <summary>The parts of a <see cref="HistoryEntry"/> that require a separate permission.</summary>
[Flags]
[JsonConverter(typeof(JsonStringEnumConverter<HistoryParts>))]
public enum HistoryParts
{
    /// <summary>Only who called which method, and when.</summary>
    None = 0,

    /// <summary>The <see cref="HistoryEntry.Changes"/>, for those who may read the grain's state.</summary>
    Values = 1,

    /// <summary>The <see cref="HistoryEntry.Events"/>, for those who may read the grain's events.</summary>
    Events = 2,

    /// <summary>Both parts.</summary>
    All = Values | Events,
}

/// <summary>Consecutive entries of a grain's history.</summary>
public sealed record GrainHistoryPage
{
    [JsonConstructor]
    internal GrainHistoryPage(string grain, string key, IReadOnlyList<HistoryEntry> entries)
    {
        Grain = grain;
        Key = key;
        Entries = entries;
    }

    /// <summary>The name of the grain's type, such as <c>Account</c>.</summary>
    public string Grain { get; internal init; }

    /// <summary>The grain's key.</summary>
    public string Key { get; internal init; }

    /// <summary>The entries, in the direction of reading.</summary>
    public IReadOnlyList<HistoryEntry> Entries { get; internal init; }

    /// <summary>The reader's query; null in a proof from 1.0.0-rc.3.</summary>
    [JsonInclude]
    public HistoryQuery? Query { get; internal init; }

    /// <summary>The number of the history's newest entry, or 0 for none; null in a proof from 1.0.0-rc.3.</summary>
    [JsonInclude]
    public long? Last { get; internal init; }

    /// <summary>
    /// True if the page contains every entry from 1 to <see cref="Last"/>, and the history was never disabled. The
    /// entries' changes and events may still be withheld or abridged.
    /// </summary>
    [JsonIgnore]
    public bool IsComplete =>
        Entries.Count == Last
        && !EndsWithGap
        && !Entries.Any(static entry => entry.Notes.HasFlag(HistoryNotes.FollowsGap));

    /// <summary>The <see cref="HistoryQuery.After"/> of the next page; null if this is the last page.</summary>
    [JsonInclude]
    public long? Next { get; internal init; }

    /// <summary>The <see cref="GrainEventDocument.Retired"/> of the page's events, by their <see cref="HistoryEvent.FullName"/>.</summary>
    [JsonInclude]
    internal IReadOnlyDictionary<string, string[]>? Retired { get; init; }

    /// <summary>The number of the last entry that the grain has erased; 0 for none. All earlier entries are gone too.</summary>
    [JsonInclude]
    public long ErasedThrough { get; internal init; }

    /// <summary>The number of the last entry that has expired; 0 for none. All earlier entries are gone too.</summary>
    [JsonInclude]
    public long ExpiredThrough { get; internal init; }

    /// <summary>True if the history was disabled at some time since its newest entry. Changes may be missing.</summary>
    [JsonInclude]
    public bool EndsWithGap { get; internal init; }
}

/// <summary>One entry of a grain's history: the changes that one call made to the grain.</summary>
public sealed record HistoryEntry
{
    [JsonConstructor]
    internal HistoryEntry(
        long number,
        DateTimeOffset time,
        ClusterId cluster,
        SequenceNumber sequence,
        int operation,
        string method,
        HistoryCause cause
    )
    {
        Number = number;
        Time = time;
        Cluster = cluster;
        Sequence = sequence;
        Operation = operation;
        Method = method;
        Cause = cause;
    }

    /// <summary>The entry's position in the grain's history, from 1 and without gaps.</summary>
    public long Number { get; internal init; }

    /// <summary>The time that the replicas agreed on for the call.</summary>
    public DateTimeOffset Time { get; internal init; }

    /// <summary>
    /// The id of the cluster that ran the call. An entry with another cluster's id was imported or recovered, and only
    /// this cluster's founders vouch for that entry.
    /// </summary>
    public ClusterId Cluster { get; internal init; }

    /// <summary>The sequence number of the transaction's batch in that cluster.</summary>
    public SequenceNumber Sequence { get; internal init; }

    /// <summary>The transaction's index in that batch. See <see cref="LedgerClient.FindAsync"/>.</summary>
    public int Operation { get; internal init; }

    /// <summary>The method of this grain that ran. For a stream item it is <c>OnNextAsync</c> or <c>OnErrorAsync</c>.
    /// It is <c>$convert</c> if an upgrade has added or removed stored fields.</summary>
    public string Method { get; internal init; }

    /// <summary>What started the transaction, or <see cref="HistoryCause.Upgrade"/>.</summary>
    public HistoryCause Cause { get; internal init; }

    /// <summary>The reminder's name, the stream's path, or the outbox request's id; null for other causes.</summary>
    [JsonInclude]
    public string? Source { get; internal init; }

    /// <summary>The grain that called or published, such as <c>Account/alice</c>; null if no grain did.</summary>
    [JsonInclude]
    public string? CallingGrain { get; internal init; }

    /// <summary>The transaction's caller; null for an upgrade, and for work that a reminder, a stream item or an outbox callback began.</summary>
    [JsonInclude]
    public HistoryCaller? Caller { get; internal init; }

    /// <summary>The id of the client's call; null if it had none, in a proof, and before <c>FormatVersion</c> 2.</summary>
    [JsonInclude]
    public string? CallId { get; internal init; }

    /// <summary>The writing methods that re-entered the grain, or null. This entry includes their changes.</summary>
    [JsonInclude]
    public IReadOnlyList<string>? ReentrantMethods { get; internal init; }

    /// <summary>Flags that qualify the entry, such as a preceding gap or omitted changes.</summary>
    [JsonInclude]
    public HistoryNotes Notes { get; internal init; }

    /// <summary>The changed values; null if they are withheld from the reader, or were not selected.</summary>
    [JsonInclude]
    public IReadOnlyList<HistoryChange>? Changes { get; internal init; }

    /// <summary>The events that the grain published; null if they are withheld from the reader, or were not selected.</summary>
    [JsonInclude]
    public IReadOnlyList<HistoryEvent>? Events { get; internal init; }
}

/// <summary>The cause of a <see cref="HistoryEntry"/>.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<HistoryCause>))]
public enum HistoryCause
{
    /// <summary>A client's call.</summary>
    Call,

    /// <summary>A grain's call of a <c>[OneWay]</c> method.</summary>
    OneWayCall,

    /// <summary>A reminder.</summary>
    Reminder,

    /// <summary>The delivery of a stream item, or of its error.</summary>
    StreamItem,

    /// <summary>The completion of an outbox request.</summary>
    OutboxCallback,

    /// <summary>An upgrade has converted the grain's stored values. The entry has no caller.</summary>
    Upgrade,
}

/// <summary>Facts about a <see cref="HistoryEntry"/> that every reader of the entry sees.</summary>
[Flags]
[JsonConverter(typeof(JsonStringEnumConverter<HistoryNotes>))]
public enum HistoryNotes
{
    /// <summary>No flag is set.</summary>
    None = 0,

    /// <summary>The call deleted the grain. The entry lists no changes.</summary>
    Deleted = 1,

    /// <summary>The call erased the earlier entries. The entry lists no changes, because they could reveal what was erased.</summary>
    ErasedHistory = 2,

    /// <summary>The history was disabled at some time since the previous entry, so changes may be missing.</summary>
    FollowsGap = 4,

    /// <summary>The next entry contains more changes or events of the same call.</summary>
    Continued = 8,

    /// <summary>
    /// Some changes or events are omitted, because they did not fit and the call must not fail, or because an upgrade has
    /// removed their data.
    /// </summary>
    Abridged = 16,

    /// <summary>The caller was revoked before this one-way call ran, so the call had none of its rights.</summary>
    CallerRevoked = 32,
}

/// <summary>The caller of a transaction, with its names at that time.</summary>
public sealed record HistoryCaller
{
    [JsonConstructor]
    internal HistoryCaller(ClientId client, string? clientName = null, string? user = null)
    {
        Client = client;
        ClientName = clientName;
        User = user;
    }

    // The stored form takes the fields that an earlier release did not write from this constructor.
    private HistoryCaller()
        : this(default(ClientId)) { }

    /// <summary>The id of the client key that signed the call.</summary>
    public ClientId Client { get; internal init; }

    /// <summary>That key's name; null if it had none.</summary>
    public string? ClientName { get; internal init; }

    /// <summary>The user for whom the client claimed to call; null if the client called for itself.</summary>
    public string? User { get; internal init; }

    /// <summary>The id of the server that relayed a call which the user has signed; null for other calls.</summary>
    [JsonInclude]
    public ClientId? Relay { get; internal init; }

    /// <summary>That server's name; null if it had none.</summary>
    [JsonInclude]
    public string? RelayName { get; internal init; }
}

/// <summary>One changed value.</summary>
public sealed record HistoryChange
{
    [JsonConstructor]
    internal HistoryChange(string name, HistoryChangeKind kind)
    {
        Name = name;
        Kind = kind;
    }

    /// <summary>
    /// The name of a field, a state or a collection at the time of the call. A nested field follows a dot, as in
    /// <c>state.owner</c>.
    /// </summary>
    public string Name { get; internal init; }

    /// <summary>The kind of change.</summary>
    public HistoryChangeKind Kind { get; internal init; }

    /// <summary>The key in a dictionary, the element of a set, or the index in a list or a queue; otherwise null.</summary>
    [JsonInclude]
    public JsonElement? Key { get; internal init; }

    /// <summary>The new value. Null for a null value, a removal or a set, or if <see cref="Digest"/> is set.</summary>
    [JsonInclude]
    public JsonElement? Value { get; internal init; }

    /// <summary>In place of a value of more than 4 KiB, the SHA-256 of its stored form, in hexadecimal; otherwise null.</summary>
    [JsonInclude]
    public string? Digest { get; internal init; }
}

/// <summary>The kind of a <see cref="HistoryChange"/>.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<HistoryChangeKind>))]
public enum HistoryChangeKind
{
    /// <summary>The value was added or replaced.</summary>
    Set,

    /// <summary>A state, an entry of a collection, or a retired field was removed.</summary>
    Removed,

    /// <summary>A collection was cleared. Later changes may fill it again.</summary>
    Cleared,
}

/// <summary>An event in a <see cref="HistoryEntry"/>.</summary>
public sealed record HistoryEvent
{
    [JsonConstructor]
    internal HistoryEvent(EventPosition position, string name, JsonElement data, string? @namespace = null)
    {
        Position = position;
        Name = name;
        Data = data;
        Namespace = @namespace;
    }

    /// <summary>The position at which subscribers received the event.</summary>
    public EventPosition Position { get; internal init; }

    /// <summary>The <c>[Alias]</c> of the event's class, or else the name of that class.</summary>
    public string Name { get; internal init; }

    /// <summary>The event, with the property names that applied when it was published.</summary>
    public JsonElement Data { get; internal init; }

    /// <summary>The namespace of that class; null if the name is an alias.</summary>
    public string? Namespace { get; internal init; }

    /// <inheritdoc cref="GrainEventDocument.Stored"/>
    [JsonInclude]
    internal byte[]? Stored { get; init; }

    /// <summary>The client takes this from <see cref="GrainHistoryPage.Retired"/>.</summary>
    internal string[]? Retired { get; set; }

    internal string FullName => $"{Namespace}.{Name}";
}

/// <summary>The JSON of a history. Proofs contain it, so later versions must still read it. Only clients read that of others.</summary>
internal static class HistoryJson
{
    private static readonly JsonSerializerOptions Options = new(ServiceJson.Answers)
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        MaxDepth = StoredForm.MaxDepth, // a page has more levels around a value than a call has
    };

    public static byte[] Encode<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, Options);

    public static T Decode<T>(ReadOnlySpan<byte> json) =>
        JsonSerializer.Deserialize<T>(json, Options) ?? throw new JsonException();

    /// <summary>Reads a page, and moves its <see cref="GrainHistoryPage.Retired"/> to its events.</summary>
    public static GrainHistoryPage Decode(ReadOnlySpan<byte> json)
    {
        var page = Decode<GrainHistoryPage>(json);
        if (page.Retired is not { } retired)
            return page;
        foreach (var published in page.Entries.SelectMany(static entry => entry.Events ?? []))
            published.Retired = retired.GetValueOrDefault(published.FullName);
        return page with { Retired = null };
    }
}
