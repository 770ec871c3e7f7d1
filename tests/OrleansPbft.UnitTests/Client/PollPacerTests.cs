using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

public sealed class PollPacerTests
{
    [Fact]
    public void Many_idle_subscribers_take_turns_and_a_single_subscriber_only_pauses()
    {
        var time = new ManualTime();
        var pacer = new PollPacer(time);

        var waits = Enumerable.Range(0, 2000).Select(_ => pacer.Reserve().TotalMilliseconds).ToArray();
        time.Advance(TimeSpan.FromSeconds(11));

        Assert.Equal(Enumerable.Range(0, 2000).Select(static turn => 200.0 + (5 * turn)), waits);
        Assert.Equal(GrainClient.PollInterval, pacer.Reserve());
    }
}
