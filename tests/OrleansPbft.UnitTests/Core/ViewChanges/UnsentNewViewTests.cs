namespace OrleansPbft.Core.Tests;

/// <summary>
/// A primary crashes before it sends its NEW-VIEW, but has already moved its window to that view's starting checkpoint.
/// It must be able to bring the other replicas to that checkpoint. All four replicas are correct, and the checkpoint
/// interval is 4.
/// </summary>
public sealed class UnsentNewViewTests
{
    /// <param name="isCertified">
    /// True if replica 0 executes batch 4 too, and only replica 3 gets the certificate. Otherwise only f + 1 replicas
    /// have that state, which must not move a window.
    /// </param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_starting_checkpoint_that_only_a_crashed_primary_knows_does_not_halt_the_others(bool isCertified)
    {
        var cluster = new ClusterUnderTest();
        int[] correct = [0, 1, 2];
        // 1. All replicas execute batches 1 to 3. Only replicas 1 and 3 receive the COMMITs for batch 4 and execute it.
        // Only replica 3 receives CHECKPOINTs.
        for (var n = 1; n <= 3; n++)
            cluster.Submit(n == 1 ? Make.Ping() : Make.Request(n - 1));
        cluster.AssertAllAt(3, 0, 1, 2, 3);
        cluster.Drop(MessageKind.Status);
        cluster.Drop(MessageKind.Checkpoint);
        cluster.Allow(MessageKind.Checkpoint, to: 3);
        cluster.Drop(MessageKind.Commit, to: 2);
        if (!isCertified)
            cluster.Drop(MessageKind.Commit, to: 0);
        cluster.Submit(Make.Request(3));
        cluster.AssertAllAt(4, 1, 3);
        cluster.AssertAllAt(3, 2);

        // 2. Replicas 0, 2 and 3 prepare batch 5, which replica 1 never sees. All suspect the primary.
        cluster.Drop(MessageKind.Checkpoint);
        cluster.Drop(MessageKind.Request);
        cluster.Drop(MessageKind.PrePrepare, to: 1);
        cluster.Drop(MessageKind.Commit);
        cluster.Give(0, Input.Of(Make.Request(4)));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(1), () =>
                cluster.Events(3, ProtocolEventKind.Prepared).Any(static prepared => prepared.Sequence.Value == 5)
            ),
            $"{cluster}"
        );

        // 3. Replica 1 receives the VIEW-CHANGEs of replicas 2 and 3, fetches batch 5, and begins view 1. It crashes
        // during the flush that precedes its NEW-VIEW.
        cluster.AllowOnly(MessageKind.Suspect, MessageKind.ViewChange, MessageKind.FetchBatch, MessageKind.Batch);
        cluster.Drop(MessageKind.ViewChange, from: 0, to: 1);
        cluster.Suspect(View.Initial, 0, 2);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].Replica is { IsActive: true, View.Number: 1 }),
            $"{cluster}"
        );
        Assert.Equal([0, isCertified ? 4 : 0, 0], correct.Select(i => cluster[i].Replica.StableCheckpoint.Value));

        // 4. Replica 1 restarts, and replica 3 stays down. Replica 1's fetch requests are lost until all have given up
        // view 1.
        cluster.Cut.Add(3);
        cluster.AllowOnly(MessageKind.Suspect, MessageKind.ViewChange);
        cluster.Restart(
            1,
            records: cluster[1].Journal.FindLastIndex(static r => r.Kind == JournalRecordKind.ViewEntered) + 1
        );
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(1), () => correct.All(i => cluster[i].Replica.View.Number >= 2)),
            $"{cluster}"
        );

        // 5. The network is good from now on.
        cluster.AllowAll();
        var steps = 0;
        var works = cluster.Pass(
            TimeSpan.FromHours(1),
            () =>
            {
                if (steps++ % 4 == 0)
                    cluster.Submit(Make.Request(4)); // the client asks all of them, every second
                if (steps % 100 == 0)
                    cluster.ForgetAll();
                return correct.All(i => cluster[i].Replica.LastExecuted.Value >= 5);
            },
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nothing for an hour: {cluster}");
    }
}
