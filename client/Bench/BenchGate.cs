namespace OrleansPbft.ClientConsole.Bench;

/// <summary>Lets requests begin until the time is up, or until enough have begun. All clients of a run share it.</summary>
internal sealed class BenchGate(TimeProvider time, long end, long left)
{
    private long _left = left;

    /// <summary>Makes a gate that is open for some time from now.</summary>
    public static BenchGate For(TimeSpan duration, TimeProvider time) =>
        new(time, time.GetTimestamp() + (long)(duration.TotalSeconds * time.TimestampFrequency), long.MaxValue);

    public static BenchGate For(long requests, TimeProvider time) => new(time, long.MaxValue, requests);

    public bool IsOver => time.GetTimestamp() >= end;

    /// <summary>Returns true if one more request may begin, and counts it.</summary>
    public bool TryEnter() => !IsOver && Interlocked.Decrement(ref _left) >= 0;
}
