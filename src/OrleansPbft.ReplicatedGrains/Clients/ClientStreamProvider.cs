namespace OrleansPbft.ReplicatedGrains;

/// <summary>Lets clients and ordinary Orleans grains subscribe to the streams on which replicated grains publish.</summary>
/// <param name="connect">Gets the client that signs the reads.</param>
/// <param name="services">The services of a silo or an Orleans client; null for a client without Orleans.</param>
internal sealed partial class ClientStreamProvider(Func<Task<IPbftClient>> connect, IServiceProvider? services)
    : IStreamProvider
{
    private readonly ConcurrentDictionary<object, (StreamPath Stream, IGrainContext? Grain)> _subscriptions = new(
        ReferenceEqualityComparer.Instance
    );
    private readonly ILogger? _log = services?.GetService<ILogger<ClientStreamProvider>>() is { } log
        ? new EscapingLogger(log)
        : null;

    public string Name => OrleansStreams.ProviderName;

    public bool IsRewindable => true;

    /// <summary>The ordinary grain whose code runs; null if none does.</summary>
    private IGrainContext? Grain =>
        services?.GetService<IGrainRuntime>() is null ? null
        : services.GetService<IGrainContextAccessor>()?.GrainContext is { GrainInstance: IGrainBase } grain ? grain
        : null;

    public IAsyncStream<T> GetStream<T>(StreamId streamId) =>
        new ClientStream<T>(this, OrleansStreams.PathOf(streamId));

    /// <summary>Returns how far a subscription has come; null if another provider has made it.</summary>
    public static StreamSequenceToken? FindToken<T>(StreamSubscriptionHandle<T> subscription) =>
        subscription is ClientSubscription<T> own ? OrleansStreams.TokenOf(own.Position) : null;

    [LoggerMessage(
        4001,
        LogLevel.Error,
        "The subscription to the stream {Stream} has ended after the item at {Position}"
    )]
    private static partial void LogEnded(ILogger log, Exception reason, StreamPath stream, EventPosition position);

    private async Task<StreamSubscriptionHandle<T>> SubscribeAsync<T>(
        StreamPath stream,
        IAsyncObserver<T> observer,
        EventPosition? after,
        ClientSubscription<T>? previous = null
    )
    {
        ArgumentNullException.ThrowIfNull(observer);
        if (_log is null && StreamObservers.DelegatesOf(observer) is (_, null))
            throw new ArgumentException(
                "Pass an onErrorAsync too. Without it, missed items would go unreported.",
                nameof(observer)
            );
        var (grain, client) = (Grain, await connect());
        var (grains, reader) = (new GrainClient(client), new ClientGrainFactory(client).Reader);
        var latest = GrainCall.LatestEvent(stream.Log, stream.Key);
        var start = after
            ?? previous?.Position
            ?? await grains.ReadAsync<EventPosition>(latest, CancellationToken.None);
        var subscription = new ClientSubscription<T>(
            this,
            stream,
            observer,
            grain,
            services?.GetService<IGrainRuntime>()
        )
        {
            Position = start,
        };
        _subscriptions[subscription] = (stream, grain);
        subscription.Ended = Spans.RunUntraced(async () =>
        {
            if (previous is not null)
            {
                await previous.Ended; // waits for the old observer's last item
                subscription.Position = after ?? previous.Position;
            }

            await subscription.RunAsync(grains, reader);
        });
        return subscription;
    }

    private sealed class ClientStream<T>(ClientStreamProvider provider, StreamPath path) : AsyncStream<T>(path)
    {
        public override bool IsRewindable => true;

        public override Task OnNextAsync(T item, StreamSequenceToken? token = null) =>
            throw new NotSupportedException("Only replicated grains publish to these streams. Call one that does.");

        public override Task<StreamSubscriptionHandle<T>> SubscribeAsync(
            IAsyncObserver<T> observer,
            StreamSequenceToken? token
        ) => provider.SubscribeAsync(Path, observer, token is null ? null : OrleansStreams.PositionOf(token));

        public override Task<IList<StreamSubscriptionHandle<T>>> GetAllSubscriptionHandles()
        {
            var grain = provider.Grain;
            return Task.FromResult<IList<StreamSubscriptionHandle<T>>>([
                .. provider
                    ._subscriptions.Where(entry => entry.Value == (Path, grain))
                    .Select(static entry => entry.Key)
                    .OfType<StreamSubscriptionHandle<T>>(),
            ]);
        }
    }

    /// <summary>
    /// A subscription of a client or an ordinary grain. The subscription ends at its first failure, so it never skips
    /// an item.
    /// </summary>
    [SuppressMessage("Design", "CA1001", Justification = "The token source has no timer.")]
    private sealed class ClientSubscription<T>(
        ClientStreamProvider provider,
        StreamPath stream,
        IAsyncObserver<T> observer,
        IGrainContext? grain,
        IGrainRuntime? runtime
    ) : StreamSubscriptionHandle<T>
    {
        private readonly CancellationTokenSource _ended = new();
        private readonly TaskScheduler _scheduler = TaskScheduler.Current;
        private readonly Lock _gate = new(); // guards Position

        /// <summary>Completes when the subscription ends. The task never faults.</summary>
        public Task Ended { get; set; } = Task.CompletedTask;

        /// <summary>The position up to which the observer has handled all items.</summary>
        public EventPosition Position
        {
            get
            {
                lock (_gate)
                    return field;
            }
            set
            {
                lock (_gate)
                    field = value;
            }
        }

        public override StreamId StreamId => stream.Id;

        public override string ProviderName => OrleansStreams.ProviderName;

        public override Guid HandleId { get; } = Guid.NewGuid();

        public async Task RunAsync(GrainClient grains, ValueReader reader)
        {
            _ = grain?.Deactivated.ContinueWith(_ => UnsubscribeAsync(), TaskScheduler.Default);
            try
            {
                var codec = Codecs.For(typeof(T).Assembly).Of<T>();
                await using var pages = grains
                    .WatchAsync(stream.Log, stream.Key, Position, _ended.Token)
                    .GetAsyncEnumerator(_ended.Token);
                while (await GrainFailure.RethrowAsync(pages.MoveNextAsync().AsTask(), reader))
                {
                    if (grain is not null)
                        await OnSchedulerAsync(() => runtime!.DelayDeactivation(grain, TimeSpan.FromMinutes(30)));
                    foreach (var published in pages.Current.Events)
                    {
                        var item = (T)new GrainEvent(published, reader).Read(codec)!;
                        await CallAsync(() => observer.OnNextAsync(item, OrleansStreams.TokenOf(published.Position)));
                        Position = published.Position;
                    }

                    Position = pages.Current.Position;
                }
            }
            catch (Exception failure) when (!_ended.IsCancellationRequested)
            {
                if (provider._log is { } log)
                    LogEnded(log, failure, stream, Position);
                await CallAsync(() => observer.OnErrorAsync(failure))
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception) when (_ended.IsCancellationRequested)
            {
                // The subscriber has left.
            }

            await UnsubscribeAsync();
        }

        public override Task UnsubscribeAsync()
        {
            provider._subscriptions.TryRemove(this, out _);
            return _ended.CancelAsync();
        }

        /// <summary>Subscribes again with a new observer. Without a token, delivery continues after the last handled item.</summary>
        public override async Task<StreamSubscriptionHandle<T>> ResumeAsync(
            IAsyncObserver<T> observer,
            StreamSequenceToken? token = null
        )
        {
            await UnsubscribeAsync();
            return await provider.SubscribeAsync(
                stream,
                observer,
                token is null ? null : OrleansStreams.PositionOf(token),
                this
            );
        }

        public override Task<StreamSubscriptionHandle<T>> ResumeAsync(
            IAsyncBatchObserver<T> observer,
            StreamSequenceToken? token = null
        ) => throw StreamObservers.NoBatches();

        public override bool Equals(StreamSubscriptionHandle<T>? other) => ReferenceEquals(this, other);

        /// <summary>
        /// Calls the observer. For a subscribing grain, the call runs in a grain timer, so that it does not interleave
        /// with the grain's other calls.
        /// </summary>
        private async Task CallAsync(Func<Task> call)
        {
            _ended.Token.ThrowIfCancellationRequested();
            if (grain is null)
            {
                await call();
                return;
            }

            var done = new TaskCompletionSource<Task>(TaskCreationOptions.RunContinuationsAsynchronously);
            IGrainTimer? timer = null;
            var hasBegun = false;
            await OnSchedulerAsync(() =>
                timer = runtime!.TimerRegistry.RegisterGrainTimer(
                    grain,
                    TickAsync,
                    call,
                    new(TimeSpan.Zero, Timeout.InfiniteTimeSpan) { KeepAlive = true }
                )
            );
            await ((Task)done.Task).WaitAsync(_ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!hasBegun)
                _ended.Token.ThrowIfCancellationRequested();
            await await done.Task;

            async Task TickAsync(Func<Task> state, CancellationToken stopped)
            {
                hasBegun = true;
                var running = InvokeAsync();
                await running.ConfigureAwait(
                    ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
                );
                timer?.Dispose();
                done.SetResult(running);
            }

            async Task InvokeAsync()
            {
                _ended.Token.ThrowIfCancellationRequested();
                await call();
            }
        }

        private Task OnSchedulerAsync(Action action) =>
            Task.Factory.StartNew(action, _ended.Token, TaskCreationOptions.None, _scheduler).WaitAsync(_ended.Token);
    }
}
