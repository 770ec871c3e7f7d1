using System.Buffers;
using System.Net.ServerSentEvents;
using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.Server;

/// <summary>
/// Streams the replicas' status, throughput, protocol events and newest trace to HTTP clients (listeners), as
/// server-sent events. The number of listeners is limited. There are no queues: each listener's stream reads the
/// <see cref="ProtocolHistory"/> at its own pace. A listener that does not read is disconnected.
/// </summary>
internal sealed class EventStreams(
    SiloServices silo,
    HttpOptions http,
    TimeProvider time,
    IHostApplicationLifetime lifetime
) : IDisposable
{
    // The most protocol events that are sent at a time.
    private const int MaxEventsAtOnce = 256;

    // How often each stream checks for news. The status and the newest trace are therefore sent at most four times a
    // second.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan LiveInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(10);

    private readonly CachedResponse _status = new(Interval, time, async () =>
        Encode(await silo.ReadOperatorStatusAsync(lifetime.ApplicationStopping), StatusJson.Default.StatusDocument)
    );
    private readonly CachedResponse _live = new(LiveInterval, time, () =>
        Task.FromResult(Encode(silo.History.Measure(), TraceJson.Default.LiveDocument))
    );
    private readonly CachedResponse _trace = new(Interval, time, () => // empty if there is no trace yet
        Task.FromResult(
            silo.History.FindNewest() is { } newest ? Encode(newest, TraceJson.Default.TraceSummaryDocument) : []
        )
    );
    private int _streams;

    /// <summary>Admits a listener, who must call <see cref="Leave"/> at the end. Returns false if there are too many.</summary>
    public bool TryEnter()
    {
        if (Interlocked.Increment(ref _streams) <= http.MaxEventStreams)
            return true;
        Leave();
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _streams);

    /// <summary>Makes the answer for a listener who is not admitted.</summary>
    public IResult Refuse(HttpResponse response)
    {
        response.Headers.RetryAfter = "5";
        return ProblemMapper.Answer(
            StatusCodes.Status429TooManyRequests,
            "busy",
            $"There are already {http.MaxEventStreams} listeners, the most that Pbft:Http:MaxEventStreams allows. Close one, or try again after the time in Retry-After."
        );
    }

    /// <summary>Sends events to one listener, until the listener leaves or stops reading, the silo stops, or the epoch ends.</summary>
    /// <param name="after">The number of the last protocol event that the listener has received.</param>
    public async Task SendAsync(HttpContext context, long after)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(
            context.RequestAborted,
            lifetime.ApplicationStopping,
            silo.Epochs.Value.Ended
        );
        // Event numbers begin at 1 again after a restart, and in each epoch. A number above the newest event dates from
        // before that, so all events are new to the listener.
        var listener = new Listener(after > silo.History.LastEvent ? 0 : after);
        using var timer = new PeriodicTimer(Interval, time);
        try
        {
            do
            {
                await GatherAsync(listener);
                if (listener.Unsent.Count > 0)
                    await WriteAsync(context, listener, ending.Token);
            } while (await timer.WaitForNextTickAsync(ending.Token));
        }
        catch (OperationCanceledException)
        {
            // The listener left or did not read, or the silo is stopping.
        }
        catch (IOException) when (context.RequestAborted.IsCancellationRequested)
        {
            // The listener left during a write.
        }
    }

    public void Dispose()
    {
        _status.Dispose();
        _live.Dispose();
        _trace.Dispose();
    }

    private async Task GatherAsync(Listener listener)
    {
        var now = time.GetTimestamp();
        var status = await _status.ReadAsync();
        if (!ReferenceEquals(status, listener.Status))
            listener.Add("status", listener.Status = status);
        if (Listener.IsDue(ref listener.LiveAt, now, LiveInterval, time))
            listener.Add("live", await _live.ReadAsync());
        foreach (var what in silo.History.EventsAfter(listener.Last, MaxEventsAtOnce))
        {
            listener.Add("protocol", Encode(what, TraceJson.Default.EventDocument), what.Id);
            listener.Last = what.Id;
        }

        var trace = await _trace.ReadAsync();
        if (trace.Length > 0 && !ReferenceEquals(trace, listener.Trace))
            listener.Add("trace", listener.Trace = trace);
    }

    private static async Task WriteAsync(HttpContext context, Listener listener, CancellationToken ending)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(ending);
        timeout.CancelAfter(WriteTimeout);
        try
        {
            await SseFormatter.WriteAsync(
                listener.Unsent.ToAsyncEnumerable(),
                context.Response.Body,
                static (item, text) => text.Write(item.Data),
                timeout.Token
            );
            await context.Response.Body.FlushAsync(timeout.Token);
            listener.Unsent.Clear();
        }
        catch (OperationCanceledException) when (!ending.IsCancellationRequested)
        {
            context.Abort(); // the listener does not read
            throw;
        }
    }

    private static byte[] Encode<T>(T document, JsonTypeInfo<T> type) =>
        JsonSerializer.SerializeToUtf8Bytes(document, type);

    /// <summary>What one listener has got so far.</summary>
    private sealed class Listener(long last)
    {
        public long Last { get; set; } = last;

        public byte[]? Status { get; set; }

        public byte[]? Trace { get; set; }

        public long LiveAt;

        public List<SseItem<byte[]>> Unsent { get; } = [];

        public static bool IsDue(ref long at, long now, TimeSpan interval, TimeProvider time)
        {
            if (at != 0 && time.GetElapsedTime(at, now) < interval)
                return false;
            at = now;
            return true;
        }

        public void Add(string name, byte[] json, long? id = null) =>
            Unsent.Add(new(json, name) { EventId = id?.ToString(CultureInfo.InvariantCulture) });
    }
}
