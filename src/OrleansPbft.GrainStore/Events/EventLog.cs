namespace OrleansPbft.GrainStore;

/// <summary>
/// A bounded log of the latest events, which is part of the replicated state
/// (docs/internals/features.md#events-and-streams). There is a log for each grain class, for each stream namespace, for
/// all calls of grain observers, and for changes to stored grain data. Each subscriber remembers the position of the
/// last event that it has read. Replicas do not track subscribers, so a slow subscriber cannot cause backpressure.
/// </summary>
/// <remarks>
/// <para>The log accepts only positions that it has issued itself. So any other position, such as one that a restore
/// has lost, stays invalid however far the log grows.</para>
/// <para>The events are in <see cref="EventSegments"/>. For the readers of one key, each event links to the previous
/// event of its key, and the key's <i>marker</i> has the newest. Every 16th event of a key also has a row in an index,
/// so that no reader follows many links. The marker of a stored grain is in its <see cref="GrainMetadata"/>,
/// and any other marker is the only row that its event adds to a checkpoint.</para>
/// <para>The events of other keys soon displace the last event of a quiet key. Its marker then proves that a reader at
/// that position has missed nothing. The markers are limited too. They are written in generations, of which only the
/// last two are kept.</para>
/// </remarks>
/// <param name="capacity">How many bytes of events are kept, and how many bytes of markers fill a generation.</param>
internal sealed class EventLog(ServiceState state, string log, int capacity = EventLog.MaxBytes)
{
    /// <summary>How many bytes of events are kept in each log.</summary>
    public const int MaxBytes = 16 << 20;

    /// <summary>Precedes the name of a log in the key of its header.</summary>
    public const string HeaderPrefix = "~events/";

    public const string MarkerPrefix = "~event-last/";

    public const string IndexPrefix = "~event-of/";

    public const int MaxEventBytes = 16 << 10;

    private const int OverheadBytes = 200; // counts for each event, and so limits their number
    private const int MaxPageBytes = 112 << 10;
    private const int PageOverheadBytes = 256; // the JSON around the events
    private const int MaxPageEvents = 1000;
    private const int MarkerBytes = 40; // what a marker takes besides its key
    private const int MaxSegmentBytes = 1 << 10; // each append copies the segment
    private const int MinSegments = 16; // in a full log
    private const int IndexInterval = 16;
    private const string MarkerName = "event";

    private readonly EventSegments _segments = new(state, log);
    private readonly string _header = HeaderPrefix + log;

    /// <summary>The position of the newest event; the default if there was none.</summary>
    public EventPosition Latest => Load().Latest;

    /// <summary>The events that are kept, and not erased.</summary>
    public IEnumerable<StoredEvent> All =>
        AsVisible(After(default)).Where(static published => published.Name != StoredEvent.ErasedName);

    private bool IsOfGrains => log is not ['~', ..];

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

    /// <summary>Enumerates the kept events after a position, including those that wait for their erasure.</summary>
    public IEnumerable<StoredEvent> After(EventPosition position)
    {
        var header = Load();
        if (Max(position, header.Dropped) >= header.Latest)
            yield break;
        var segment = _segments.Find(position, header.Head, header.Tail);
        for (; ; segment = _segments.Load(segment.Number + 1))
        {
            foreach (var published in segment.Events.Where(candidate => candidate.Position > position))
                yield return published;
            if (segment.Number == header.Tail)
                yield break;
        }
    }

