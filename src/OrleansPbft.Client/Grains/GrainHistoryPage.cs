using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>Selects entries of a grain's history. The default is the newest 50.</summary>
public sealed record HistoryQuery
{
    internal const int DefaultLimit = 50;
    internal const int MaxLimit = 100;

    /// <summary>The number after which the page begins, in the direction of reading; null for the first page.</summary>
    public long? After { get; init; }

    /// <summary>The most entries, from 1 to 100. A page of large entries is shorter.</summary>
    public int Limit { get; init; } = DefaultLimit;

    /// <summary>True to read towards the newer entries.</summary>
    public bool OldestFirst { get; init; }

    /// <summary>If not null, the page has exactly this entry. The read is refused if that entry is not kept.</summary>
    public long? Number { get; init; }

    /// <summary>The parts to read, which the reader must be allowed to see; null for all that the reader may see.</summary>
    public HistoryParts? Parts { get; init; }
}

/// <summary>The parts of a <see cref="HistoryEntry"/> that need a right of their own.</summary>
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
/// <param name="Grain">The name of the grain's type, such as <c>Account</c>.</param>
/// <param name="Key">The grain's key.</param>
/// <param name="Entries">The entries, in the direction of reading.</param>
public sealed record GrainHistoryPage(string Grain, string Key, IReadOnlyList<HistoryEntry> Entries)
{
    /// <summary>What the reader asked for; null in a proof from 1.0.0-rc.3.</summary>
    public HistoryQuery? Query { get; init; }

    /// <summary>The number of the history's newest entry, or 0 for none; null in a proof from 1.0.0-rc.3.</summary>
    public long? Last { get; init; }

    /// <summary>
    /// True if the page has every entry from 1 to <see cref="Last"/>, and the history was never off. The entries'
    /// changes and events may still be withheld or abridged.
    /// </summary>
    [JsonIgnore]
    public bool IsComplete =>
        Entries.Count == Last
        && !EndsWithGap
        && !Entries.Any(static entry => entry.Notes.HasFlag(HistoryNotes.FollowsGap));

    /// <summary>The <see cref="HistoryQuery.After"/> of the next page; null if this is the last page.</summary>
    public long? Next { get; init; }

    /// <summary>The number of the last entry that the grain has erased; 0 for none. All earlier entries are gone too.</summary>
    public long ErasedThrough { get; init; }

    /// <summary>The number of the last entry that has expired; 0 for none. All earlier entries are gone too.</summary>
    public long ExpiredThrough { get; init; }

    /// <summary>True if the history was off at some time after its newest entry, so that changes may be missing.</summary>
    public bool EndsWithGap { get; init; }
}

/// <summary>What one call has done to one grain.</summary>
/// <param name="Number">The entry's place in the grain's history, from 1 and without gaps.</param>
/// <param name="Time">The time that the replicas agreed on for the call.</param>
/// <param name="Cluster">
/// The id of the cluster that ran the call, in 32 hexadecimal digits. An entry of another cluster came with an import
/// or a recovery, and only the founders vouch for that entry.
/// </param>
/// <param name="Sequence">The sequence number of the transaction's batch in that cluster.</param>
/// <param name="Operation">The transaction's index in that batch. See <see cref="LedgerClient.FindAsync"/>.</param>
/// <param name="Method">The method of this grain that ran. For a stream item it is <c>OnNextAsync</c> or <c>OnErrorAsync</c>.
/// It is <c>$convert</c> if an upgrade has added or removed members.</param>
/// <param name="Cause">What began the transaction, or <see cref="HistoryCause.Upgrade"/>.</param>
public sealed record HistoryEntry(
    long Number,
    DateTimeOffset Time,
    string Cluster,
    long Sequence,
    int Operation,
    string Method,
    HistoryCause Cause
)
{
    /// <summary>The reminder's name, the stream's path, or the outbox request's id; null for other causes.</summary>
    public string? Source { get; init; }

    /// <summary>The grain that called or published, such as <c>Account/alice</c>; null if no grain did.</summary>
    public string? CallingGrain { get; init; }

    /// <summary>The transaction's caller; null for an upgrade, and for work that a reminder, a stream item or an outbox callback began.</summary>
    public HistoryCaller? Caller { get; init; }

    /// <summary>The writing methods that entered the grain again during the call; null for none. The entry includes their changes.</summary>
    public IReadOnlyList<string>? ReentrantMethods { get; init; }

    /// <summary>What else a reader must know.</summary>
    public HistoryNotes Notes { get; init; }

    /// <summary>What has changed; null if that is withheld from the reader, or was not selected.</summary>
    public IReadOnlyList<HistoryChange>? Changes { get; init; }

    /// <summary>The events that the grain published; null if they are withheld from the reader, or were not selected.</summary>
    public IReadOnlyList<HistoryEvent>? Events { get; init; }
}

