using System.Text.Json;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An entry of an <see cref="EventLog"/>.</summary>
/// <inheritdoc cref="GrainEventDocument" path="/param"/>
internal sealed record StoredEvent(
    EventPosition Position,
    DateTimeOffset Time,
    string Key,
    string Name,
    Payload Data,
    string? Namespace = null
)
{
    /// <inheritdoc cref="GrainEventDocument.Publisher"/>
    public string? Publisher { get; init; }

    /// <summary>The <see cref="KnownTypes.NameOf"/> of a stream item or a generic event, for upgrade checks.</summary>
    public string? Class { get; init; }

    /// <summary>Converts the event for a subscriber. That needs no class of the application.</summary>
    public GrainEventDocument ToDocument()
    {
        var json = StoredForm.ToJson(Data.Bytes, dropsLabels: true);
        var hasLabels =
            Data.Bytes.Contains((byte)StoredForm.LabelMark) && StoredForm.ToJson(Data.Bytes).Length > json.Length;
        return new(Position, Time, Key, Name, JsonElement.Parse(json), Namespace)
        {
            Publisher = Publisher,
            Stored = hasLabels ? Data.Bytes : null,
        };
    }
}

/// <summary>
/// A bounded log of the latest events, which is part of the replicated state (ADR 0048). There is a log for each grain
/// class, for each stream namespace, for all calls of grain observers, and for changes to stored grain data. Each
/// subscriber remembers the position of the last event that it has read. Replicas do not track subscribers, so a slow
/// subscriber cannot cause backpressure.
/// </summary>
internal sealed class EventLog(ServiceState state, string log)
{
    /// <summary>How many bytes of events are kept in each log.</summary>
    public const int MaxBytes = 16 << 20;

    /// <summary>
    /// The name of the log of observer calls. The key of each event is the id of the observer's client.
    /// </summary>
    public const string Observers = "~observers";

    /// <summary>The name of the log in which the <see cref="ChangeFeed"/> lists changes to stored grain data.</summary>
    public const string Changes = "~changes";

    /// <summary>The prefix of the log name of a stream namespace.</summary>
    public const string Streams = "~stream:";

    private const int MaxEventBytes = 16 << 10;
    private const int OverheadBytes = 200; // what an entry takes in memory besides its value
    private const int MaxPageBytes = 48 << 10;
    private const int MaxPageEvents = 1000;
    private const string HeaderPrefix = "~events/";
    private const char AfterSlash = (char)('/' + 1);

    private readonly string _prefix = $"~event/{log}/"; // followed by the position, a slash, and the key
    private readonly string _header = HeaderPrefix + log;

    /// <summary>The position of the newest event; the default if there was none.</summary>
    public EventPosition Latest => Load().Latest;

    /// <summary>The events that are kept.</summary>
    public IEnumerable<StoredEvent> All => state.Range<StoredEvent>(_prefix).Select(static entry => entry.Value);

    /// <summary>The names of the logs that have ever had an event.</summary>
    public static IEnumerable<string> PublishersIn(ServiceState state) => state.Keys(HeaderPrefix);

    /// <summary>
    /// Returns the topics for which a reader waits, if it wants new events of one grain or stream key, or of all keys
    /// if the key is null. A topic is a name that <see cref="Append"/> reports in order to wake such readers.
    /// </summary>
    /// <remarks>
    /// A reader of one key is also woken whenever a quarter of the log's capacity has been written. The reader then
    /// advances its position. Otherwise the events of other keys would push that position out of the log, and the
    /// reader could not tell whether it had missed an event.
    /// </remarks>
    public string[] TopicsOf(string? key) => key is null ? [log] : [$"{log}/{key}", _header];

