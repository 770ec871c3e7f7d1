namespace OrleansPbft.Core.Tests;

/// <summary>
/// ADR 0014: a replica that spoke and lost its disk is not an original, whichever replicas lost a disk before.
/// </summary>
public sealed class VouchedTwiceTests
{
    /// <summary>
    /// A recovering replica vouches, and loses its disk when only the replica that it vouched for knows it. So it may
    /// begin anew, and forget for whom it vouched.
    /// </summary>
    [Fact]
    public void A_voucher_that_others_do_not_know_does_not_count()
    {
        // 1 and 2 vouch for 0. Nobody but 0 hears 1.
        var cluster = new ClusterUnderTest(hasIncarnations: true, down: [0, 1, 2, 3]);
        cluster.Cut.Clear();
        cluster.Loses = static (from, to, _) => (from, to) is not ((0, 1) or (0, 2) or (1, 0) or (2, 0));
        cluster.Pass(TimeSpan.FromSeconds(5));
        Assert.All(cluster.Members, static m => Assert.True(m.Replica.IsRecovering));

        // 1 loses its disk. The others never heard of it, so all begin.
        cluster.Wipe(1);
        cluster.Loses = static (_, _, _) => false;
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(5), () => cluster.Members.All(static m => !m.Replica.IsRecovering)),
            cluster.ToString()
        );

        // 0, 1 and 2 agree on something. Then 0 loses its disk. 1 may have forgotten 0, and 3 never heard more than
        // STATUS.
        cluster.Cut.Add(3);
        cluster.Submit(Make.Ping());
        cluster.AssertAllAt(1, 0, 1, 2);
        cluster.Cut.Remove(3);
        cluster.Loses = static (from, to, input) => input.Kind != InputKind.Status || (from != 0 && to != 0);
        cluster.Wipe(0);
        cluster.Pass(TimeSpan.FromSeconds(1));

        Assert.True(
            cluster[0].Replica.IsRecovering,
            "0 voted in the incarnation that it lost, and takes part at once, with an empty memory"
        );
    }

    /// <summary>
    /// A new cluster on a bad network, with replicas that lose their disks. At most f of them are recovering replicas
    /// again at a time. Some of these runs once took a replica that had spoken for an original.
    /// </summary>
    [Fact]
    public void A_replica_that_spoke_is_never_an_original_after_it_lost_its_disk()
    {
        var returns = 0;
        foreach (var seed in new[] { 39, 1544, 1553 }.Concat(Enumerable.Range(1, 30)))
        {
            var random = new Random(seed);
            var n = new[] { 4, 4, 5, 7, 7 }[random.Next(5)];
            var cluster = new ClusterUnderTest(n, hasIncarnations: true, down: [.. Enumerable.Range(0, n)]);
            cluster.Cut.Clear();
            var isLost = new bool[n, n];
            cluster.Loses = (from, to, _) => from >= 0 && isLost[from, to];
            var (harshness, wiped, spoke) = (random.Next(3, 9), new bool[n], new bool[n]);
            for (var (step, number) = (0, 0); step < 80; step++)
            {
                if (random.Next(3) == 0)
                {
                    for (var link = 0; link < n * n; link++)
                        isLost[link / n, link % n] = random.Next(10) < harshness;
                }

                if (
                    random.Next(3) == 0
                    && Enumerable.Range(0, n).Count(i => wiped[i] && cluster[i].Replica.IsRecovering)
                        < cluster[0].Options.Cluster.MaxFaulty
                    && random.Next(n) is var one
                    && !(wiped[one] && cluster[one].Replica.IsRecovering)
                )
                {
                    spoke[one] |= !cluster[one].Replica.IsRecovering;
                    wiped[one] = true;
                    cluster.Wipe(one);
                }

                if (random.Next(4) == 0)
                    cluster.Submit(Make.Ping(++number));
                cluster.Pass(TimeSpan.FromMilliseconds(250));
                for (var i = 0; i < n; i++)
                {
                    foreach (var took in cluster.Events(i, ProtocolEventKind.RecoveryCompleted).Where(_ => spoke[i]))
                    {
                        returns++;
                        Assert.True(
                            took.Amount == (long)IncarnationStage.Returned,
                            $"seed {seed}: {i} spoke before, and is an original"
                        );
                    }
                }

                cluster.Forget();
            }
        }

        Assert.True(returns > 0);
    }
}
