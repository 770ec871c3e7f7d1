using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>Measures how long each request of a <see cref="ServiceJob"/> takes. Thread-safe.</summary>
/// <param name="limit">The job is overdue this long after its first request has begun; null for never.</param>
internal sealed class JobStopwatch(TimeProvider time, TimeSpan? limit = null) : ICallMonitor
{
    private readonly Lock _gate = new();
    private Dictionary<RequestId, TimeSpan> _times = [];
    private RequestId? _running;
    private long _began;
    private long? _firstBegan; // only for the job's own thread

    public bool IsOverdue => limit is not null && _firstBegan is { } began && time.GetElapsedTime(began) >= limit;

    public void OnRequest(RequestId request)
    {
        _firstBegan ??= time.GetTimestamp();
        lock (_gate)
            SwitchTo(request);
    }

    /// <summary>Returns the times so far. An abandoned job that is still running cannot change them.</summary>
    public Dictionary<RequestId, TimeSpan> Stop()
    {
        lock (_gate)
        {
            SwitchTo(null);
            (var times, _times) = (_times, []);
            return times;
        }
    }

    private void SwitchTo(RequestId? next)
    {
        var now = time.GetTimestamp();
        if (_running is { } request)
            _times[request] = _times.GetValueOrDefault(request) + time.GetElapsedTime(_began, now);
        (_running, _began) = (next, now);
    }
}
