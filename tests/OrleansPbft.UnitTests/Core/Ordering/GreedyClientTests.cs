namespace OrleansPbft.Core.Tests;

/// <summary>
/// One client sends many requests at once, while other clients send one at a time. The greedy client's requests wait
/// long, and backups must not blame the primary for that.
/// </summary>
[Trait("Category", "Long")]
public sealed class GreedyClientTests
{
    private const int Others = 10;

    /// <summary>
    /// A correct primary waits for more requests after each batch. A backup that sees the long queue must not take that
    /// for idleness.
    /// </summary>
    [Fact]
    public void A_client_with_many_requests_does_not_get_the_primary_suspected()
    {
        var step = TimeSpan.FromMilliseconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 })
        {
            Latency = step,
        };
        for (var client = 1; client <= 1 + Others; client++)
            cluster.Submit(Make.Ping(client), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == 1 + Others, step));
        var others = new HonestClients(cluster, first: 2, Others);
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.5), others.AskAgain, step); // now the primary is busy

        for (var number = 1; number <= 1300; number++)
        {
            for (var to = 0; to < 4; to++)
                cluster.Submit(Make.Request(number), to);
        }

        Assert.False(
            cluster.Pass(
                TimeSpan.FromSeconds(2.5),
                () => others.AskAgain() || cluster[1].Replica.View != View.Initial,
                step
            ),
            cluster.ToString()
        );
        Assert.NotEqual(0, cluster[1].Replica.Pending); // shows that requests really waited that long
    }
}
