using Orleans.Streams.Core;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Delivers one stream item to a replicated grain. If the item's delivery has already failed, delivers the error
/// instead.
/// </summary>
internal sealed class StreamDelivery(GrainActivation grain, StreamItem item) : IStreamSubscriptionHandleFactory
{
    private readonly StreamPath _stream = StreamPath.Parse(item.Name);
    private Func<Task>? _resumed;

    public StreamId StreamId => _stream.Id;

    public string ProviderName => OrleansStreams.ProviderName;

    public GuidId SubscriptionId => GuidId.GetGuidId(Subscriptions.IdOf(_stream, grain.Path));

    private bool KeepsWork => grain.Transaction.Format.KeepsWork;

    private bool KeepsUnhandled => grain.Transaction.Format.KeepsUnhandledItems;

    private OperationRejectedException Failure =>
        new(
            item.Missed > 0
                ? $"{grain.Path} has missed {Removal.DescribeCount(item.Missed, "item")} of the stream {_stream}, from {item.Published} on, because too many were held. {item.Error}"
            : KeepsUnhandled
                ? $"{grain.Path} has failed on the item at {item.Published} of the stream {_stream}. {item.Error}"
            : $"{grain.Path} has failed on the item at {item.Published} of the stream {_stream}, and will not get it again. {item.Error}"
        );

    public StreamSubscriptionHandle<T> Create<T>() =>
        new ReplicatedSubscription<T>(_stream, observer => _resumed = () => DeliverTo(observer));

    public async Task DeliverAsync()
    {
        var subscription = new Subscriptions(grain.Transaction.State).Find(_stream, grain.Path);
        if (subscription?.OnNext is null && grain.Instance is IStreamSubscriptionObserver observer)
            await observer.OnSubscribed(this);
        if (item.Error is not null && KeepsUnhandled)
            grain.Transaction.BeginErrorHandler();
        await (subscription?.OnNext is null ? _resumed?.Invoke() ?? DeliverToGrain() : DeliverTo(subscription));
    }

    private Task DeliverTo(Subscription subscription)
    {
        var callbacks = grain.Class.Callbacks;
        if (item.Error is not null)
            return subscription.OnError is null
                ? LeaveUnhandled()
                : GrainCallbacks.Invoke(callbacks.Get(subscription.OnError, parameters: 1), grain.Instance, Failure);
        var onNext = callbacks.Get(subscription.OnNext!, parameters: 2);
        return GrainCallbacks.Invoke(
            onNext,
            grain.Instance,
            Read(onNext.GetParameters()[0].ParameterType),
            OrleansStreams.TokenOf(item.Published)
        );
    }

    private Task DeliverTo<T>(IAsyncObserver<T> observer) =>
        item.Error is null ? observer.OnNextAsync((T)Read(typeof(T))!, OrleansStreams.TokenOf(item.Published))
        : KeepsWork && StreamObservers.DelegatesOf(observer) is (_, null) ? LeaveUnhandled()
        : observer.OnErrorAsync(Failure);

    /// <summary>Fails the delivery of an error that has no handler, so that the item is kept.</summary>
    private Task LeaveUnhandled() =>
        KeepsWork
            ? throw new OperationRejectedException($"{grain.Path} has no error handler for the stream {_stream}.")
            : Task.CompletedTask;

    private Task DeliverToGrain()
    {
        var callbacks = grain.Class.Callbacks;
        var chosen = new StreamReceiver(item).FindObserver(grain.Transaction, grain.Class)
            ?? (
                item.Error is not null && callbacks.Observers is [var first, ..]
                    ? first
                    : throw new StreamReceiver(item).NoObserver()
            );
        return item.Error is null
            ? GrainCallbacks.Invoke(
                MethodOf(nameof(IAsyncObserver<>.OnNextAsync)),
                grain.Instance,
                Read(chosen.GenericTypeArguments[0]),
                OrleansStreams.TokenOf(item.Published)
            )
            : GrainCallbacks.Invoke(MethodOf(nameof(IAsyncObserver<>.OnErrorAsync)), grain.Instance, Failure);

        MethodInfo MethodOf(string name) => chosen.GetMethod(name)!;
    }

    private object? Read(Type type)
    {
        var reader = grain.Transaction.Reader;
        if (
            item.Class is not ""
            && item.Class != KnownTypes.NameOf(type)
            && grain.Transaction.Classes.Find(GrainPath.Parse(item.Sender!)!.Value.Name) is { } publisher
            && publisher.KnownTypes.Find(item.Class) is { } published
        )
            reader = reader with
            {
                Unsent = new(RetiredMembers.NamesIn(publisher.Codecs.Of(published)), item.Type, type),
            };
        return reader.ReadPayload(grain.Class.Codecs.Of(type), item.Item, "The item");
    }
}
