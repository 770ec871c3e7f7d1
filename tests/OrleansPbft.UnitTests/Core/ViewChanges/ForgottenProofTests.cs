namespace OrleansPbft.Core.Tests;

/// <summary>
/// The pre-prepared set keeps only four digests for each sequence number. A replica that drops a digest must keep the
/// NEW-VIEW which proves that the digest did not commit, even if a Byzantine primary later re-proposes that digest.
/// </summary>
[Trait("Category", "Long")]
public sealed class ForgottenProofTests
{
    /// <summary>
    /// Replica 3 of four is the Byzantine primary of view 7. Replica 1 prepares batch d at sequence number 1 in view 0,
    /// and is cut off. After view 7 the Byzantine replica is silent, and no more messages are lost.
    /// </summary>
    /// <param name="lies">
    /// True if the Byzantine replica re-proposes d in view 7. Otherwise that view never begins.
    /// </param>
    /// <param name="crashes">True if replicas 0 and 2 then restart from their journals.</param>
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void The_cluster_continues_after_a_Byzantine_replica_revives_a_disproved_batch(bool lies, bool crashes)
    {
        var cluster = new ClusterUnderTest();
        int[] correct = [0, 1, 2];
        cluster.Drop(MessageKind.Status);
        cluster.DropVotes();
        cluster.Allow(MessageKind.Prepare, to: 1);
        cluster.Submit(Make.Ping());
        cluster.Pass(TimeSpan.FromMilliseconds(100), step: TimeSpan.FromMilliseconds(10));
        var d = Assert.Single(cluster.Events(1, ProtocolEventKind.Prepared)).Digest;
        Assert.Empty(
            cluster.Events(0, ProtocolEventKind.Prepared).Concat(cluster.Events(2, ProtocolEventKind.Prepared))
        );

        // Replicas 0, 2 and 3 go through views 1 to 6. Each reachable primary proposes a batch, but all votes are lost.
        cluster.Cut.Add(1);
        cluster.DropVotes();
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(10), () =>
                new[] { 0, 2 }.All(i => cluster[i].Replica is { IsActive: true, View.Number: 6 })
            ),
            cluster.ToString()
        );
        cluster.Submit(Make.Ping()); // the client asks again
        cluster.Pass(TimeSpan.FromMilliseconds(100));

        // Replica 1 returns, and learns that the others are changing to view 7. It does not receive the earlier
        // NEW-VIEWs.
        cluster.Drop(MessageKind.NewView);
        cluster.Drop(from: 3);
        cluster.Cut.Remove(1);
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(10), () => correct.All(i => cluster[i].Replica.View.Number == 7)),
            cluster.ToString()
        );
        ViewChange Said(int i) => cluster.BroadcastBy<ViewChange>(i).Last(static v => v.View.Number == 7);
        Assert.Equal([false, true, false], correct.Select(i => Said(i).Names(new(1), d)));

        if (lies)
        {
            ViewChange lie = new(
                new(7),
                CheckpointCertificate.Genesis,
                [],
                [new(new(1), d, View.Initial)],
                new(3),
                Make.Bytes("lie")
            );
            var shown = Claims.NewView(cluster[0].Options.Cluster, Said(0), Said(1), lie);
            Assert.Equal(d, shown.Decision.ReproposalAt(new(1)));
            cluster.AllowAll();
            cluster.Drop(MessageKind.Status);
            cluster.DropVotes();
            cluster.Drop(MessageKind.FetchBatch);
            foreach (var i in correct)
                cluster.Give(i, Input.Of(shown));
            Assert.All(correct, i => Assert.True(cluster[i].Replica.IsActive));
        }

        cluster.Cut.Add(3); // silent from here on
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(10), () => correct.All(i => cluster[i].Replica.View.Number >= 8)),
            cluster.ToString()
        );
        foreach (var i in crashes ? new[] { 0, 2 } : [])
            cluster.Restart(i);
        cluster.AllowAll(); // all is healed

        var works = cluster.Pass(
            TimeSpan.FromHours(1),
            () => correct.All(i => cluster[i].Replica is { IsActive: true, LastExecuted.Value: > 0 }),
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nothing for an hour: {cluster}");
    }
}