/// <summary>What has caused a <see cref="HistoryEntry"/>.</summary>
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

    /// <summary>The end of an outbox request.</summary>
    OutboxCallback,

    /// <summary>An upgrade has converted the grain's stored values. The entry has no caller.</summary>
    Upgrade,
}

/// <summary>Facts about a <see cref="HistoryEntry"/> that every reader of the entry sees.</summary>
[Flags]
[JsonConverter(typeof(JsonStringEnumConverter<HistoryNotes>))]
public enum HistoryNotes
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>The call deleted the grain. The entry lists no changes.</summary>
    Deleted = 1,

    /// <summary>The call erased the earlier entries. The entry lists no changes, because they could reveal what was erased.</summary>
    ErasedHistory = 2,

    /// <summary>The history was off at some time between the previous entry and this one, so changes may be missing.</summary>
    FollowsGap = 4,

    /// <summary>The next entry has more changes or events of the same call.</summary>
    Continued = 8,

    /// <summary>Some changes or events were left out, because a call that must not fail had no room for them.</summary>
    Abridged = 16,

    /// <summary>The caller had lost its access when this one-way call ran, so the call had none of its rights.</summary>
    CallerRevoked = 32,
}

/// <summary>The caller of a transaction, with its names at that time.</summary>
/// <param name="Client">The id of the key that signed, in 32 hexadecimal digits.</param>
/// <param name="ClientName">That key's name; null if it had none.</param>
/// <param name="User">The user for whom the client claimed to call; null if the client called for itself.</param>
public sealed record HistoryCaller(string Client, string? ClientName = null, string? User = null)
{
    /// <summary>The id of the server that relayed a call which the user has signed; null for other calls.</summary>
    public string? Relay { get; init; }

    /// <summary>That server's name; null if it had none.</summary>
    public string? RelayName { get; init; }
}

/// <summary>One changed value.</summary>
/// <param name="Name">
/// The name of a field, a state or a collection at the time of the call. A member follows a dot, as in <c>state.owner</c>.
/// </param>
/// <param name="Kind">How it has changed.</param>
public sealed record HistoryChange(string Name, HistoryChangeKind Kind)
{
    /// <summary>The key in a dictionary, the element of a set, or the index in a list or a queue; otherwise null.</summary>
    public JsonElement? Key { get; init; }

    /// <summary>The new value. Null if that is null or has a <see cref="Digest"/>, for a removal, and in a set.</summary>
    public JsonElement? Value { get; init; }

    /// <summary>In place of a value of more than 4 KiB, the SHA-256 of its stored form, in hexadecimal; otherwise null.</summary>
    public string? Digest { get; init; }
}

/// <summary>The kind of a <see cref="HistoryChange"/>.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<HistoryChangeKind>))]
public enum HistoryChangeKind
{
    /// <summary>The value was added or replaced.</summary>
    Set,

    /// <summary>A state, an entry of a collection, or a retired member was removed.</summary>
    Removed,

    /// <summary>A collection has lost all its entries. Later changes may fill it again.</summary>
    Cleared,
}

/// <summary>An event in a <see cref="HistoryEntry"/>.</summary>
/// <param name="Position">The position at which subscribers got the event.</param>
/// <param name="Name">The <c>[Alias]</c> of the event's class, or else the name of that class.</param>
/// <param name="Data">The event, with the names that its members had then.</param>
/// <param name="Namespace">The namespace of that class; null if the name is an alias.</param>
public sealed record HistoryEvent(EventPosition Position, string Name, JsonElement Data, string? Namespace = null)
{
    /// <inheritdoc cref="GrainEventDocument.Stored"/>
    [JsonInclude]
    internal byte[]? Stored { get; init; }
}

/// <summary>The JSON of a history. Proofs contain it, so later versions must still read it.</summary>
internal static class HistoryJson
{
    private static readonly JsonSerializerOptions Options = new(ServiceJson.Options)
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        MaxDepth = StoredForm.MaxDepth, // a page has more levels around a value than a call has
    };

    public static byte[] Encode<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, Options);

    public static GrainHistoryPage Decode(ReadOnlySpan<byte> json) =>
        JsonSerializer.Deserialize<GrainHistoryPage>(json, Options) ?? throw new JsonException();
}