    /// <summary>Appends an event, and drops the oldest ones that no longer fit.</summary>
    /// <param name="topics">Receives the topics whose readers must be woken.</param>
    /// <exception cref="OperationRejectedException">The event is too large.</exception>
    public void Append(StoredEvent published, ICollection<string> topics)
    {
        var stored = StoredRecords.Encode(published);
        // A page must hold the event as JSON, where an escape takes six bytes.
        var size = stored.Length is > MaxEventBytes / 8 and <= MaxEventBytes
            ? ServiceJson.Encode(published.ToDocument() with { Stored = null }).Length
            : stored.Length;
        if (size > MaxEventBytes && log != Changes)
            throw new OperationRejectedException(
                $"The event {published.Name} takes {size} bytes, and the limit is {MaxEventBytes}. Publish what has changed, and let subscribers read the rest."
            );
        var (header, position) = (Load(), published.Position.ToSortable());
        var bytes = header.Bytes + stored.Length + OverheadBytes;
        var dropped = header.Dropped;
        var total = header.Total + stored.Length + OverheadBytes;
        state.PutBytes($"{_prefix}{position}/{published.Key}", stored);
        if (log != Changes)
        {
            state.PutBytes(IndexOf(published.Key) + position, [0]);
            topics.Add($"{log}/{published.Key}");
        }

        while (bytes > MaxBytes)
        {
            GrainMeter.Charge(3 * GrainTransaction.StepsPerEntry); // a large event displaces dozens of small ones
            var (entry, oldest) = state.RangeBytes(_prefix).First();
            var (at, key) = Split(entry[_prefix.Length..]);
            dropped = at > dropped ? at : dropped;
            state.Delete(entry);
            state.Delete(IndexOf(key) + at.ToSortable());
            bytes -= oldest.Length + OverheadBytes;
        }

        state.Put(_header, new Header(bytes, dropped, published.Position, total));
        topics.Add(log);
        if (total / (MaxBytes / 4) != header.Total / (MaxBytes / 4))
            topics.Add(_header);
    }

    /// <summary>
    /// Treats all events up to this position as dropped, so that a reader at an earlier position is told that it has
    /// missed events.
    /// </summary>
    public void Expire(EventPosition position) =>
        state.Put(_header, Load() with { Dropped = position, Latest = position });

    /// <summary>Reads the next page of events.</summary>
    /// <param name="key">The key whose events are read; null for all keys.</param>
    /// <param name="after">The subscriber's position; null for the oldest event that is kept.</param>
    /// <param name="limit">How many events at most.</param>
    /// <exception cref="OperationRejectedException">The position is beyond the newest event of every log.</exception>
    public EventPage Read(string? key, EventPosition? after, int limit = MaxPageEvents)
    {
        var header = Load();
        var position = after ?? header.Dropped;
        if (position < header.Dropped)
            return new([], header.Dropped, HasMore: false, IsExpired: true);
        if (position > header.Latest && !PublishersIn(state).Any(other => HasReached(other, position)))
            throw new OperationRejectedException(
                $"The cluster's events have not reached {position}, so that position is mistyped, of another cluster, or from before a recovery. The newest event of {log} is at {header.Latest}."
            );
        var events = new List<GrainEventDocument>();
        var bytes = 0;
        var from = position.ToSortable() + AfterSlash;
        foreach (
            var entry in key is null
                ? state.Keys(_prefix, from)
                : state.Keys(IndexOf(key), from).Select(indexed => $"{indexed}/{key}")
        )
        {
            if (bytes > MaxPageBytes || events.Count == limit)
                return new(events, events[^1].Position, HasMore: true, IsExpired: false);
            GrainMeter.Charge(GrainTransaction.StepsPerEntry);
            events.Add(state.Get<StoredEvent>(_prefix + entry)!.ToDocument());
            bytes += ServiceJson.Encode(events[^1]).Length;
        }

        return new(events, position > header.Latest ? position : header.Latest, HasMore: false, IsExpired: false);
    }

    private static (EventPosition Position, string Key) Split(string entry) =>
        entry.Split('/', 2) is [var position, var key]
            ? (EventPosition.Parse(position), key)
            : throw new FormatException($"{entry} is not the key of an event.");

    private bool HasReached(string other, EventPosition position)
    {
        GrainMeter.Charge(4 * GrainTransaction.StepsPerEntry); // for finding, loading and decoding a header
        return new EventLog(state, other).Latest >= position;
    }

    private string IndexOf(string key) => $"~event-of/{new GrainPath(log, key).Prefix}";

    private Header Load() => state.Get<Header>(_header) ?? new(0, default, default, 0);

    /// <param name="Dropped">The position of the newest event that is no longer kept.</param>
    /// <param name="Total">The bytes of all events ever appended, including the dropped events.</param>
    private sealed record Header(int Bytes, EventPosition Dropped, EventPosition Latest, long Total);
}
