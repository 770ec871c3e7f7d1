namespace OrleansPbft.Node;

/// <summary>Tracks the longest recent iteration of a replica's event loop, and logs the cause of long iterations.</summary>
internal sealed class LongestIteration(ReplicaId replica, ILogger log)
{
    /// <summary>An iteration of this length is logged. By default, peers suspect a primary after 750 ms of silence.</summary>
    private static readonly TimeSpan Long = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan Period = TimeSpan.FromMinutes(1);

    private Instant _periodEnds;
    private TimeSpan _ofThisPeriod;
    private TimeSpan _logged; // in this period
    private long _ticks;

    /// <summary>The longest iteration of this minute and the previous one. Any thread may ask.</summary>
    public TimeSpan Duration => new(Volatile.Read(ref _ticks));

    public void OnIterated(Instant now, in IterationCost cost)
    {
        if (now >= _periodEnds)
        {
            _periodEnds = now.Plus(Period);
            Volatile.Write(ref _ticks, _ofThisPeriod.Ticks);
            _ofThisPeriod = _logged = TimeSpan.Zero;
        }

        if (cost.Duration <= _ofThisPeriod)
            return;
        _ofThisPeriod = cost.Duration;
        Volatile.Write(ref _ticks, Math.Max(_ticks, cost.Duration.Ticks));

        // Within a minute, only an iteration that is twice as long is logged again, so nobody can fill the log.
        if (cost.Duration < Long || cost.Duration < 2 * _logged)
            return;
        _logged = cost.Duration;
        var cause = cost.DescribeCause();
        log.LongStep(replica, (long)cost.Duration.TotalMilliseconds, cause);
    }
}
