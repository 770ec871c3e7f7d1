namespace OrleansPbft.Node.Tests.Telemetry;

public sealed class LogLimiterTests
{
    [Theory]
    [InlineData(1, 1)]
    [InlineData(1, 60)]
    [InlineData(1, 600)]
    [InlineData(3, 10)]
    public void After_the_burst_one_entry_passes_in_each_interval_with_the_count_of_the_others(int burst, int seconds)
    {
        var limiter = new LogLimiter(ticksPerSecond: 1000, burst, 1.0 / seconds);
        var interval = seconds * 1000L;
        long[] times = [.. new long[burst + 1], interval - 1, interval, interval, 2 * interval];

        var entries = times.Select(now => limiter.TryAdmit(now, out var suppressed) ? suppressed : (long?)null);

        Assert.Equal([.. Enumerable.Repeat<long?>(0, burst), null, null, 2, null, 1], entries.ToArray());
    }
}
