using Microsoft.Extensions.Logging.Testing;

namespace OrleansPbft.Server.Tests;

/// <summary>A restart causes no warning, but a replica that stays away or keeps failing does.</summary>
public sealed class AvailabilityLoggerTests
{
    /// <param name="observed">For each 8 seconds, the number of unavailable peers, or U if the silo is not ready.</param>
    /// <param name="logged">The ids of the entries.</param>
    [Theory]
    [InlineData("U1000000", new int[0])]
    [InlineData("1100000000110", new int[0])]
    [InlineData("0111111110", new[] { 1406, 1402 })]
    [InlineData("1010100", new[] { 1406, 1402 })]
    [InlineData("111222", new[] { 1406, 1406 })]
    [InlineData("UUU1110", new[] { 1401, 1402, 1406, 1402 })]
    public void Only_a_lasting_or_recurring_outage_is_logged_as_a_warning(string observed, int[] logged)
    {
        var log = new FakeLogger();
        var availability = new AvailabilityLogger(log);

        foreach (var letter in observed.SelectMany(static state => Enumerable.Repeat(state, 8)))
            availability.Observe(letter != 'U', letter == 'U' ? 3 : letter - '0', "detail");

        Assert.Equal(logged, log.Collector.GetSnapshot().Select(static record => record.Id.Id));
    }
}
