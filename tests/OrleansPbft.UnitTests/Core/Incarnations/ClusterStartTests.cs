namespace OrleansPbft.Core.Tests;

/// <summary>ADR 0014: a new cluster begins if at most f replicas are down, whatever the network did at first.</summary>
public sealed class ClusterStartTests
{
    /// <summary>
    /// Replicas 0 and 1 take part before they hear of each other. A replica that takes part no longer says its
    /// incarnation, so they never hear of each other.
    /// </summary>
    private static ClusterUnderTest TwoThatNeverMet()
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true, down: [0, 1, 2, 3]);
        cluster.Cut.Clear();
        cluster.Loses = static (from, to, input) =>
            (from, to) is (0, 1) or (1, 0) || (to == 2 && input.Kind == InputKind.Status && input.Status.Echo != 0);
        for (var i = 0; i < 4; i++)
            cluster.Restart(i); // each says again that it is there
        cluster.Pass(TimeSpan.FromSeconds(5));
        Assert.Equal([false, false, true, false], cluster.Members.Select(static m => m.Replica.IsRecovering));
        cluster.Loses = static (_, _, _) => false; // the network is good from now on
        return cluster;
    }

    /// <summary>One replica crashes. None lost its disk, and none lies.</summary>
    [Fact]
    public void A_new_cluster_begins_with_one_replica_down()
    {
        var cluster = TwoThatNeverMet();
        cluster.Cut.Add(3);
        cluster.Submit(Make.Ping());
        cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => cluster[0].Replica.LastExecuted.Value > 0,
            TimeSpan.FromMilliseconds(250)
        );
        Assert.False(cluster[2].Replica.IsRecovering, "2 never takes part, so nothing is executed: " + cluster);
        cluster.AssertAllAt(1, 0, 1, 2);
    }

    /// <summary>One lost disk. All four run, and the network is good.</summary>
    [Fact]
    public void A_new_cluster_begins_after_one_disk_was_lost()
    {
        var cluster = TwoThatNeverMet();
        cluster.Wipe(3);
        cluster.Submit(Make.Ping());
        cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => cluster[0].Replica.LastExecuted.Value > 0,
            TimeSpan.FromMilliseconds(250)
        );
        Assert.False(cluster[2].Replica.IsRecovering, "2 never takes part, so nothing is executed: " + cluster);
        cluster.AssertAllAt(1, 0, 1, 2);
    }

    /// <summary>
    /// 0 lost its disk when only 3 knew it, and began anew with 1 and 2. 3 remembers the first incarnation of 0, so it
    /// does not count 0.
    /// </summary>
    [Fact]
    public void A_new_cluster_begins_with_one_replica_down_after_another_lost_its_disk()
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true, down: [0, 1, 2, 3]);
        cluster.Cut.Clear();
        cluster.Loses = static (from, to, _) => (from, to) is not (0, 3);
        cluster.Restart(0); // only 3 hears it
        cluster.Wipe(0);
        cluster.Loses = static (from, to, _) => from == 3 || to == 3;
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(5), () =>
                cluster.Members.Take(3).All(static m => !m.Replica.IsRecovering)
            ),
            cluster.ToString()
        );

        cluster.Cut.Add(2); // 0 takes part, so only 2 is faulty
        cluster.Loses = static (_, _, _) => false;
        cluster.Submit(Make.Ping());
        cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => cluster[0].Replica.LastExecuted.Value > 0,
            TimeSpan.FromMilliseconds(250)
        );
        Assert.False(cluster[3].Replica.IsRecovering, "3 never takes part, so nothing is executed: " + cluster);
    }

    /// <summary>
    /// The network loses messages at random for the first seconds. Then f replicas are down. The test counts how often
    /// the cluster never begins.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    [InlineData(8)]
    [InlineData(10)]
    public void A_new_cluster_begins_after_any_loss_of_messages(int n)
    {
        var stuck = new List<int>();
        const int runs = 100;
        for (var seed = 1; seed <= runs; seed++)
        {
            var random = new Random(seed);
            var cluster = new ClusterUnderTest(n, hasIncarnations: true, down: [.. Enumerable.Range(0, n)]);
            cluster.Cut.Clear();
            var f = cluster[0].Options.Cluster.MaxFaulty;
            var lost = random.Next(30, 95);
            cluster.Loses = (from, _, _) => from >= 0 && random.Next(100) < lost;
            cluster.Pass(TimeSpan.FromSeconds(random.Next(1, 20)));
            cluster.Loses = static (_, _, _) => false;
            var down = Enumerable.Range(0, n).OrderBy(_ => random.Next()).Take(f).ToArray();
            cluster.Cut.UnionWith(down);
            cluster.Pass(TimeSpan.FromSeconds(20), () => Begun(cluster, n));
            if (!Begun(cluster, n))
                stuck.Add(seed);
        }

        Assert.True(
            stuck.Count == 0,
            $"n={n}: {stuck.Count} of {runs} new clusters never begin, seeds {string.Join(' ', stuck.Take(20))}"
        );
    }

    private static bool Begun(ClusterUnderTest cluster, int n) =>
        Enumerable.Range(0, n).Count(i => !cluster.Cut.Contains(i) && !cluster[i].Replica.IsRecovering)
        >= cluster[0].Options.Cluster.Quorum;
}
