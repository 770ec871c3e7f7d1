namespace OrleansPbft.Tests;

/// <summary>A clock that shows the wrong time of day. Its monotonic time is right.</summary>
internal sealed class SkewedTime(ManualTime time) : TimeProvider
{
    public TimeSpan Offset { get; set; }

    public override long TimestampFrequency => time.TimestampFrequency;

    public override DateTimeOffset GetUtcNow() => time.GetUtcNow() + Offset;

    public override long GetTimestamp() => time.GetTimestamp();
}
