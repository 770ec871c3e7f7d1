namespace OrleansPbft.Client.Tests;

/// <summary>What the users of one key keep of their rate beside one of them.</summary>
public sealed class SlowUserTests
{
    private static readonly Dictionary<string, Callers> Groups = new()
    {
        ["one writer"] = new(Work: 0.2),
        ["writers"] = new(Work: 0.2, Count: 64, Users: 1000),
        ["readers"] = new(Work: 0.2, Count: 16, Users: 3) { IsRead = true },
        ["import"] = new(Work: 0.25, Count: 64),
        ["light"] = new(Work: 0.2, Pause: 100),
        ["light reader"] = new(Work: 0.2, Pause: 100) { IsRead = true },
        ["slow write"] = new(Work: 200),
        ["slow writes"] = new(Work: 200, Count: 20),
        ["slow read"] = new(Work: 200) { IsRead = true },
        ["sometimes slow"] = new(Work: 200) { Period = 4 },
        ["failing"] = new(Work: 3, Count: 16) { Fails = true },
    };

    [Theory]
    [InlineData("one writer", "slow write")]
    [InlineData("writers", "slow writes")]
    [InlineData("writers", "slow read")]
    [InlineData("writers", "sometimes slow")]
    [InlineData("readers", "slow write")]
    [InlineData("readers", "slow read")]
    [InlineData("writers", "failing", 0.9)]
    public void The_slow_calls_of_one_user_do_not_stop_the_other_users(
        string users,
        string slow,
        double share = 0.55
    ) => Assert.InRange(Kept(static () => new(), Groups[users], Groups[slow] with { StartsAt = 100 }), share, 1);

    [Fact]
    public void A_slow_user_is_found_who_was_there_first() =>
        Assert.InRange(
            Kept(static () => new(), Groups["writers"] with { StartsAt = 100 }, Groups["slow write"]),
            0.55,
            1
        );

    [Theory]
    [InlineData("one writer", "light", 1000, 0)]
    [InlineData("import", "light", 1000, 0)]
    [InlineData("import", "light reader", 0, 100)]
    public void No_user_is_throttled_for_another_key_or_for_slow_disks(
        string busy,
        string other,
        int stall,
        int flush
    ) => Assert.InRange(Kept(() => new(stall: stall, flush: flush), Groups[busy], Groups[other]), 0.9, 1.05);

    private static double Kept(Func<SharedKey> newKey, Callers callers, Callers others) =>
        newKey().RateOf(callers, others) / newKey().RateOf(callers);
}
