namespace OrleansPbft.GrainStore;

/// <summary>An item of a stream, on its way to one subscriber.</summary>
/// <param name="Name">The <see cref="StreamPath"/>.</param>
/// <param name="Published">The item's position in its stream.</param>
/// <param name="Type">The short name of the stream's type argument.</param>
/// <param name="Error">
/// Null for the first delivery. If that delivery fails, the item is scheduled again with the error, for the
/// subscriber's error handler.
/// </param>
internal sealed record StreamItem(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    string Sender,
    EventPosition Published,
    string Type,
    Payload Item,
    string? Error = null
) : QueuedWork(Grain, Key, Name, Due, Position, Sender)
{
    /// <summary>
    /// If not null, this delivery also stands for the deliveries to the later explicit subscribers that the stream had
    /// at this revision of the state. Each is scheduled when its predecessor leaves the queue, at the next position. So
    /// the publisher writes the item once, however many grains subscribe.
    /// </summary>
    public long? SubscribersAsOf { get; init; }

    /// <summary>If above 0, this is the error for so many items that found no room to be held, from this one on.</summary>
    public long Missed { get; init; }

    /// <summary>The full name of the stream's type argument.</summary>
    public string Class { get; init; } = "";

    /// <summary>True if the item was sent because of an attribute. It is delivered even if an upgrade changes that.</summary>
    public bool IsImplicit { get; init; }

    public override string Method => "OnNextAsync";

    public override string Channel => $"stream {Name}";

    public override string Describe() => "delivery of a stream";

    public override ScheduledWork? AfterFailure(Instant now, string error) => GiveUp(error);

    public override ScheduledWork? GiveUp(string error) => Error is null ? this with { Error = error } : null;

    public override FailedWork Keep(string error) =>
        new(this with { Error = null }, Error ?? error, Missed, Discards: []);

    public override FailedWork Miss() =>
        new(
            this with
            {
                Item = Payload.Null,
                Error = null,
            },
            $"There was no room to keep them. The last one is the item at {Published}.",
            Missed: 1,
            Discards: []
        );

    /// <remarks>One error stands for all consecutive items that find no room.</remarks>
    public override ScheduledWork Behind(ScheduledWork last, bool isFull) =>
        !isFull ? this
        : last is StreamItem { Missed: > 0 } gap ? gap with { Missed = gap.Missed + 1 }
        : this with { Item = Payload.Null, Error = $"The earlier items were waiting for {Hold!.Cause}.", Missed = 1 };

    public override string? FindSubscriber(ServiceState state) =>
        new Subscriptions(state).Find(StreamPath.Parse(Name), Path)?.Origin;

    /// <summary>Returns the delivery of the same item to the next explicit subscriber; null if there is none.</summary>
    public override ScheduledWork? FindSuccessor(ServiceState state)
    {
        if (SubscribersAsOf is not { } revision)
            return null;
        Invariant.Require(this is { Error: null, Postponements: 0 }, "an item is passed to the next subscriber once");
        return new Subscriptions(state).FindNext(StreamPath.Parse(Name), after: Path, revision) is var (grain, key)
            ? this with
            {
                Grain = grain,
                Key = key,
                Position = Position with { Index = Position.Index + 1 },
            }
            : null;
    }
}
