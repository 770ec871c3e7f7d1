namespace OrleansPbft.Core.Tests;

/// <summary>
/// Q forgets the fifth digest at one n. The NEW-VIEW that disproves what a correct replica prepared was forgotten too,
/// once a Byzantine replica made a later one choose it again.
/// </summary>
[Trait("Category", "Long")]
public sealed class ForgottenProofTests
{
    /// <summary>
    /// n = 4; 3 lies, and is the primary of view 7. 1 prepares d at n = 1 in view 0 and is cut off. After view 7 the
    /// Byzantine replica is silent, and no message is lost any more.
    /// </summary>
    /// <param name="lies">
    /// True if the Byzantine replica makes view 7 choose d again. Otherwise that view never begins.
    /// </param>
    /// <param name="crashes">True if 0 and 2 start again from their journals after that.</param>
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

        // 0, 2 and 3 go through the views 1 to 6. If the primary of a view is there, it proposes, but no vote arrives.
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

        // 1 is back, and hears that the others leave for view 7. It does not hear the earlier NEW-VIEWs.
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
