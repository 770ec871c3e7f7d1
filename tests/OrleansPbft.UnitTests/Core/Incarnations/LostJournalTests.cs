namespace OrleansPbft.Core.Tests;

/// <summary>
/// Whole clusters that start, and replicas of them that lose their journals (ADR 0014). K = 4, L = 8.
/// </summary>
public sealed class LostJournalTests
{
    private static readonly TimeSpan Long = TimeSpan.FromSeconds(30);

    private long _number;

    /// <summary>
    /// If all journals are new, the cluster begins without an operator, and without waiting for the last replica to
    /// start.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(7)]
    public void A_new_cluster_begins_without_an_operator_even_if_f_replicas_are_down(int replicas)
    {
        var f = new ClusterSize(replicas).MaxFaulty;
        int[] down = [.. Enumerable.Range(replicas - f, f)];
        var cluster = new ClusterUnderTest(replicas, hasIncarnations: true, down: down);

        int[] up = [.. Enumerable.Range(0, replicas - f)];
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(1), () => up.All(i => StageOf(cluster, i) == IncarnationStage.Original))
        );
        cluster.Submit(Make.Ping());
        cluster.AssertAllAt(1, up);
        Assert.All(down, i => Assert.True(cluster[i].Replica.IsRecovering));
    }

    /// <summary>Messages that are sent before the others have started are lost, and sent again.</summary>
    [Fact]
    public void A_new_cluster_begins_although_its_first_messages_are_lost()
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true, down: [0, 1, 2, 3]);
        Assert.All(cluster.Members, static m => Assert.True(m.Replica.IsRecovering));
        cluster.Cut.Clear();

        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(1), () => cluster.Members.All(static m => !m.Replica.IsRecovering))
        );
    }

    /// <summary>
    /// The last of four replicas starts when the others already serve, and one of these may soon fail. It never spoke
    /// before, so it takes part at once.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(30)]
    public void A_late_starter_takes_part_without_further_load(int requests)
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true, down: 3);
        Load(cluster, requests);
        cluster.Cut.Clear();

        Assert.True(
            cluster.Pass(Long, () =>
                !cluster[3].Replica.IsRecovering && cluster[3].Replica.LastExecuted == cluster[0].Replica.LastExecuted
            )
        );

        Assert.Equal(IncarnationStage.Original, StageOf(cluster, 3));
        cluster.Cut.Add(2);
        Load(cluster, 5); // this needs its votes
        cluster.AssertAllAt(cluster[0].Replica.LastExecuted.Value, 0, 1, 3);
    }

    /// <summary>
    /// A replica that lost its journal is a recovering replica and follows. It takes part again when the others are L
    /// and one checkpoint further.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(0)] // the primary: the others change the view
    public void A_wiped_replica_returns_under_load(int wiped)
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true);
        Load(cluster, 21);
        var highest = cluster[wiped].Replica.HighestPrepared;
        cluster.Forget();
        cluster.Wipe(wiped);
        Assert.True(cluster[wiped].Replica.IsRecovering);

        for (var i = 0; i < 100 && cluster[wiped].Replica.IsRecovering; i++)
        {
            Load(cluster, 1);
            cluster.Pass(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(IncarnationStage.Returned, StageOf(cluster, wiped));
        var returned = cluster.Events(wiped, ProtocolEventKind.RecoveryCompleted).Single().Sequence;
        Assert.True(returned >= highest.Plus(8), $"{returned} after {highest}");
        Assert.All(
            cluster.Log.Where(l =>
                l.Of == wiped && l.Effect is { Kind: EffectKind.Broadcast or EffectKind.Send, IsVote: true }
            ),
            l => Assert.True(l.Effect.Vote.Sequence > returned)
        );
        cluster.Cut.Add((wiped + 1) % 4);
        Load(cluster, 6, wait: true); // this needs its votes
        Assert.Equal(
            3,
            Enumerable.Range(0, 4).Count(i => cluster[i].Replica.LastExecuted == cluster[wiped].Replica.LastExecuted)
        );
    }

    /// <summary>
    /// An idle cluster makes no progress, so the recovering replica waits. This is known, and its status shows it.
    /// </summary>
    [Fact]
    public void A_wiped_replica_waits_while_the_cluster_is_idle()
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true);
        Load(cluster, 2);
        cluster.Wipe(2);

        Assert.False(cluster.Pass(Long, () => !cluster[2].Replica.IsRecovering));

        Assert.Equal(new SequenceNumber(2 + 8), cluster[2].Replica.Snapshot().SilentUpTo);
        Assert.Equal(cluster[0].Replica.LastExecuted, cluster[2].Replica.LastExecuted);
    }

    /// <summary>Nobody vouches for the second incarnation of a replica, no matter when the first was lost.</summary>
    [Fact]
    public void A_replica_wiped_before_the_first_request_is_still_recovering()
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true);
        cluster.Wipe(3);
        cluster.Pass(TimeSpan.FromSeconds(3));

        Assert.Equal(IncarnationStage.Recovering, StageOf(cluster, 3));
        Assert.Equal(new SequenceNumber(8), cluster[3].Replica.Snapshot().SilentUpTo);
    }

    [Fact]
    public void Replicas_can_be_wiped_again_and_again()
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true);
        foreach (var wiped in new[] { 3, 1, 3, 2 })
        {
            Load(cluster, 3);
            cluster.Wipe(wiped);
            for (var i = 0; i < 100 && cluster[wiped].Replica.IsRecovering; i++)
            {
                Load(cluster, 1);
                cluster.Pass(TimeSpan.FromSeconds(2));
                if (i == 2)
                    cluster.Restart(wiped); // it also crashes while it recovers
            }

            Assert.Equal(IncarnationStage.Returned, StageOf(cluster, wiped));
        }

        cluster.Pass(TimeSpan.FromSeconds(3));
        cluster.AssertAllAt(cluster[0].Replica.LastExecuted.Value, 0, 1, 2, 3);
    }

    /// <summary>
    /// In a cluster that keeps no record of incarnations, as older versions did, such a replica is a recovering replica
    /// too: nobody can say that it is new.
    /// </summary>
    [Fact]
    public void A_new_replica_is_recovering_if_the_others_keep_no_record_of_incarnations()
    {
        var cluster = new ClusterUnderTest();
        Load(cluster, 3);
        cluster.Members[3] = new(3, 4, static o => o, incarnation: 9);
        cluster.Send(3, 0, cluster[3].Broadcast<Status>().Single());
        cluster.Send(3, 1, cluster[3].Broadcast<Status>().Single());
        cluster.Send(3, 2, cluster[3].Broadcast<Status>().Single());
        cluster.Settle();

        Assert.True(cluster[3].Replica.IsRecovering);
        Assert.Equal(new SequenceNumber(3 + 8), cluster[3].Replica.Snapshot().SilentUpTo);
    }

    private static IncarnationStage StageOf(ClusterUnderTest cluster, int replica) =>
        cluster[replica].Journal.Select(static r => r.Subject).OfType<KnownIncarnations>().Last().Stage;

    private void Load(ClusterUnderTest cluster, int requests, bool wait = false)
    {
        for (var i = 0; i < requests; i++)
        {
            var before = cluster.Members.Max(static m => m.Replica.LastExecuted);
            cluster.Submit(_number++ == 0 ? Make.Ping() : Make.Request(_number - 1));
            if (wait)
                Assert.True(
                    cluster.Pass(Long, () => cluster.Members.Max(static m => m.Replica.LastExecuted) > before),
                    cluster.ToString()
                );
        }
    }
}
