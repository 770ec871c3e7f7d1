using System.Diagnostics;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Delivers the calls that replicated grains make to one client's grain observers. The dispatcher reads the calls from
/// an event log at the replicas, and delivers them one at a time and in order. Thread-safe.
/// </summary>
/// <param name="orleans">In a silo, reaches the observers that were created with Orleans; otherwise null.</param>
/// <param name="stopped">Ends the dispatcher of a silo. Other dispatchers end with their client.</param>
internal sealed partial class ObserverDispatcher(
    IPbftClient client,
    ILogger? log,
    OrleansReferences? orleans = null,
    CancellationToken stopped = default
)
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    // The references are weak, as in Orleans.
    private readonly ConcurrentDictionary<string, (WeakReference Observer, ValueReader Reader)> _observers = new(
        StringComparer.Ordinal
    );
    private readonly GrainClient _grains = new(client);
    private readonly Lock _gate = new();
    private Task? _started; // guarded by _gate
    private Exception? _unreported;

    /// <summary>
    /// Returns whether this silo now forwards the calls of observers that were created with Orleans. All silos that
    /// share a client key read the same calls, so only one silo may forward them.
    /// </summary>
    public Func<bool> ForwardsToOrleans { get; init; } = static () => true;

    /// <summary>Registers an observer, and returns the reference to pass to grains.</summary>
    /// <param name="reader">
    /// Deserializes the observer's arguments. Each observer has its own reader, because one client, such as a web
    /// server, may act for many users. Grain references in the arguments must make their calls with the rights of the
    /// observer's user.
    /// </param>
    public TObserver Add<TObserver>(IGrainObserver observer, ValueReader reader)
    {
        if (observer is not TObserver || !typeof(TObserver).IsInterface)
            throw new ArgumentException(
                $"The object must implement {typeof(TObserver).Name}, and that must be an interface.",
                nameof(observer)
            );
        var id = Guid.NewGuid().ToString("N");
        _observers[id] = (new(observer), reader);
        return (TObserver)ObserverProxy.Create(typeof(TObserver), owner: null, id);
    }

    public void Remove(IGrainObserver reference) =>
        _observers.TryRemove(
            (
                reference as ObserverProxy
                ?? throw new ArgumentException("Pass what CreateObjectReference has returned.", nameof(reference))
            ).Id,
            out _
        );

    /// <summary>
    /// Starts listening, and completes once no later call of an observer can be missed. Await the task before sending
    /// an observer reference to a grain.
    /// </summary>
    /// <exception cref="PbftException">
    /// The cluster does not answer, or observers have missed calls and there is no logger to report that.
    /// </exception>
    public Task ListenAsync()
    {
        if (Interlocked.Exchange(ref _unreported, null) is { } failure)
            return Task.FromException(failure);
        lock (_gate)
            return _started = _started is null or { IsFaulted: true } ? Spans.RunUntraced(StartAsync) : _started;
    }

    [LoggerMessage(
        4002,
        LogLevel.Error,
        "Observers miss calls of replicated grains. They get the later ones once those can be read"
    )]
    internal static partial void LogGap(ILogger log, Exception reason);

    [LoggerMessage(4003, LogLevel.Warning, "The call {Method} of an observer has failed")]
    private static partial void LogFailed(ILogger log, Exception reason, string method);

    private async Task StartAsync()
    {
        var position = await _grains.ReadAsync<EventPosition>(
            GrainCall.LatestEvent(ObserverCall.Log),
            CancellationToken.None
        );
        _ = RunAsync(position); // it reports its own failures
    }

    /// <summary>Runs until the client is disposed.</summary>
    private async Task RunAsync(EventPosition position)
    {
        while (true)
        {
            try
            {
                await foreach (var page in _grains.WatchAsync(ObserverCall.Log, key: null, position, stopped))
                {
                    foreach (var published in page.Events)
                        await CallAsync(published);
                    position = page.Position;
                }
            }
            catch (PbftEventsExpiredException gap)
            {
                position = gap.ResumeAfter;
                Report(gap);
            }
            catch (PbftNotListedException) when (orleans is not null)
            {
                // This is normal for the silo of a removed member, and the health checks report it. If the key is
                // listed again, the calls are still in the event log, or their expiry is reported.
                await Task.Delay(RetryInterval, CancellationToken.None);
            }
            catch (PbftException failure)
                when (failure is PbftOperationException or PbftNotListedException or PbftFaultyClusterException)
            {
                Report(failure);
                await Task.Delay(Pause, CancellationToken.None);
            }
            catch (PbftException)
            {
                // The cluster is unreachable. The calls stay in its event log, so retry from the same position.
                await Task.Delay(RetryInterval, CancellationToken.None);
            }
            catch (Exception ended) when (ended is ObjectDisposedException or OperationCanceledException)
            {
                return;
            }
        }
    }

    private void Report(Exception gap)
    {
        if (log is null)
            _unreported = gap;
        else
            LogGap(log, gap);
    }

    private async Task CallAsync(GrainEventDocument published)
    {
        try
        {
            var call = ObserverCall.Format.Decode(Payload.Of(published).Bytes);
            if (Find(call) is var (observer, reader))
            {
                var method = call.FindMethod(observer.GetType().GetInterfaces(), published.Name);
                if (published.Retired is { } retired)
                    reader = reader with { Unsent = new(retired, published.Name, typeof(void)) };
                await method.Invoke(observer, call.ReadArguments(method, reader));
            }
            else if (
                orleans is not null
                && call.Observer.StartsWith(ObserverProxy.OfOrleans, StringComparison.Ordinal)
                && ForwardsToOrleans()
            )
            {
                // Do not await an Orleans observer. If it is gone, its call takes 30 s to time out, which would delay
                // the other observers.
                _ = orleans
                    .NotifyAsync(GrainId.Parse(call.Observer[ObserverProxy.OfOrleans.Length..]), call, published.Name)
                    .ContinueWith(
                        task => OnFailed(task.Exception!.InnerException!),
                        CancellationToken.None,
                        TaskContinuationOptions.OnlyOnFaulted,
                        TaskScheduler.Default
                    );
            }
        }
        catch (Exception failure) // the application's observer may throw anything
        {
            OnFailed(failure);
        }

        void OnFailed(Exception failure)
        {
            if (failure is PbftResultUnreadableException)
                Report(failure);
            else if (log is null)
                Trace.TraceWarning($"The call {published.Name} of an observer has failed: {failure}");
            else
                LogFailed(log, failure, published.Name);
        }
    }

    /// <summary>
    /// Finds the target of a call. Returns null if the observer is gone, or belongs to Orleans or to another process
    /// with the same client key.
    /// </summary>
    private (object Observer, ValueReader Reader)? Find(ObserverCall call)
    {
        if (_observers.TryGetValue(call.Observer, out var added) && added.Observer.Target is { } observer)
            return (observer, added.Reader);
        _observers.TryRemove(call.Observer, out _);
        return null;
    }
}
