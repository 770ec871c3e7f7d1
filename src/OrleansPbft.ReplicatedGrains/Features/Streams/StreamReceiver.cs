using Orleans.Streams.Core;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Decides whether and how the subscriber of a <see cref="StreamItem"/> gets it.</summary>
internal sealed class StreamReceiver(StreamItem item)
{
    public void Run(GrainTransaction transaction)
    {
        var (subscriber, path) = transaction.Classes.Resolve(item.Path);
        var (sender, stream) = (GrainPath.Parse(item.Sender!), StreamPath.Parse(item.Name));
        if (!item.IsImplicit && !Subscribers.IsImplicit(subscriber, path, stream))
        {
            if (new Subscriptions(transaction.State).Find(stream, path) is not { } subscription)
                return;
            if (FindRefusal(transaction, sender!.Value.Name, stream, subscriber, subscription) is { } refusal)
            {
                if (item.Error is null)
                    throw new OperationRejectedException(refusal);
                sender = null; // the error handler runs, but must not learn which grain published
            }
        }

        if (item.Error is null && IsRetired(transaction.Classes))
            throw new OperationRejectedException($"Its publisher has retired the class {item.Type}.");
        transaction.RunCallback(sender, grain => new StreamDelivery(grain, item).DeliverAsync());
    }

    public string? FindLoss(StoredStateCheck check) => check.FindLoss(item.Path, grain =>
        {
            if (item.Error is null && !IsRetired(check.Classes) && TypeAt(grain, check.Transaction) is { } type)
                check.Reader.ReadPayload(grain.Codecs.Of(type), item.Item, "its item");
        });

    /// <summary>False if no upgrade is to blame for a loss, so that waiting would not help.</summary>
    /// <remarks>A subscriber never could read an item if its observers and callbacks have not changed since that was published.</remarks>
    public bool WasReadable(GrainTransaction transaction) =>
        transaction.Classes.Find(item.Grain) is not { } grain
        || new SchemaStore(transaction.State, transaction.Classes).HaveReadersChanged(
            grain,
            item.WaitingSince ?? item.Due
        )
        || (
            new Subscriptions(transaction.State).Find(StreamPath.Parse(item.Name), item.Path)?.OnNext is { } onNext
            && grain.Callbacks.FindInput(onNext) is null
        );

    /// <summary>Says why a kept item must not be delivered any more; null if it may be retried.</summary>
    public string? FindObstacleToRetry(GrainTransaction transaction) =>
        item.Published < new ErasureMark(transaction.State, GrainPath.Parse(item.Sender!)!.Value).Position
            ? "The item's publisher has erased its history since."
        : HasLostPublisher(transaction) ? "The type of the item's publisher was removed since."
        : !item.IsImplicit && new Subscriptions(transaction.State).Find(StreamPath.Parse(item.Name), item.Path) is null
            ? $"{item.Path} no longer subscribes to the item's stream."
        : null;

    /// <summary>True if the publisher's type was removed, so that nothing tells whether the publisher has erased the item.</summary>
    public bool HasLostPublisher(GrainTransaction transaction) =>
        transaction.Format.RefusesRemovedPublishers
        && (
            transaction.Classes.Find(GrainPath.Parse(item.Sender!)!.Value.Name) is not { } publisher
            || new RemovedPast(transaction.State, publisher).WasTypeRemovedAfter(
                item.WaitingSince ?? item.Due,
                item.Published.Sequence.Value
            )
        );

    /// <summary>Finds the <see cref="IAsyncObserver{T}"/> of the subscriber that gets the item; null if there is none.</summary>
    public Type? FindObserver(GrainTransaction transaction, GrainClass subscriber) =>
        new SchemaStore(transaction.State, transaction.Classes).HasLostObserver(subscriber, item.Type)
            ? null
            : subscriber.Callbacks.ObserverFor(item.Type, item.Class);

    public OperationRejectedException NoObserver() =>
        new(
            $"{item.Path} has no observer for the stream {item.Name}. Let its class implement IAsyncObserver<{item.Type}> or IStreamSubscriptionObserver, or give a renamed class [Alias(\"{item.Class}\")]."
        );

    /// <summary>Returns the reason why an explicitly subscribed grain may not receive a stream item; null if it may.</summary>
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
        return publisher?.AllowsRead(GrainData.Events, reader, OwnerRows.Matches(stream.Key, reader)) == true
            ? null
            : $"The caller that made the subscription may not read the events of {publisherName}. That class needs an [AllowRead(GrainData.Events)] for the caller, or [AllowSubscribers(typeof({subscriber.Interface.Type.Name}))].";
    }

    private bool IsRetired(GrainClasses classes) =>
        classes.Find(GrainPath.Parse(item.Sender!)!.Value.Name)?.FindRetiredEvent(item.Type, item.Class) is not null;

    /// <summary>The type as which the subscriber reads the item; null if it has unsubscribed, or only its code could tell.</summary>
    /// <exception cref="OperationRejectedException">The subscriber has no method for the item.</exception>
    private Type? TypeAt(GrainClass subscriber, GrainTransaction transaction)
    {
        var stream = StreamPath.Parse(item.Name);
        var subscription = new Subscriptions(transaction.State).Find(stream, item.Path);
        if (subscription?.OnNext is { } onNext)
            return subscriber.Callbacks.Get(onNext, parameters: 2).GetParameters()[0].ParameterType;
        if (subscription is null && !item.IsImplicit && !Subscribers.IsImplicit(subscriber, item.Path, stream))
            return null;
        return FindObserver(transaction, subscriber)?.GenericTypeArguments[0]
            ?? (subscriber.Type.IsAssignableTo(typeof(IStreamSubscriptionObserver)) ? null : throw NoObserver());
    }
}
