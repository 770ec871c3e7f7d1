using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

public sealed class CoalescingTimeProviderTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Timers_share_one_wake_up_until_they_are_changed_or_disposed_of()
    {
        var (time, fired) = (new ManualTime(), "");
        using var ticks = new CoalescingTimeProvider(time);
        using var first = ticks.CreateTimer(name => fired += name, "a", Second, Second);
        time.Advance(Second / 2);
        var second = ticks.CreateTimer(name => fired += name, "b", Second, Second);

        time.Advance(Second * 1.5);
        Assert.Equal(("abab", 1), (fired, time.Armed));

        first.Change(Second * 3, Timeout.InfiniteTimeSpan);
        time.Advance(Second);
        second.Dispose();
        time.Advance(Second * 9);
        Assert.Equal("ababba", fired);
    }
}
