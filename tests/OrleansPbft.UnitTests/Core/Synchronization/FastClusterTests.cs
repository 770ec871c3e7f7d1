namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replica that was away catches up while the others continue, however fast they are. Nobody lies, and no message is
/// lost after its return.
/// </summary>
[Trait("Category", "Long")]
public sealed class FastClusterTests
{
    /// <param name="interval">The checkpoint interval.</param>
    /// <param name="window">The log window.</param>
    /// <param name="latency">How long a message takes, in ms.</param>
    [Theory]
    [InlineData(4, 8, 5)] // more than two log windows of batches in a StatusInterval
    [InlineData(16, 32, 1, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    [InlineData(1, 256, 25, Traits = ["Category", "Nightly", "Category", "Sweep"])] // a transfer's round trip takes as long as several checkpoints
    public void A_replica_that_was_away_rejoins_under_load(int interval, int window, int latency)
    {
        var step = TimeSpan.FromMilliseconds(latency);
        var cluster = new ClusterUnderTest(configure: o =>
            o with
            {
                CheckpointInterval = interval,
                LogWindow = window,
                Pipeline = 4,
                MaxBatchSize = 1,
            }
        )
        {
            Latency = step,
        };
        cluster.Submit(Make.Ping());
        Assert.True(
            cluster.Pass(
                TimeSpan.FromSeconds(2),
                () => cluster.Members.All(static m => m.Replica.LastExecuted.Value == 1),
                step
            )
        );
        cluster.Cut.Add(3);
        var (number, executed, all) = (0, 0, 0);
        while (all < 200)
        {
            while (cluster[0].Replica.Pending < 20)
            {
                var request = Make.Request(++number);
                for (var i = 0; i < 4; i++)
                    cluster.Submit(request, to: i);
                cluster.Settle();
                if (number % 4 == 0)
                    break;
            }

            cluster.Pass(step, step: step);
            if (number > 8 * window)
                cluster.Cut.Clear();
            if (number > 24 * window) // replica 3 has had enough time to catch up
            {
                executed += cluster.Events(3, ProtocolEventKind.Executed).Count();
                all += cluster.Events(0, ProtocolEventKind.Executed).Count();
            }

            cluster.ForgetAll(); // this test restarts no replica
        }

        Assert.True(executed > all / 2, $"of {all} batches it executed {executed}: {cluster}");
    }
}
