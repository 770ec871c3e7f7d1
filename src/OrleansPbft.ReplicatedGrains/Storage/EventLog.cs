using System.Globalization;
using System.Text;
using System.Text.Json;
using OrleansPbft.Core;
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
    public const string ErasedName = "$erased";

    /// <summary>What is left of an erased event. Subscribers may still resume at its position.</summary>
    public StoredEvent Erased => new(Position, Time, Key, ErasedName, Payload.Null);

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
/// <remarks>
/// <para>The log accepts only positions that it has had itself. So a position from another history, such as from before
/// a restore, stays invalid however far the log grows (see <see cref="GrainOperation.NextPosition"/>).</para>
/// <para>The events of other keys soon displace the last event of a quiet key. So the log keeps a <i>marker</i> with
/// the position of each key's last dropped event, which proves that a reader at that position has missed nothing. The
/// markers are limited too. They are written in generations, of which only the last two are kept.</para>
/// </remarks>
/// <param name="capacity">How many bytes of events are kept, and how many bytes of markers fill a generation.</param>
internal sealed class EventLog(ServiceState state, string log, int capacity = EventLog.MaxBytes)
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

    /// <summary>Precedes the name of a log in the key of its header.</summary>
    public const string HeaderPrefix = "~events/";

    public const string MarkerPrefix = "~event-dropped/";

    public const int MaxEventBytes = 16 << 10;

    private const int OverheadBytes = 200; // what an entry takes in memory besides its value
    private const int MaxPageBytes = 48 << 10;
    private const int MaxPageEvents = 1000;
    private const int MarkerBytes = 40; // what a marker takes besides its key
    private const char AfterSlash = (char)('/' + 1);

    private readonly string _prefix = $"~event/{log}/"; // followed by the position, a slash, and the key
    private readonly string _header = HeaderPrefix + log;
    private bool? _hasErasures; // usually false, which saves a look-up for each event

    /// <summary>The position of the newest event; the default if there was none.</summary>
    public EventPosition Latest => Load().Latest;

    /// <summary>The events that are kept, and not erased.</summary>
    public IEnumerable<StoredEvent> All =>
        state
            .Range<StoredEvent>(_prefix)
            .Select(entry => AsVisible(entry.Value))
            .Where(static published => published.Name != StoredEvent.ErasedName);

    /// <summary>The names of the logs that have ever had an event.</summary>
    public static IEnumerable<string> PublishersIn(ServiceState state) => state.Keys(HeaderPrefix);

    /// <summary>
    /// Returns the topics for which a reader waits, if it wants new events of one grain or stream key, or of all keys
    /// if the key is null. A topic is a name that <see cref="Append"/> reports in order to wake such readers.
    /// </summary>
    /// <remarks>
    /// A reader of one key is also woken when a generation of markers begins. The reader then advances its position to
    /// the start of that generation, so that the position outlasts the key's marker.
    /// </remarks>
    public string[] TopicsOf(string? key) => key is null ? [log] : [$"{log}/{key}", _header];

    /// <summary>
    /// Lists the keys of the kept events after a position, each with the text of its position. That is several times
    /// quicker than <see cref="Read"/>, because no event is decoded.
    /// </summary>
    public IEnumerable<(ReadOnlyMemory<char> Position, string Key)> KeysAfter(EventPosition position)
    {
        foreach (var entry in state.Keys(_prefix, position.ToSortable() + AfterSlash))
        {
            var slash = entry.IndexOf('/');
            yield return (entry.AsMemory(0, slash), entry[(slash + 1)..]);
        }
    }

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
        Invariant.RequireAbove(published.Position, header.Latest, "the positions in a log of events grow");
        var bytes = header.Bytes + stored.Length + OverheadBytes;
        var dropped = header.Dropped;
        var total = header.Total;
        state.PutBytes($"{_prefix}{position}/{published.Key}", stored);
        if (log != Changes)
        {
            state.PutBytes(IndexOf(published.Key) + position, [0]);
            topics.Add($"{log}/{published.Key}");
        }

        while (bytes > capacity)
        {
            GrainMeter.Charge(GrainPrices.StepsPerExpiredEvent); // a large event displaces dozens of small ones
            var (entry, oldest) = state.RangeBytes(_prefix).First();
            var (at, key) = Split(entry[_prefix.Length..]);
            dropped = at > dropped ? at : dropped;
            state.Delete(entry);
            var wasIndexed = state.Delete(IndexOf(key) + at.ToSortable());
            Invariant.Require(wasIndexed || log == Changes, "each event is indexed by its key");
            bytes -= oldest.Length + OverheadBytes;
            if (log != Changes)
                total += PutMarker(MarkersOf(header.Total / capacity) + key, at);
        }

        if (total / capacity > header.Total / capacity)
        {
            state.DeletePrefix(MarkersOf((header.Total / capacity) - 1));
            header = header with { Forgotten = header.GenerationStart, GenerationStart = dropped };
            topics.Add(_header);
        }

        state.Put(
            _header,
            header with
            {
                Bytes = bytes,
                Dropped = dropped,
                Latest = published.Position,
                Total = total,
            }
        );
        topics.Add(log);
    }

    /// <summary>
    /// Treats all events up to this position as dropped, so that a reader at an earlier position is told that it has
    /// missed events. The log must have no markers.
    /// </summary>
    public void Expire(EventPosition position) =>
        state.Put(_header, new Header(Load().Bytes, position, position, Total: 0, position, position));

    /// <summary>Erases the events of a key for all readers. The <see cref="HistorySweeper"/> then overwrites their rows.</summary>
    public void Erase(string key)
    {
        if (state.Keys(IndexOf(key)).Any())
            new HistorySweeper(state).EraseEvents(new(log, key), through: Latest);
        _hasErasures = null;
    }

    /// <summary>Returns the position of a key's next kept event; null if there is none.</summary>
    public EventPosition? FindNext(string key, EventPosition after) =>
        state.Keys(IndexOf(key), after.ToSortable() + AfterSlash).FirstOrDefault() is { } next
            ? EventPosition.Parse(next)
            : null;

    /// <summary>Removes the data from the row of a kept event, and returns how many bytes the row had.</summary>
    public int Overwrite(string key, EventPosition position)
    {
        var row = $"{_prefix}{position.ToSortable()}/{key}";
        var stored = state.FindBytes(row)!.Value;
        var erased = StoredRecords.Encode(StoredRecords.Decode<StoredEvent>(stored).Erased);
        var header = Load();
        state.PutBytes(row, erased);
        state.Put(_header, header with { Bytes = header.Bytes + erased.Length - stored.Length });
        return stored.Length;
    }

    /// <summary>Returns true if this log has had the position, and still keeps all later events.</summary>
    public bool Accepts(EventPosition position) => Accepts(Load(), position);

    /// <summary>
    /// Returns the position of a reader that has read all events of a key, or of all keys if the key is null. The
    /// position stays valid when the events of other keys are dropped.
    /// </summary>
    public EventPosition LatestOf(string? key)
    {
        if (key is null)
            return Latest;
        return state.Keys(IndexOf(key), isDescending: true).FirstOrDefault() is { } newest
            ? EventPosition.Parse(newest)
            : BoundsOf(Load(), key).Start;
    }

    /// <summary>Reads the next page of events.</summary>
    /// <param name="key">The key whose events are read; null for all keys.</param>
    /// <param name="after">The subscriber's position; null for the oldest event that is kept.</param>
    /// <param name="limit">How many events at most.</param>
    public EventPage Read(string? key, EventPosition? after, int limit = MaxPageEvents)
    {
        var header = Load();
        var (dropped, start) = BoundsOf(header, key);
        var position = after ?? start;
        if (position != dropped && position != start && !Accepts(header, position))
        {
            return position < header.Dropped
                ? new([], start, HasMore: false, IsExpired: true)
                : new([], LatestOf(key), HasMore: false, IsExpired: true, IsForeign: true);
        }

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
            GrainMeter.Charge(GrainPrices.StepsPerLookup);
            events.Add(
                AsVisible(state.GetExisting<StoredEvent>(_prefix + entry, "an indexed event is kept")).ToDocument()
            );
            bytes += ServiceJson.Encode(events[^1]).Length;
        }

        return new(events, events is [.., var last] ? last.Position : LatestOf(key), HasMore: false, IsExpired: false);
    }

    private static (EventPosition Position, string Key) Split(string entry) =>
        entry.Split('/', 2) is [var position, var key]
            ? (EventPosition.Parse(position), key)
            : throw new FormatException($"{entry} is not the key of an event.");

    private StoredEvent AsVisible(StoredEvent stored) =>
        (_hasErasures ??= state.Keys($"{HistorySweeper.Erasures}{log}/").Any())
        && stored.Position <= new HistorySweeper(state).FindErasure(new(log, stored.Key))?.Through
            ? stored.Erased
            : stored;

    private bool Accepts(Header header, EventPosition position) =>
        position == header.Latest
        || position == header.Dropped
        || (position > header.Dropped && state.Keys($"{_prefix}{position.ToSortable()}/").Any());

    /// <summary>
    /// Returns the two positions from which a reader gets all kept events of a key and misses none. No event of the key
    /// was dropped after <c>Dropped</c>. <c>Start</c> is the same or later, and stays valid for longer.
    /// </summary>
    private (EventPosition Dropped, EventPosition Start) BoundsOf(Header header, string? key)
    {
        if (key is null)
            return (header.Dropped, header.Dropped);
        var generation = header.Total / capacity;
        var marker = state.FindBytes(MarkersOf(generation) + key) ?? state.FindBytes(MarkersOf(generation - 1) + key);
        var dropped = marker is { } stored ? state.Decode<EventPosition>(stored) : header.Forgotten;
        return (dropped, dropped > header.GenerationStart ? dropped : header.GenerationStart);
    }

    /// <returns>By how many bytes the generation has grown.</returns>
    private int PutMarker(string marker, EventPosition dropped)
    {
        var isNew = !state.Contains(marker);
        state.Put(marker, dropped);
        return isNew ? Encoding.UTF8.GetByteCount(marker) + MarkerBytes : 0;
    }

    private string MarkersOf(long generation) =>
        string.Create(CultureInfo.InvariantCulture, $"{MarkerPrefix}{log}/{generation}/");

    private string IndexOf(string key) => $"~event-of/{new GrainPath(log, key).Prefix}";

    private Header Load() => state.Get<Header>(_header) ?? new(0, default, default, 0);

    /// <param name="Dropped">The position of the newest event that is no longer kept.</param>
    /// <param name="Total">The bytes of all markers ever added, which give the number of their generation.</param>
    /// <param name="GenerationStart">What <paramref name="Dropped"/> was when the current generation began.</param>
    /// <param name="Forgotten">The same for the previous generation. No event up to here has a marker.</param>
    private sealed record Header(
        int Bytes,
        EventPosition Dropped,
        EventPosition Latest,
        long Total,
        EventPosition GenerationStart = default,
        EventPosition Forgotten = default
    );
}
