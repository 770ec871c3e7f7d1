namespace OrleansPbft.ReplicatedGrains;

/// <summary>The base class of a stream, both as a replicated grain sees it and as a client sees it.</summary>
internal abstract class AsyncStream<T>(StreamPath path) : IAsyncStream<T>
{
    public StreamPath Path => path;

    public StreamId StreamId => path.Id;

    public string ProviderName => OrleansStreams.ProviderName;

    public abstract bool IsRewindable { get; }

    public abstract Task OnNextAsync(T item, StreamSequenceToken? token = null);

    public abstract Task<StreamSubscriptionHandle<T>> SubscribeAsync(
        IAsyncObserver<T> observer,
        StreamSequenceToken? token
    );

    public abstract Task<IList<StreamSubscriptionHandle<T>>> GetAllSubscriptionHandles();

    public virtual async Task OnNextBatchAsync(IEnumerable<T> batch, StreamSequenceToken? token = null)
    {
        foreach (var item in batch)
            await OnNextAsync(item, token);
    }

    public Task<StreamSubscriptionHandle<T>> SubscribeAsync(IAsyncObserver<T> observer) =>
        SubscribeAsync(observer, token: null);

    Task<StreamSubscriptionHandle<T>> IAsyncObservable<T>.SubscribeAsync(
        IAsyncObserver<T> observer,
        StreamSequenceToken? token,
        string? filterData
    ) =>
        filterData is null
            ? SubscribeAsync(observer, token)
            : throw new OperationRejectedException("These streams have no filters. Filter in the subscriber.");

    public Task<StreamSubscriptionHandle<T>> SubscribeAsync(IAsyncBatchObserver<T> observer) =>
        throw StreamObservers.NoBatches();

    public Task<StreamSubscriptionHandle<T>> SubscribeAsync(
        IAsyncBatchObserver<T> observer,
        StreamSequenceToken? token
    ) => throw StreamObservers.NoBatches();

    public Task OnCompletedAsync() => throw NoEnd();

    public Task OnErrorAsync(Exception ex) => throw NoEnd();

    public int CompareTo(IAsyncStream<T>? other) => other is null ? 1 : StreamId.CompareTo(other.StreamId);

    public bool Equals(IAsyncStream<T>? other) => other is AsyncStream<T> stream && stream.Path == path;

    public override bool Equals(object? obj) => Equals(obj as IAsyncStream<T>);

    public override int GetHashCode() => StreamId.GetHashCode();

    public override string ToString() => path.ToString();

    private static OperationRejectedException NoEnd() => new("A stream does not end. Publish an item that says so.");
}

/// <summary>
/// Extracts the delegates from the observer in which Orleans' <c>SubscribeAsync</c> and <c>ResumeAsync</c> wrap them.
/// </summary>
internal static class StreamObservers
{
    /// <summary>Gets the application's delegates; null if the observer is an object of the application.</summary>
    public static (Delegate OnNext, Delegate? OnError)? DelegatesOf<T>(IAsyncObserver<T> observer)
    {
        var type = observer.GetType();
        if (!TypeNames.IsOfPlatform(type.Assembly))
            return null;
        var given = type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic)
            .Select(member => member.GetValue(observer))
            .OfType<Delegate>()
            .ToArray();
        return (
            given.OfType<Func<T, StreamSequenceToken, Task>>().Single(),
            given
                .OfType<Func<Exception, Task>>()
                .SingleOrDefault(static handler => !TypeNames.IsOfPlatform(handler.Method.Module.Assembly))
        );
    }

    public static OperationRejectedException NoBatches() =>
        new(
            "These streams deliver one item at a time. Subscribe with an IAsyncObserver, or a method that takes one item."
        );
}
