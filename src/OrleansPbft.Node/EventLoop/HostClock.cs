namespace OrleansPbft.Node;

/// <summary>
/// The two clocks of a host. The steady clock is monotonic, starts at the current UTC time, and supplies the time for
/// each step of a state machine. The wall clock is the system's UTC time, which can jump.
/// </summary>
internal sealed class HostClock(TimeProvider time)
{
    private readonly long _startTimestamp = time.GetTimestamp();
    private readonly long _start = Instant.Of(time.GetUtcNow()).Microseconds;

    /// <summary>The time of the steady (monotonic) clock.</summary>
    public Instant Now => new(_start + (time.GetElapsedTime(_startTimestamp).Ticks / TimeSpan.TicksPerMicrosecond));

    /// <summary>The time of the wall clock, which an operator or time synchronization can change.</summary>
    public Instant WallNow => Instant.Of(time.GetUtcNow());

    public TimeProvider Time => time;
}
