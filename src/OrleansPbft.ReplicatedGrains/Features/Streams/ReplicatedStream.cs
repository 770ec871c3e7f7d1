namespace OrleansPbft.ReplicatedGrains;

/// <summary>The stateless stream provider that a replicated grain gets, whichever provider name it asks for.</summary>
internal sealed class ReplicatedStreamProvider : IStreamProvider, IKeyedServiceProvider
{
    public static ReplicatedStreamProvider Services { get; } = new();

    public string Name => OrleansStreams.ProviderName;

    public bool IsRewindable => false;

    public IAsyncStream<T> GetStream<T>(StreamId streamId) => new ReplicatedStream<T>(OrleansStreams.PathOf(streamId));

    public object? GetService(Type serviceType) => null;

    public object? GetKeyedService(Type serviceType, object? serviceKey) =>
        serviceType == typeof(IStreamProvider) ? this : null;

    public object GetRequiredKeyedService(Type serviceType, object? serviceKey) =>
        GetKeyedService(serviceType, serviceKey)
        ?? throw new NotSupportedException("A replicated grain gets its services through its constructor.");
}

/// <summary>A stream as replicated grains see it. Its methods publish or subscribe on behalf of the currently running grain.</summary>
internal sealed class ReplicatedStream<T>(StreamPath path) : AsyncStream<T>(path)
{
    public override bool IsRewindable => false;

    /// <summary>
    /// Appends an item to the event log that clients read, and schedules a delivery to each subscribed replicated
    /// grain.
    /// </summary>
    public override Task OnNextAsync(T item, StreamSequenceToken? token = null)
    {
        var grain = GrainTransaction.Running;
        if (
            Path.Namespace == Disclosure.Stream
            && grain.Class.Type.FullName != "OrleansPbft.Circles.CircleGrain"
            && !TypeNames.IsOurs(grain.Class.Type)
        )
            throw new OperationRejectedException(
                $"Only circles publish to '{Disclosure.Stream}'. Use another namespace."
            );
        var (transaction, type) = (grain.Transaction, TypeNames.DescribeByAlias(typeof(T)));
        var codec = grain.Class.Codecs.Of<T>();
        var data = ValueWriter.ToPayload(codec, item, "The item");
        var isComplete = true;
        var missing = NullCheck.Of(codec).FindNull(item, ref isComplete);
        if (missing is null && !isComplete)
            missing = NullCheck
                .Of(codec)
                .FindNull(transaction.Reader.ReadPayload(codec, data, "The item"), ref isComplete);
        if (missing is not null)
            throw new OperationRejectedException(
                $"The stream's {type}{missing} is null. Pass a value, or declare that part with a question mark."
            );
        // Steps that can fail come before the first write, because the grain may catch the exception and continue.
        var subscribers = new Subscriptions(transaction.State).SubscribersOf(Path, transaction.Classes);
        foreach (var subscriber in subscribers.Implicit.Concat(subscribers.Explicit))
            grain.Class.RequireReaches(transaction.Classes.Find(subscriber.Name) ?? grain.Class);
        var stored = new StoredEvent(default, default, Path.Key, type, data)
        {
            Publisher = grain.Path.Name,
            Class = KnownTypes.NameOf(typeof(T)),
            Sender = transaction.Format.MarksErasures && grain.Path.Key != Path.Key ? $"{grain.Path}" : null,
        };
        EventFeature.RequireNotRetired(grain.Class, stored);
        transaction.UseSchema(grain.Class, MessageSlot.OfEvent(typeof(T)));
        var published = EventFeature.Append(transaction, Path.Log, stored);
        foreach (var (index, (name, key)) in subscribers.Explicit.Concat(subscribers.Implicit).Index())
        {
            // The publisher pays for each delivery, and reserves a position for it. But among the explicit subscribers,
            // only the first has its delivery stored now.
            var scheduled = transaction.ChangeWork(key.Length + (data.Bytes.Length / 4));
            var position = transaction.Ordered.NextPosition();
            var isExplicit = index < subscribers.Explicit.Length;
            if (isExplicit && index > 0)
                continue;
            if (!isExplicit)
                transaction.UseSchema(transaction.Classes.Get(name));
            scheduled.Add(
                new StreamItem(
                    name,
                    key,
                    $"{Path}",
                    transaction.Timestamp.Microseconds,
                    position,
                    $"{grain.Path}",
                    published,
                    type,
                    data
                )
                {
                    Origin = transaction.Origin,
                    Class = stored.Class,
                    IsImplicit = !isExplicit,
                    SubscribersAsOf = isExplicit ? transaction.State.Revision : null,
                }
            );
        }

        return Task.CompletedTask;
    }

    /// <summary>Throws at once, as for one item. A grain that discards the task would not notice a refused item.</summary>
    public override Task OnNextBatchAsync(IEnumerable<T> batch, StreamSequenceToken? token = null)
    {
        var published = base.OnNextBatchAsync(batch, token);
        if (GrainTransaction.Current?.Format.FailsIfUnhandled == true)
            published.GetAwaiter().GetResult(); // the task is complete, so this only rethrows its exception
        return published;
    }

