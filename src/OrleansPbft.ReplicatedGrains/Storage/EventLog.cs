using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The latest events of all grains of one class (ADR 0048). Replicas do not track subscribers, so a slow one cannot
/// cause backpressure.
/// </summary>
internal sealed class EventLog(ServiceState state, string grain)
{
    /// <summary>How many bytes of events are kept for each class.</summary>
    public const int MaxBytes = 16 << 20;

    private const int MaxEventBytes = 16 << 10;
    private const int OverheadBytes = 200; // what an entry takes in memory besides its value
    private const int MaxPageBytes = 48 << 10;
    private const int MaxScanned = 1000;
    private const string HeaderPrefix = "~events/";
    private const char AfterSlash = (char)('/' + 1);

    private readonly string _prefix = $"~event/{grain}/"; // then the position, a slash, and the grain's key
    private readonly string _header = HeaderPrefix + grain;

    /// <summary>The position of the newest event; the default if there was none.</summary>
    public EventPosition Latest => Load().Latest;

    /// <summary>The events that are kept.</summary>
    public IEnumerable<GrainEventDocument> All =>
        state.Range<GrainEventDocument>(_prefix).Select(static one => one.Value);

    /// <summary>The names of the grains that have ever published.</summary>
    public static IEnumerable<string> PublishersIn(ServiceState state) => state.Keys(HeaderPrefix);

    /// <summary>Appends an event, and drops the oldest ones that no longer fit.</summary>
    /// <exception cref="OperationRejectedException">It is too large.</exception>
    public void Append(GrainEventDocument published)
    {
        var json = ServiceJson.EncodeRecord(published);
        if (json.Length > MaxEventBytes)
            throw new OperationRejectedException(
                $"The event {published.Name} takes {json.Length} bytes, and the limit is {MaxEventBytes}. Publish what has changed, and let subscribers read the rest."
            );
        var header = Load();
        var (bytes, dropped) = (header.Bytes + json.Length + OverheadBytes, header.Dropped);
        state.PutJson($"{_prefix}{published.Position.ToSortable()}/{published.Key}", json);
        while (bytes > MaxBytes)
        {
            var (key, oldest) = state.RangeJson(_prefix).First();
            state.Delete(key);
            (bytes, dropped) = (bytes - oldest.Length - OverheadBytes, Split(key[_prefix.Length..]).Position);
        }

        state.Put(_header, new Header(bytes, dropped, published.Position));
    }

    /// <summary>Reads the next events, of one grain or of all.</summary>
    /// <param name="key">The grain's key; null for all.</param>
    /// <param name="after">The subscriber's position; null for the oldest event that is kept.</param>
    /// <exception cref="OperationRejectedException">The position is beyond the newest event of every class.</exception>
    public EventPage Read(string? key, EventPosition? after)
    {
        var header = Load();
        var position = after ?? header.Dropped;
        if (position < header.Dropped)
            return new([], header.Dropped, HasMore: false, IsExpired: true);
        if (position > header.Latest && !PublishersIn(state).Any(other => HasReached(other, position)))
            throw new OperationRejectedException(
                $"The cluster's events have not reached {position}, so that position is mistyped, of another cluster, or from before a recovery. The newest event of {grain} is at {header.Latest}."
            );
        var (events, bytes) = (new List<GrainEventDocument>(), 0);
        foreach (var entry in state.Keys(_prefix, from: position.ToSortable() + AfterSlash).Take(MaxScanned))
        {
            if (bytes > MaxPageBytes)
                break;
            GrainMeter.Charge(GrainTransaction.StepsPerEntry);
            (position, var publisher) = Split(entry);
            if (key is not null && publisher != key)
                continue;
            var json = state.FindJson(_prefix + entry)!.Value;
            events.Add(ServiceJson.Decode<GrainEventDocument>(json.Span));
            bytes += json.Length;
        }

        return new(events, position, HasMore: position < header.Latest, IsExpired: false);
    }

    private static (EventPosition Position, string Key) Split(string entry) =>
        entry.Split('/', 2) is [var position, var key]
            ? (EventPosition.Parse(position), key)
            : throw new FormatException($"{entry} is not the key of an event.");

    private bool HasReached(string other, EventPosition position)
    {
        GrainMeter.Charge(GrainTransaction.StepsPerEntry);
        return new EventLog(state, other).Latest >= position;
    }

    private Header Load() => state.Get<Header>(_header) ?? new(0, default, default);

    /// <param name="Dropped">The position of the newest event that is no longer kept.</param>
    private sealed record Header(int Bytes, EventPosition Dropped, EventPosition Latest);
}
