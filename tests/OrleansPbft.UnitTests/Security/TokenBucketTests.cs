namespace OrleansPbft.Security.Tests;

public sealed class TokenBucketTests
{
    private const long Second = 1000;

    [Fact]
    public void A_burst_is_allowed_at_once_and_then_only_the_rate()
    {
        var bucket = new TokenBucket(burst: 3, perSecond: 0.5, Second);

        Assert.Equal(3, TakeAll(now: 0));
        Assert.Equal(0, TakeAll((2 * Second) - 1));
        Assert.Equal(1, TakeAll(2 * Second));
        Assert.Equal(3, TakeAll(3600 * Second));

        int TakeAll(long now) => Enumerable.Range(0, 100).Count(_ => bucket.TryTake(now));
    }

    [Fact]
    public void Concurrent_callers_lose_no_debt()
    {
        var bucket = new TokenBucket(burst: 1000, perSecond: 1000, Second);

        Parallel.For(0, 6000, _ => bucket.Take(now: 0));

        Assert.Equal(TimeSpan.FromSeconds(5), bucket.WaitAt(0));
    }
}
