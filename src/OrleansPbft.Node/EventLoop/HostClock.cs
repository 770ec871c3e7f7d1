namespace OrleansPbft.Node;

/// <summary>
/// The two clocks of a host. The steady clock is monotonic, starts at the current UTC time, and supplies the time for
/// each step of a state machine. The wall clock is the system's UTC time, which can jump.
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

    /// <summary>The time of the steady (monotonic) clock.</summary>
    public Instant Now => new(_start + (_time.GetElapsedTime(_startTimestamp).Ticks / TimeSpan.TicksPerMicrosecond));

    /// <summary>The time of the wall clock, which an operator or time synchronization can change.</summary>
    public Instant WallNow => new((_time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);

    public TimeProvider Time => _time;
}
