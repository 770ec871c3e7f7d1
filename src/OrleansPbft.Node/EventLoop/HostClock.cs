namespace OrleansPbft.Node;

/// <summary>
/// The two clocks of a host. The steady clock, which steps are told, starts at the time of day and only goes forward.
/// The wall clock can be set.
/// </summary>
internal sealed class HostClock
{
    private readonly TimeProvider _time;
    private readonly long _startTimestamp;
    private readonly long _start; // microseconds

    public HostClock(TimeProvider time)
    {
        _time = time;
        _startTimestamp = time.GetTimestamp();
        _start = WallNow.Microseconds;
    }

    /// <summary>What the steady clock shows.</summary>
    public Instant Now => new(_start + (_time.GetElapsedTime(_startTimestamp).Ticks / TimeSpan.TicksPerMicrosecond));

    /// <summary>What the wall clock shows. People and their machines can set it.</summary>
    public Instant WallNow => new((_time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);

    public TimeProvider Time => _time;
}