    /// <summary>Subscribes the running grain, replacing its earlier subscription to this stream.</summary>
    public override Task<StreamSubscriptionHandle<T>> SubscribeAsync(
        IAsyncObserver<T> observer,
        StreamSequenceToken? token
    ) =>
        token is null
            ? Subscribe(observer, isResumed: false)
            : throw new OperationRejectedException("A replicated grain misses no item, so it resumes without a token.");

    /// <param name="isResumed">
    /// True if an existing subscription is resumed. Items are then still checked against the read rights of the client
    /// that made the subscription, whichever client calls now.
    /// </param>
    public Task<StreamSubscriptionHandle<T>> Subscribe(IAsyncObserver<T> observer, bool isResumed)
    {
        var grain = GrainTransaction.Running;
        var (callbacks, instance) = (grain.Class.Callbacks, grain.Instance);
        Subscription subscription =
            ReferenceEquals(observer, instance) ? new(OnNext: null, OnError: null)
            : StreamObservers.DelegatesOf(observer) is var (onNext, onError)
                ? new(callbacks.NameOf(onNext, instance), onError is null ? null : callbacks.NameOf(onError, instance))
            : throw new OperationRejectedException(
                "No observer stays in memory. Pass the grain itself, or one of its methods."
            );
        grain.Transaction.ChangeWork(Path.Key.Length);
        if (subscription.OnNext is { } callback)
            grain.Transaction.UseSchema(grain.Class, new(SchemaKind.Callback, callback));
        var subscriptions = new Subscriptions(grain.Transaction.State);
        var (caller, origin) = (grain.Transaction.StoredCaller, grain.Transaction.Origin);
        if ((isResumed || caller is null) && subscriptions.Find(Path, grain.Path) is { } earlier)
            (caller, origin) = (earlier.Caller, earlier.Origin);
        subscriptions.Set(Path, grain.Path, subscription with { Caller = caller, Origin = origin });
        return Task.FromResult<StreamSubscriptionHandle<T>>(new ReplicatedSubscription<T>(Path));
    }

    public override Task<IList<StreamSubscriptionHandle<T>>> GetAllSubscriptionHandles()
    {
        var grain = GrainTransaction.Running;
        return Task.FromResult<IList<StreamSubscriptionHandle<T>>>(
            new Subscriptions(grain.Transaction.State).Includes(grain.Class, grain.Path, Path)
                ? [new ReplicatedSubscription<T>(Path)]
                : []
        );
    }
}

/// <summary>The subscription of the running grain to a stream.</summary>
/// <param name="onResumed">
/// Set only for the handle that a grain gets through Orleans' <c>IStreamSubscriptionObserver.OnSubscribed</c> while an
/// item is being delivered. Resuming that handle stores no subscription. It passes the grain's observer to this
/// callback, so that the observer can receive the item.
/// </param>
internal sealed class ReplicatedSubscription<T>(StreamPath path, Action<IAsyncObserver<T>>? onResumed = null)
    : StreamSubscriptionHandle<T>
{
    public override StreamId StreamId => path.Id;

    public override string ProviderName => OrleansStreams.ProviderName;

    public override Guid HandleId => Subscriptions.IdOf(path, GrainTransaction.Running.Path);

    public override Task UnsubscribeAsync()
    {
        var grain = GrainTransaction.Running;
        if (Subscribers.IsImplicit(grain.Class, grain.Path, path))
            throw new OperationRejectedException(
                $"{grain.Path} subscribes to {path} by an attribute, so it cannot unsubscribe."
            );
        grain.Transaction.ChangeWork(path.Key.Length);
        new Subscriptions(grain.Transaction.State).Remove(path, grain.Path);
        return Task.CompletedTask;
    }

    public override Task<StreamSubscriptionHandle<T>> ResumeAsync(
        IAsyncObserver<T> observer,
        StreamSequenceToken? token = null
    )
    {
        if (onResumed is null)
            return new ReplicatedStream<T>(path).Subscribe(observer, isResumed: true);
        onResumed(observer);
        return Task.FromResult<StreamSubscriptionHandle<T>>(this);
    }

    public override Task<StreamSubscriptionHandle<T>> ResumeAsync(
        IAsyncBatchObserver<T> observer,
        StreamSequenceToken? token = null
    ) => throw StreamObservers.NoBatches();

    public override bool Equals(StreamSubscriptionHandle<T>? other) =>
        other is ReplicatedSubscription<T> && $"{other}" == $"{this}";

    public override bool Equals(object? obj) => Equals(obj as StreamSubscriptionHandle<T>);

    public override int GetHashCode() => StreamId.GetHashCode();

    public override string ToString() => path.ToString();
}

/// <summary>Serializes a stream or a subscription handle as its <see cref="StreamPath"/>.</summary>
internal sealed class StreamCodec<TDeclared, T> : ScalarCodec<TDeclared>
{
    public override string Format(TDeclared value) =>
        value is AsyncStream<T> or ReplicatedSubscription<T>
            ? $"{value}"
            : throw new CodecException("does not belong to a stream of replicated grains.");

    public override TDeclared Parse(ValueReader reader, string text) =>
        (TDeclared)(
            Type.IsInterface
                ? new ReplicatedStream<T>(StreamPath.Parse(text))
                : (object)new ReplicatedSubscription<T>(StreamPath.Parse(text))
        );
}
