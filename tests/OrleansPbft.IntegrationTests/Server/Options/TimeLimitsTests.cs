using Orleans.Configuration;
using OrleansPbft.Core;

namespace OrleansPbft.Server.Tests;

/// <summary>The relations between <see cref="TimeLimits"/> and defaults that are defined elsewhere.</summary>
public sealed class TimeLimitsTests
{
    private static readonly ProtocolOptions Protocol = new() { Cluster = new(4) };

    [Fact]
    public void The_client_timeout_is_longer_than_the_watchdog_and_a_view_change()
    {
        var answer = TimeLimits.LongestJob + Protocol.RequestTimeout + Protocol.ViewChangeTimeout;

        Assert.True(new PbftClientOptions().RequestTimeout > answer);
        Assert.True(new PbftOptions().ClientTimeout > answer);
    }

    [Fact]
    public void The_Orleans_response_timeout_is_longer_than_a_call_through_a_silo()
    {
        Assert.True(new SiloMessagingOptions().ResponseTimeout > TimeLimits.CallThroughSilo);
        Assert.True(new ClientMessagingOptions().ResponseTimeout > TimeLimits.CallThroughSilo);
    }

    [Fact]
    public void A_slow_read_yields_before_the_primary_is_suspected() =>
        Assert.True(TimeLimits.BatchBehindRead + TimeLimits.WatchdogTick < Protocol.RequestTimeout);

    /// <summary>A cluster that is idle for a whole term keeps its primary.</summary>
    [Fact]
    public void The_next_silo_polls_within_the_term_of_a_faulty_primary() =>
        Assert.True(TimeLimits.PollPatience + TimeLimits.PollStagger < Protocol.PrimaryTerm);
}