    /// <summary>Appends an event, and drops the oldest ones that no longer fit.</summary>
    /// <param name="topics">Receives the topics whose readers must be woken.</param>
    /// <param name="usesMetadata">True to keep a grain's marker in its metadata, until <see cref="ReleaseMarker"/>.</param>
    /// <exception cref="OperationRejectedException">The event is too large.</exception>
    public void Append(
        StoredEvent published,
        ICollection<string> topics,
        bool isReadByKey = true,
        bool usesMetadata = false
    )
    {
        var header = Load();
        Invariant.RequireAbove(published.Position, header.Latest, "the positions in a log of events grow");
        var stored = isReadByKey ? Link(header, published, topics, usesMetadata) : StoredEvent.Format.Encode(published);
        while (!_segments.TryAppend(header.Tail, stored, Math.Min(MaxSegmentBytes, capacity / MinSegments)))
            header.Tail++;
        header.Latest = published.Position;
        header.Bytes += stored.Length + OverheadBytes;
        while (header.Bytes > capacity && header.Head < header.Tail)
            DropOldest(header);

        // The second condition keeps the marker of every kept event.
        if (header.GenerationBytes >= capacity && header.GenerationStart <= header.Dropped)
        {
            BeginGeneration(header);
            topics.Add(_header);
        }

        state.Put(_header, header);
        topics.Add(log);
    }

    /// <summary>Moves the marker of a grain that does not exist from its metadata to its generation, with which it will expire.</summary>
    public void ReleaseMarker(string key)
    {
        if (FindInMetadata(key) is not { } marker)
            return;
        var header = Load();
        new GrainMetadata(state, new(log, key)).Set(MarkerName, null);
        if (marker.Position > header.Forgotten)
            state.Put(MarkerKeyOf(header.Generation - (marker.Position > header.GenerationStart ? 0 : 1), key), marker);
    }

    /// <summary>Begins an empty log at a position, so that a reader at an earlier one is told that it has missed events.</summary>
    public void Expire(EventPosition position)
    {
        Invariant.RequireEqual(Load().Bytes, 0, "only an empty log begins anew");
        state.Put(
            _header,
            new EventLogHeader
            {
                Dropped = position,
                Latest = position,
                GenerationStart = position,
                Forgotten = position,
            }
        );
    }

    /// <summary>Erases the events of a key for all readers. The <see cref="EventEraser"/> then overwrites them.</summary>
    public void Erase(string key)
    {
        var header = Load();
        if (MarkerOf(header, key).Position <= header.Dropped)
            return;
        new EventEraser(state).Add(new(log, key), through: header.Latest);
        header.Erased = header.Latest;
        state.Put(_header, header);
    }

    /// <summary>Returns a key's next kept events, up to the first indexed event. Empty if there are none.</summary>
    public Stack<StoredEvent> FindNext(string key, EventPosition after)
    {
        var header = Load();
        after = Max(after, header.Dropped);
        var (link, count) = MarkerOf(header, key);
        if (
            link > after
            && count > IndexInterval
            && state.Keys(IndexOf(key), after.ToSortable() + '\0').FirstOrDefault() is { } indexed
        )
            link = EventPosition.Parse(indexed);

        Stack<StoredEvent> events = [];
        for (EventSegment? segment = null; link > after; link = events.Peek().Previous)
        {
            if (segment is null || link < segment.Events[0].Position)
                segment = _segments.Find(link, header.Head, (segment?.Number - 1) ?? header.Tail);
            events.Push(segment.Events[segment.IndexOf(link)]);
        }

        Invariant.Require(events.Count <= IndexInterval, "the index limits the links that a reader follows");
        return events;
    }

    /// <summary>Removes the data of a kept event, and returns how many bytes its segment had.</summary>
    public int Overwrite(EventPosition position)
    {
        var header = Load();
        var segment = _segments.Find(position, header.Head, header.Tail);
        ref var published = ref segment.Events[segment.IndexOf(position)];
        published = published.Erased;
        header.Bytes += _segments.Save(segment);
        state.Put(_header, header);
        return segment.Bytes;
    }

    /// <summary>Returns true if this log has had the position, and still keeps all later events.</summary>
    public bool Accepts(EventPosition position) => Accepts(Load(), position);

    /// <summary>
    /// Returns the position of a reader that has read all events of a key, or of all keys if the key is null. The
    /// position stays valid when the events of other keys are dropped.
    /// </summary>
    public EventPosition LatestOf(string? key)
    {
        var header = Load();
        return key is null ? header.Latest : Max(MarkerOf(header, key).Position, header.GenerationStart);
    }

