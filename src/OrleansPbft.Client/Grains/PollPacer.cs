namespace OrleansPbft.Client;

/// <summary>
/// Paces the polls of one client's idle subscribers, so that together they poll at most 200 times a second. Otherwise
/// they would use up the client's share of the replicas' time. Thread-safe.
/// </summary>
internal sealed class PollPacer(TimeProvider time)
{
    private static readonly TimeSpan Spacing = TimeSpan.FromMilliseconds(5);

    private readonly Lock _gate = new();
    private readonly long _start = time.GetTimestamp();
    private TimeSpan _lastTurn;

    /// <summary>Reserves the next turn, and returns how long the subscriber must wait for that turn.</summary>
    public TimeSpan Reserve()
    {
        lock (_gate)
        {
            var now = time.GetElapsedTime(_start);
            _lastTurn = TimeSpans.Max(now + GrainClient.PollInterval, _lastTurn + Spacing);
            return _lastTurn - now;
        }
    }
}
