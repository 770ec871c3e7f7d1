using Orleans.Streams;
using Orleans.Streams.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An item of a stream, on its way to one subscriber.</summary>
/// <param name="Name">The <see cref="StreamPath"/>.</param>
/// <param name="Published">The item's position in its stream.</param>
/// <param name="Type">The <see cref="TypeNames.DescribeByAlias"/> of the stream's type argument.</param>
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

    /// <summary>The <see cref="KnownTypes.NameOf"/> of the stream's type argument.</summary>
    public string Class { get; init; } = "";

    /// <summary>True if the item was sent because of an attribute. It is delivered even if an upgrade changes that.</summary>
    public bool IsImplicit { get; init; }

    public override string Method => nameof(IAsyncObserver<>.OnNextAsync);

    public override string Channel => $"stream {Name}";

    public override string Describe() => "delivery of a stream";

    public override ScheduledWork? AfterFailure(Instant now, string error) => GiveUp(error);

    public override ScheduledWork? GiveUp(string error) => Error is null ? this with { Error = error } : null;

    public override FailedWork Keep(string error) =>
        new(this with { Error = null }, Error ?? error, Missed, Discards: []);

    public override string? FindObstacleToRetry(GrainTransaction transaction) =>
        Published < new ErasureMark(transaction.State, GrainPath.Parse(Sender!)!.Value).Position
            ? "The item's publisher has erased its history since."
        : !IsImplicit && new Subscriptions(transaction.State).Find(StreamPath.Parse(Name), Path) is null
            ? $"{Path} no longer subscribes to the item's stream."
        : null;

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

    /// <remarks>A subscriber never could read an item if its observers and callbacks have not changed since that was published.</remarks>
    public override bool WasReadable(GrainTransaction transaction) =>
        transaction.Classes.Find(Grain) is not { } grain
        || new SchemaStore(transaction.State, transaction.Classes).HaveReadersChanged(grain, WaitingSince ?? Due)
        || (
            new Subscriptions(transaction.State).Find(StreamPath.Parse(Name), Path)?.OnNext is { } onNext
            && grain.Callbacks.FindInput(onNext) is null
        );

    public override string? FindSubscriber(ServiceState state) =>
        new Subscriptions(state).Find(StreamPath.Parse(Name), Path)?.Origin;

    public override ScheduledWork? FindSuccessor(ServiceState state) => new Subscriptions(state).NextDelivery(this);

    public override ScheduledWork OnDequeued(ServiceState state) => this with { SubscribersAsOf = null };

    public override void Run(GrainTransaction transaction)
    {
        var (grain, path) = transaction.Classes.Resolve(Path);
        var (sender, stream) = (GrainPath.Parse(Sender!), StreamPath.Parse(Name));
        if (!IsImplicit && !Subscriptions.IsImplicit(grain, path, stream))
        {
            if (new Subscriptions(transaction.State).Find(stream, path) is not { } subscription)
                return;
            if (FindRefusal(transaction, sender!.Value.Name, stream, grain, subscription) is { } refusal)
            {
                if (Error is null)
                    throw new OperationRejectedException(refusal);
                sender = null; // the error handler runs, but must not learn which grain published
            }
        }

        if (Error is null && IsRetired(transaction.Classes))
            throw new OperationRejectedException($"Its publisher has retired the class {Type}.");
        transaction.RunCallback(sender, instance => StreamDelivery.DeliverAsync(instance, this));
    }

    public override string? FindLoss(StoredStateCheck check) => check.FindLoss(Path, grain =>
        {
            if (Error is null && !IsRetired(check.Classes) && TypeAt(grain, check.Transaction) is { } type)
                check.Reader.ReadPayload(grain.Codecs.Of(type), Item, "its item");
        });

    /// <summary>Finds the <see cref="IAsyncObserver{T}"/> of the subscriber that gets the item; null if there is none.</summary>
    public Type? FindObserver(GrainTransaction transaction, GrainClass subscriber) =>
        new SchemaStore(transaction.State, transaction.Classes).HasLostObserver(subscriber, Type)
            ? null
            : subscriber.Callbacks.ObserverFor(Type, Class);

    public OperationRejectedException NoObserver() =>
        new(
            $"{Path} has no observer for the stream {Name}. Let its class implement IAsyncObserver<{Type}> or IStreamSubscriptionObserver, or give a renamed class [Alias(\"{Class}\")]."
        );

    /// <summary>
    /// Returns the reason why an explicitly subscribed grain may not receive a stream item; null if it may.
    /// </summary>
    /// <remarks>
    /// The client that made the grain subscribe may have chosen the stream. So the grain must not read more than that
    /// client could.
    /// </remarks>
    private static string? FindRefusal(
        GrainTransaction transaction,
        string publisherName,
        StreamPath stream,
        GrainClass subscriber,
        Subscription subscription
    )
    {
        var publisher = transaction.Classes.Find(publisherName);
        if (publisher?.AllowsSubscriber(subscriber) == true)
            return null;
        var reader = transaction.Readmit(subscription.Caller) is var (client, user)
            ? user ?? transaction.Clients.Find(client)
            : null;
        return publisher?.AllowsRead(GrainData.Events, reader, OwnerStore.Matches(stream.Key, reader)) == true
            ? null
            : $"The caller that made the subscription may not read the events of {publisherName}. That class needs an [AllowRead(GrainData.Events)] for the caller, or [AllowSubscribers(typeof({subscriber.Interface.Type.Name}))].";
    }

    private bool IsRetired(GrainClasses classes) =>
        classes.Find(GrainPath.Parse(Sender!)!.Value.Name)?.FindRetiredEvent(Type, Class) is not null;

    /// <summary>
    /// The type as which the subscriber reads the item; null if it has unsubscribed, or only its code could tell.
    /// </summary>
    /// <exception cref="OperationRejectedException">The subscriber has no method for the item.</exception>
    private Type? TypeAt(GrainClass subscriber, GrainTransaction transaction)
    {
        var stream = StreamPath.Parse(Name);
        var subscription = new Subscriptions(transaction.State).Find(stream, Path);
        if (subscription?.OnNext is { } onNext)
            return subscriber.Callbacks.Get(onNext, parameters: 2).GetParameters()[0].ParameterType;
        if (subscription is null && !IsImplicit && !Subscriptions.IsImplicit(subscriber, Path, stream))
            return null;
        return FindObserver(transaction, subscriber)?.GenericTypeArguments[0]
            ?? (subscriber.Type.IsAssignableTo(typeof(IStreamSubscriptionObserver)) ? null : throw NoObserver());
    }
}
