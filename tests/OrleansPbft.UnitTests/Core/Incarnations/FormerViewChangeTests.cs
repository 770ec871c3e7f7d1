namespace OrleansPbft.Core.Tests;

/// <summary>
/// ADR 0034: a replica never votes in a view that a lost incarnation of it has left. A Byzantine replica could keep
/// that VIEW-CHANGE, and deny the votes with it. At no time are more than f replicas faulty.
/// </summary>
public sealed class FormerViewChangeTests
{
    private long _number;

    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void A_lost_disk_costs_no_view_change(int n)
    {
        var cluster = Begin(n);

        WipeAndRecover(cluster, 3);
        cluster.Pass(TimeSpan.FromMinutes(2), step: TimeSpan.FromMilliseconds(500));

        Assert.All(cluster.Members, static member =>
            Assert.Equal((View.Initial, ReplicaCondition.Normal), (member.Replica.View, member.Replica.Condition))
        );
    }

    /// <summary>
    /// 1 and 2 give up view 0, and only 3 hears that. It leaves, and loses its disk. The others go on as long as they
    /// do not hear of it.
    /// </summary>
    [Fact]
    public void A_recovering_replica_stays_silent_in_a_view_that_it_has_left()
    {
        var cluster = Begin(4);
        cluster.Loses = static (from, to, input) =>
            from == 3 || (to != 3 && input.Kind is InputKind.Suspect or InputKind.Status);
        foreach (var one in new[] { 1, 2 })
            MakeGiveUp(cluster, one);
        Assert.Equal([0, 0, 0, 1], cluster.Members.Select(static member => member.Replica.View.Number));

        cluster.Loses = static (from, to, input) =>
            (from != 3 && to != 3 && input.Kind == InputKind.Status) || input.Kind == InputKind.Suspect;
        cluster.Wipe(3);
        Load(cluster, 40);
        Assert.Equal(
            (true, true, View.Initial),
            (cluster[3].Replica.IsRecovering, cluster[3].Replica.LastExecuted.Value > 30, cluster[0].Replica.View)
        );

        cluster.Loses = static (_, _, _) => false;
        Load(cluster, 10);
        Assert.Equal((false, new View(1)), (cluster[3].Replica.IsRecovering, cluster[3].Replica.View));
    }

    /// <summary>
    /// 1 gives up view 0, loses its disk, and returns. Then 2 gives it up. Only now does 3 hear of both, and leaves. If
    /// 1 had forgotten, two of three would tell the next incarnation of 3 that the view was not given up.
    /// </summary>
    [Fact]
    public void A_replica_that_returned_stands_by_what_it_may_have_given_up()
    {
        var cluster = Begin(4);
        cluster.Loses = static (from, _, _) => from == 1;
        MakeGiveUp(cluster, 1);
        var late = cluster.BroadcastBy<Suspect>(1).Last();
        cluster.Loses = static (_, _, _) => false;
        WipeAndRecover(cluster, 1);

        cluster.Loses = static (from, to, input) =>
            from == 3 || (to != 3 && input.Kind is InputKind.Suspect or InputKind.Status);
        cluster.Restart(2); // it forgets what it heard of 1
        MakeGiveUp(cluster, 2);
        cluster.Give(3, Input.Of(late));
        Assert.Equal([0, 0, 0, 1], cluster.Members.Select(static member => member.Replica.View.Number));

        cluster.Loses = static (_, _, _) => false;
        WipeAndRecover(cluster, 3);
        Assert.Equal(new View(1), cluster[3].Replica.View);
    }

    /// <summary>
    /// n = 7. Two replicas returned in this view, and a third is down. The recovering replica cannot tell that it never
    /// left the view, and the others see no reason to leave it.
    /// </summary>
    [Fact]
    public void A_recovering_replica_that_may_have_left_the_view_has_it_ended()
    {
        var cluster = Begin(7);
        foreach (var one in new[] { 2, 3 })
            WipeAndRecover(cluster, one);
        cluster.Cut.Add(6);
        foreach (var one in new[] { 0, 1, 2, 3, 5 })
            cluster.Restart(one); // nobody remembers what others gave up
        Assert.Equal(View.Initial, cluster[0].Replica.View);

        WipeAndRecover(cluster, 4, pause: TimeSpan.FromMilliseconds(50));

        Assert.Equal(new View(1), cluster[4].Replica.View);
    }

    /// <summary>Makes a replica hear f + 1 suspicions, which are over soon.</summary>
    private static void MakeGiveUp(ClusterUnderTest cluster, int replica)
    {
        foreach (var other in new[] { 0, 3 })
            cluster.Give(replica, Input.Of(new Suspect(View.Initial, new(other))));
        cluster.Settle();
    }

    private ClusterUnderTest Begin(int n)
    {
        var cluster = new ClusterUnderTest(
            n,
            static o => o with { PrimaryTerm = TimeSpan.FromDays(1) },
            hasIncarnations: true
        );
        Load(cluster, 3);
        return cluster;
    }

    private void WipeAndRecover(ClusterUnderTest cluster, int replica, TimeSpan? pause = null)
    {
        cluster.Wipe(replica);
        for (var i = 0; i < 200 && cluster[replica].Replica.IsRecovering; i++)
            Load(cluster, 1, pause);
        Assert.False(cluster[replica].Replica.IsRecovering, $"{cluster}");
    }

    private void Load(ClusterUnderTest cluster, int requests, TimeSpan? pause = null)
    {
        for (var i = 0; i < requests; i++)
        {
            cluster.Submit(_number++ == 0 ? Make.Ping() : Make.Request(_number - 1));
            cluster.Pass(pause ?? TimeSpan.FromMilliseconds(300));
        }
    }
}
