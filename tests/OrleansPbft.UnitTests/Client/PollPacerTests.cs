using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

public sealed class PollPacerTests
{
    [Fact]
    public void Polls_of_many_idle_subscribers_are_spread_out_and_a_single_subscriber_only_pauses()
    {
        var time = new ManualTime();
        var pacer = new PollPacer(time);

        var waits = Enumerable.Range(0, 2000).Select(_ => pacer.Reserve().TotalMilliseconds).ToArray();
        time.Advance(TimeSpan.FromSeconds(11));

        Assert.Equal(Enumerable.Range(0, 2000).Select(static turn => 200.0 + (5 * turn)), waits);
        Assert.Equal(GrainClient.PollInterval, pacer.Reserve());
    }
}
