namespace OrleansPbft.Core;

/// <summary>The time as a replica sees it. The replica reads no clock itself. Its host passes the time in with each input.</summary>
/// <remarks>
/// Time-outs count only while the replica runs. So a replica whose process was paused does not suspect the primary
/// because of that pause.
/// </remarks>
internal sealed class ReplicaClock(ProtocolOptions options)
{
    private Instant _hostTime;
    private Instant _wakeAt = Instant.Never; // by the host's clock
    private long _wallOffset; // how many microseconds the wall clock is ahead of the host's clock

    /// <summary>The clock for time-outs: the host's steady clock, without the time in which the replica did not run.</summary>
    public Instant Now { get; private set; }

    /// <summary>The host's wall-clock time, for timestamps that other replicas compare with their clocks.</summary>
    public Instant WallTime => new(_hostTime.Microseconds + _wallOffset);

    public void Start(Instant hostTime) => _hostTime = Now = hostTime;

    /// <summary>Moves the clock forward.</summary>
    /// <returns>How much later this is than the replica asked to be woken; zero if it is in time.</returns>
    public TimeSpan Advance(Instant hostTime)
    {
        if (hostTime <= _hostTime)
            return TimeSpan.Zero;
        var expected = Instant.Max(_wakeAt, _hostTime);
        Now = Now.Plus(Instant.Min(hostTime, expected.Plus(options.StatusInterval)).Since(_hostTime));
        _hostTime = hostTime;
        return hostTime > expected ? hostTime.Since(expected) : TimeSpan.Zero;
    }

    public void SetWallTime(Instant wallTime) => _wallOffset = wallTime.Microseconds - _hostTime.Microseconds;

    public void OnWoken() => _wakeAt = Instant.Never;

    /// <summary>Asks the host to wake the replica at <paramref name="due"/>, unless an earlier wake-up is already requested.</summary>
    public void WakeBy(Instant due, EffectBuffer output)
    {
        if (due == Instant.Never)
            return;
        var at = _hostTime.Plus(Instant.Max(due, Now).Since(Now));
        if (at >= _wakeAt)
            return;
        _wakeAt = at;
        output.Add(Effect.WakeAt(at));
    }
}