    /// <summary>Reads the next page of events.</summary>
    /// <param name="key">The key whose events are read; null for all keys.</param>
    /// <param name="after">The subscriber's position; null for the oldest event that is kept.</param>
    /// <param name="maxResultBytes">The limit of the page as JSON. Only a page of one event may exceed it.</param>
    /// <param name="show">
    /// Gives an event as the reader may see it, or null to leave it out. It counts as read, so a page may be empty and have more.
    /// </param>
    /// <param name="findRetired">Gives an event's <see cref="GrainEventDocument.Retired"/>.</param>
    public EventPage Read(
        string? key,
        EventPosition? after,
        int maxResultBytes = int.MaxValue,
        Func<StoredEvent, StoredEvent?>? show = null,
        Func<StoredEvent, string[]?>? findRetired = null
    )
    {
        if (after is { } position && FindRefusal(key, position) is { } refusal)
            return refusal;
        List<GrainEventDocument> events = [];
        var (room, count, last) = (
            Math.Min(MaxPageBytes, maxResultBytes - PageOverheadBytes),
            0,
            default(EventPosition)
        );
        foreach (var published in AsVisible(key is null ? After(after ?? default) : After(key, after ?? default)))
        {
            CallBudget.Current?.Charge(GrainPrices.StepsPerLookup);
            var shown = show is null ? published : show(published);
            var document = (shown ?? published).ToDocument() with
            {
                Retired = shown is null ? null : findRetired?.Invoke(shown),
            };
            room -= document.GetMaxJsonBytes();
            if (count > 0 && (room < 0 || count == MaxPageEvents))
                return new(events, last, HasMore: true, IsExpired: false);
            (count, last) = (count + 1, published.Position);
            if (shown is not null)
                events.Add(document);
        }

        return new(events, LatestOf(key), HasMore: false, IsExpired: false);
    }

    /// <summary>True if <see cref="Read"/> would accept the position, and find no event.</summary>
    public bool IsAtEnd(string? key, EventPosition position) =>
        position >= (key is null ? Latest : MarkerOf(Load(), key).Position) && FindRefusal(key, position) is null;

    /// <summary>Returns the page for a reader that may have missed events; null if it has missed none.</summary>
    public EventPage? FindRefusal(string? key, EventPosition position)
    {
        var header = Load();
        if (key is not null && position == MarkerOf(header, key).Position)
            return null; // most readers of a key are here, and need no segment
        if (Accepts(header, position))
            return null;
        if (position > header.Dropped)
            return new([], LatestOf(key), HasMore: false, IsExpired: true, IsForeign: true);

        // A reader after the key's last dropped event has missed nothing. But the log must know its position.
        var dropped =
            key is null ? header.Dropped
            : FindNext(key, header.Dropped).TryPeek(out var oldest) ? oldest.Previous
            : MarkerOf(header, key).Position;
        var valid = Array.FindAll([dropped, header.Forgotten, header.GenerationStart], known =>
            known >= dropped && known <= header.Dropped
        );
        return valid.Contains(position) ? null : new([], valid.Max(), HasMore: false, IsExpired: true);
    }

    private static EventPosition Max(EventPosition left, EventPosition right) => left > right ? left : right;

    private static bool IsIndexed(StoredEvent published) =>
        published.Number > 0 && published.Number % IndexInterval == 0;

    private static byte[] EncodeLimited(StoredEvent published)
    {
        var stored = StoredEvent.Format.Encode(published);
        // A page must hold the event as JSON, where an escape takes six bytes.
        var size = stored.Length is > MaxEventBytes / 8 and <= MaxEventBytes
            ? ServiceJson.Encode(published.ToDocument() with { Stored = null }).Length
            : stored.Length;
        return size <= MaxEventBytes
            ? stored
            : throw new OperationRejectedException(
                $"The event {published.Name} is {size} bytes long, and the limit is {MaxEventBytes}. Publish what has changed, and let subscribers read the rest."
            );
    }

