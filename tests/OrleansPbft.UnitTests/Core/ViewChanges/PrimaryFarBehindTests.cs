namespace OrleansPbft.Core.Tests;

/// <summary>
/// A NEW-VIEW is its primary's vote for all re-proposals. So the primary must have their batches in its pre-prepared
/// set before it sends the NEW-VIEW, even if it is far behind or has crashed. All four replicas are correct.
/// </summary>
public sealed class PrimaryFarBehindTests
{
    /// <param name="missed">
    /// The first request that replica 1, the primary of view 1, misses. It never receives batch 17, which commits
    /// nowhere.
    /// </param>
    /// <param name="crashes">
    /// True if replica 1 fetches batch 17, crashes during the flush that precedes its NEW-VIEW, and restarts.
    /// </param>
    [Theory]
    [InlineData(5, false)] // control: batch 17 is within the range of replica 1's log
    [InlineData(1, false)]
    [InlineData(5, true)]
    public void Later_views_can_decide_even_if_the_primary_of_a_view_lacked_a_batch(int missed, bool crashes)
    {
        // The long silence time-out makes the backups wait for the primary of view 1.
        var cluster = new ClusterUnderTest(configure: static o => o with { SilenceTimeout = TimeSpan.FromHours(1) });
        int[] correct = [0, 1, 2];
        for (var n = 1; n <= 16; n++)
        {
            if (n == missed)
                cluster.Cut.Add(1);
            cluster.Submit(n == 1 ? Make.Ping() : Make.Request(n - 1));
        }

        cluster.AssertAllAt(16, 0, 2, 3);
        Assert.Equal(16, cluster[0].Replica.StableCheckpoint.Value);

        // 1. Replicas 0 and 2 prepare batch 17 in view 0. The COMMITs are lost, so they change to view 1.
        cluster.Drop(MessageKind.Commit);
        cluster.Submit(Make.Request(16));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () =>
                cluster[0].Replica.View.Number == 1 && cluster[2].Replica.View.Number == 1
            ),
            $"{cluster}"
        );

        // 2. Replica 1 is reconnected.
        cluster.Cut.Clear();
        if (crashes)
        {
            cluster.AllowOnly(MessageKind.Suspect, MessageKind.ViewChange, MessageKind.FetchBatch, MessageKind.Batch);
            cluster.Drop(from: 3);
            Assert.True(
                cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].Replica is { IsActive: true, View.Number: 1 }),
                $"{cluster}"
            );
        }

        // 3. Replica 1 receives only VIEW-CHANGEs, SUSPECTs, and the STATUS of replicas 0 and 3. Its NEW-VIEW reaches
        // these two replicas. Replica 3's PREPARE reaches only replica 0.
        cluster.AllowOnly(MessageKind.Suspect, MessageKind.ViewChange);
        cluster.Drop(from: 3);
        cluster.Allow(MessageKind.Status, from: 0, to: 1);
        cluster.Allow(MessageKind.Status, from: 3, to: 1);
        cluster.Allow(MessageKind.NewView, from: 1, to: 0);
        cluster.Allow(MessageKind.NewView, from: 1, to: 3);
        cluster.Allow(MessageKind.Prepare, from: 3, to: 0);
        if (crashes)
            cluster.Restart(
                1,
                records: cluster[1].Journal.FindLastIndex(static r => r.Kind == JournalRecordKind.ViewEntered) + 1
            );
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(1), () => correct.All(i => cluster[i].Replica.View.Number >= 2)),
            $"{cluster}"
        );
        var wasPrepared = cluster
            .Events(0, ProtocolEventKind.Prepared)
            .Any(static prepared => prepared.View.Number == 1);

        // 4. The network works again, but replica 3 stays down.
        cluster.AllowAll();
        cluster.Cut.Add(3);
        var steps = 0;
        var works = cluster.Pass(
            TimeSpan.FromHours(1),
            () =>
            {
                if (steps++ % 4 == 0)
                    cluster.Submit(Make.Request(16)); // the client asks all of them, every second
                if (steps % 100 == 0)
                    cluster.ForgetAll();
                return correct.All(i => cluster[i].Replica.LastExecuted.Value >= 17);
            },
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nothing for an hour (prepared at 0 in view 1: {wasPrepared}): {cluster}");
    }
}
