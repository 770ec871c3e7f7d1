namespace OrleansPbft.Core.Tests;

/// <summary>
/// ADR 0014: a recovering replica vouches although it lost its memory. Each such recovering replica is faulty at that
/// time, but their vouches must not add up. n = 7, f = 2.
/// </summary>
public sealed class VouchedByRecoveringReplicasTests
{
    private long _number;

    [Fact]
    public void Vouches_of_replicas_that_lost_their_disks_one_after_another_do_not_add_up()
    {
        // 1. All take part, and vote. Then 0 loses its disk, and hears nothing but STATUS. (Faulty: 0.)
        var cluster = new ClusterUnderTest(7, hasIncarnations: true);
        cluster.Pass(TimeSpan.FromSeconds(1));
        Load(cluster, 3);
        Assert.Contains(cluster.Log, static one =>
            one is { Of: 0, Effect: { Kind: EffectKind.Broadcast, IsVote: true } }
        );
        cluster.Loses = static (_, to, input) => to == 0 && input.Kind != InputKind.Status;
        cluster.Wipe(0);
        cluster.Pass(TimeSpan.FromSeconds(2));
        Assert.True(cluster[0].Replica.IsRecovering);

        // 2. 1 loses its disk, learns and returns. Then 2, 3 and 4 do the same, one after another. (Faulty: 0 and one
        // of them.)
        foreach (var replica in new[] { 1, 2, 3, 4 })
        {
            Assert.True(
                cluster[0].Replica.IsRecovering,
                $"0 takes part with an empty memory, before {replica} loses its disk: {cluster}"
            );
            cluster.Wipe(replica);
            for (var i = 0; i < 1000 && cluster[replica].Replica.IsRecovering; i++)
            {
                Load(cluster, 1);
                cluster.Pass(TimeSpan.FromMilliseconds(300));
            }

            Assert.False(cluster[replica].Replica.IsRecovering);
            cluster.Forget();
        }

        Assert.True(
            cluster[0].Replica.IsRecovering,
            $"0 spoke in the incarnation that it lost, and takes part at once, with an empty memory: {cluster}"
        );
    }

    private void Load(ClusterUnderTest cluster, int requests)
    {
        for (var i = 0; i < requests; i++)
            cluster.Submit(_number++ == 0 ? Make.Ping() : Make.Request(_number - 1));
    }
}