    private IEnumerable<StoredEvent> After(string key, EventPosition position)
    {
        while (FindNext(key, position) is { Count: > 0 } events)
        {
            foreach (var published in events)
            {
                position = published.Position;
                yield return published;
            }
        }
    }

    /// <summary>Makes an event the newest of its key, and returns it encoded.</summary>
    private byte[] Link(EventLogHeader header, StoredEvent published, ICollection<string> topics, bool usesMetadata)
    {
        var previous = MarkerOf(header, published.Key);
        published = published with { Previous = previous.Position, Number = previous.Number + 1 };
        var stored = EncodeLimited(published); // before any write, because a grain may catch the refusal
        var (row, marker) = (
            MarkerKeyOf(header.Generation, published.Key),
            new EventMarker(published.Position, published.Number)
        );
        if (usesMetadata && IsOfGrains)
            new GrainMetadata(state, new(log, published.Key)).Set(MarkerName, state.Encode(EventMarker.Format, marker));
        else
            state.Put(row, marker);
        if (previous.Position <= header.GenerationStart)
            header.GenerationBytes += Encoding.UTF8.GetByteCount(row) + MarkerBytes;
        if (IsIndexed(published))
            state.PutBytes(IndexKeyOf(published), [0]);
        topics.Add($"{log}/{published.Key}");
        return stored;
    }

    private void DropOldest(EventLogHeader header)
    {
        var oldest = _segments.Load(header.Head++);
        var indexed = Array.FindAll(oldest.Events, IsIndexed);
        CallBudget.Current?.Charge(GrainPrices.StepsPerExpiredEvent * (1 + indexed.Length));
        foreach (var published in indexed)
            state.DeleteExisting(IndexKeyOf(published), "the index has its share of a key's events");
        _segments.Delete(oldest);
        header.Bytes -= oldest.Bytes + (OverheadBytes * oldest.Events.Length);
        header.Dropped = oldest.Events[^1].Position;
    }

    private void BeginGeneration(EventLogHeader header)
    {
        state.DeletePrefix(MarkerKeyOf(header.Generation - 1, key: ""));
        header.Generation++;
        header.GenerationBytes = 0;
        header.Forgotten = header.GenerationStart;
        header.GenerationStart = header.Latest;
    }

    private IEnumerable<StoredEvent> AsVisible(IEnumerable<StoredEvent> events)
    {
        var erased = Load().Erased;
        return events.Select(stored =>
            stored.Position <= erased && stored.Position <= new EventEraser(state).Find(new(log, stored.Key))?.Through
                ? stored.Erased
                : stored
        );
    }

    private bool Accepts(EventLogHeader header, EventPosition position) =>
        position == header.Latest
        || position == header.Dropped
        || (
            position > header.Dropped
            && position < header.Latest
            && _segments.Find(position, header.Head, header.Tail).IndexOf(position) >= 0
        );

    /// <remarks>A marker in the metadata counts exactly as long as its row would have lasted.</remarks>
    private EventMarker MarkerOf(EventLogHeader header, string key) =>
        (
            FindInMetadata(key)
            ?? state.Get(EventMarker.Format, MarkerKeyOf(header.Generation, key))
            ?? (header.Generation > 0 ? state.Get(EventMarker.Format, MarkerKeyOf(header.Generation - 1, key)) : null)
        )
            is { } marker
        && marker.Position > header.Forgotten
            ? marker
            : new(header.Forgotten, Number: 0);

    private EventMarker? FindInMetadata(string key) =>
        IsOfGrains && new GrainMetadata(state, new(log, key)).Find(MarkerName) is { } stored
            ? state.Decode(EventMarker.Format, stored)
            : null;

    private string MarkerKeyOf(long generation, string key) =>
        string.Create(CultureInfo.InvariantCulture, $"{MarkerPrefix}{log}/{generation}/{key}");

    private string IndexOf(string key) => IndexPrefix + new GrainPath(log, key).Prefix;

    private string IndexKeyOf(StoredEvent published) => IndexOf(published.Key) + published.Position.ToSortable();

    private EventLogHeader Load() => state.Get(EventLogHeader.Format, _header) ?? new();
}
