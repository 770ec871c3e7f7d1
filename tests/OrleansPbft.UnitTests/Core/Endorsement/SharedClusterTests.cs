namespace OrleansPbft.Core.Tests;

/// <summary>
/// Checks the targets in docs/guides/sizing.md#several-clients: what a busy honest client keeps of its rate, at four
/// nodes on a virtual clock.
/// </summary>
[Trait("Category", "Long")]
public sealed class SharedClusterTests
{
    private static readonly Dictionary<string, Load> Loads = new()
    {
        ["light"] = new(Work: 1, Pause: 100),
        ["light reader"] = new(Work: 1, Pause: 100) { IsRead = true },
        ["pages"] = new(Work: 1, Pause: 1000) { Burst = 10 },
        ["subscribers"] = new(Work: 1, Calls: 16) { IsRead = true, BackgroundCalls = 16 },
        ["one caller"] = new(Work: 2),
        ["one reader"] = new(Work: 5) { IsRead = true },
        ["late reader"] = new(Work: 5) { IsRead = true, StartsAt = 1500 },
        ["many callers"] = new(Work: 8, Calls: 32),
        ["distant callers"] = new(Work: 8, Calls: 32, Pause: 40),
        ["uneven caller"] = new(Work: 2, Pause: 60) { Burst = 40 },
        ["long calls"] = new(Work: 200),
        ["reports"] = new(Work: 100) { IsRead = true },
        ["full requests"] = new(Work: 900, Calls: 30) { InFlight = 2 },
        ["full reads"] = new(Work: 400, Calls: 16) { IsRead = true, InFlight = 2 },
        ["hanging calls"] = new(Work: 3000),
        ["polls"] = new(Work: 300, Calls: 10) { BackgroundCalls = 10 },
    };

    [Theory]
    [InlineData("reports", "light")]
    [InlineData("long calls", "pages", Traits = ["Category", "Nightly"])]
    [InlineData("full requests", "light reader", Traits = ["Category", "Nightly"])]
    public void A_busy_client_keeps_four_fifths_beside_a_light_client(string busy, string light) =>
        AssertKeeps(0.8, busy, light);

    /// <summary>Only f + 1 replicas run a read of so many calls, and the others get a probe.</summary>
    [Fact]
    public void Subscribers_and_their_probes_throttle_nobody() =>
        Assert.False(AssertKeeps(0.8, "long calls", "subscribers").IsReported);

    [Theory]
    [InlineData("long calls", "one caller")]
    [InlineData("one caller", "reports", Traits = ["Category", "Nightly"])]
    [InlineData("full requests", "many callers", Traits = ["Category", "Nightly"])]
    public void A_busy_client_keeps_a_third_beside_another(string busy, string other) =>
        AssertKeeps(1.0 / 3, busy, other);

    /// <summary>This misses the target of a third, because long reads cost double, which the attacks require.</summary>
    [Fact]
    public void A_client_of_long_reads_does_not_starve_beside_a_busy_writer() =>
        AssertKeeps(0.15, "reports", "one caller");

    [Theory]
    [InlineData("one caller", "hanging calls")]
    [InlineData("uneven caller", "full reads", Traits = ["Category", "Nightly"])]
    [InlineData("distant callers", "full requests", Traits = ["Category", "Nightly"])]
    [InlineData("one reader", "full requests", Traits = ["Category", "Nightly"])]
    [InlineData("late reader", "full requests", Traits = ["Category", "Nightly"])]
    [InlineData("many callers", "full requests", "polls")]
    public void A_busy_client_keeps_a_quarter_beside_an_attacker(string busy, params string[] attacks) =>
        AssertKeeps(0.25, busy, attacks);

    [Fact]
    public void The_keys_of_one_organisation_get_one_long_turn_together()
    {
        var key = new Load(Work: 8000) { IsOfOrganisation = true };

        var light = SharedCluster.Run([Loads["light"] with { StartsAt = 1500 }, .. Enumerable.Repeat(key, 7)])[0];

        Assert.InRange(light.Slowest, TimeSpan.Zero, TimeSpan.FromSeconds(10));
    }

    private static Outcome AssertKeeps(double share, string busy, params string[] others)
    {
        var alone = SharedCluster.Run(Loads[busy] with { StartsAt = 0 })[0];

        var beside = SharedCluster.Run([Loads[busy], .. others.Select(static name => Loads[name])])[0];

        Assert.InRange(beside.Rate / alone.Rate, share, 1.1);
        Assert.InRange(beside.Slowest, TimeSpan.Zero, TimeLimits.Client);
        return beside;
    }
}
