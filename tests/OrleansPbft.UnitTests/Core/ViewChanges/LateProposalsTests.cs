namespace OrleansPbft.Core.Tests;

/// <summary>
/// Q forgets the fifth digest at one n, even if the replica's own leader pushes it out with proposals that arrive after
/// the view was left. Then the replica notes nothing that disproves it.
/// </summary>
[Trait("Category", "Long")]
public sealed class LateProposalsTests
{
    /// <summary>
    /// n = 4; 3 lies. 1 prepares d at n = 1 in view 0 and is cut off. 0 is the primary of the views 4, 8, 12 and 16. It
    /// leaves each before it hears what its own leader proposed there.
    /// </summary>
    /// <param name="isLate">True if it does. Otherwise it hears its leader first, and all is well.</param>
    /// <param name="crashes">True if 0 and 2 start again from their journals before all is healed.</param>
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void The_cluster_continues_after_late_proposals_push_a_prepared_digest_out_of_Q(bool isLate, bool crashes)
    {
        var cluster = new ClusterUnderTest();
        int[] correct = [0, 1, 2];
        cluster.Cut.Add(3); // what it says is given below
        var (own, late) = (TimeSpan.FromMilliseconds(isLate ? 10 : 0), TimeSpan.FromMilliseconds(20));
        cluster.Delay = (from, to) => from == 0 && to == 0 ? own : default; // from its leader, by way of its disk

        // View 0: 0 proposes d, 1 prepares it with the Byzantine replica's help, 2 hears nothing.
        cluster.Drop();
        cluster.Allow(from: InMemoryCluster.Client);
        cluster.Allow(MessageKind.PrePrepare, to: 1);
        cluster.Submit(Make.Ping(), to: 0);
        cluster.Settle();
        cluster.Pass(late, step: late);
        var d = Assert.Single(cluster.BroadcastBy<PrePrepare>(0));
        cluster.Give(1, Input.Of(Make.Prepare(d, 3)));
        Assert.Equal(d.Digest, Assert.Single(cluster.Events(1, ProtocolEventKind.Prepared)).Digest);
        Assert.NotEmpty(cluster.Events(0, ProtocolEventKind.PrePrepared));
        cluster.Cut.Add(1);

        // 0 and 2 hear only each other's SUSPECTs and VIEW-CHANGEs. Those of 2 arrive late if 0 is the primary. Both
        // know a VIEW-CHANGE of the Byzantine replica for a later view.
        cluster.Loses = (from, to, input) =>
            input.Kind is not (InputKind.ViewChange or InputKind.Suspect)
            || (to == 0 && cluster[0].Replica.View.Number is > 0 and var at && at % 4 == 0);
        cluster.Give(2, Input.Of(Claims.Of(3, view: 19)));
        cluster.Give(0, Input.Of(Claims.Of(3, view: 4)));
        for (var view = 4; view <= 16; view += 4)
        {
            Assert.True(
                cluster.Pass(TimeSpan.FromMinutes(10), () =>
                    cluster[2].Replica.View.Number == view && cluster[2].HasGivenUp
                ),
                cluster.ToString()
            );
            foreach (var other in new[] { 2, 3 })
                cluster.Give(0, Input.Of(new Suspect(new(view), new(other))));
            cluster.Settle();
            Assert.Equal((view, view + 1), (cluster[0].Replica.View.Number, cluster[2].Replica.View.Number));
            Assert.False(cluster[0].Replica.IsActive);
            cluster.Give(0, Input.Of(Said(2, view))); // now it has q, and begins
            Assert.True(cluster[0].Replica.IsActive);
            Assert.Equal(view, cluster.BroadcastBy<PrePrepare>(0).Last().View.Number);
            if (!isLate)
                cluster.Settle();
            cluster.Give(0, Input.Of(Claims.Of(3, view: view == 16 ? 19 : view + 4)));
            cluster.Give(0, Input.Of(Said(2, view + 1))); // 2 and the Byzantine replica are there already
            Assert.Equal((view + 1, false), ((int)cluster[0].Replica.View.Number, cluster[0].Replica.IsActive));
            cluster.Pass(late, step: late);
        }

        // The Byzantine replica is the primary of view 19. 1 is back in time for it. The Byzantine replica makes view
        // 19 choose d again, and nobody can fetch its batch.
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(10), () =>
                cluster[0].Replica.View.Number == 19 && cluster[2].Replica.View.Number == 19
            ),
            cluster.ToString()
        );
        cluster.AllowOnly(MessageKind.Suspect, MessageKind.ViewChange);
        cluster.Cut.Remove(1);
        foreach (var i in new[] { 0, 2 })
            cluster.Give(1, Input.Of(Said(i, 19)));
        Assert.Equal([false, true, false], correct.Select(i => Said(i, 19).Names(new(1), d.Digest)));
        ViewChange lie = new(
            new(19),
            CheckpointCertificate.Genesis,
            [],
            [new(new(1), d.Digest, View.Initial)],
            new(3),
            Make.Bytes("lie")
        );
        var shown = Claims.NewView(cluster[0].Options.Cluster, Said(0, 19), Said(1, 19), lie);
        Assert.Equal(d.Digest, shown.Decision.ReproposalAt(new(1)));
        foreach (var i in correct)
            cluster.Give(i, Input.Of(shown));
        Assert.All(correct, i => Assert.True(cluster[i].Replica.IsActive));
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(10), () => correct.All(i => cluster[i].Replica.View.Number >= 20)),
            cluster.ToString()
        );

        foreach (var i in crashes ? new[] { 0, 2 } : [])
            cluster.Restart(i);
        cluster.AllowAll(); // all is healed; the Byzantine replica is silent
        cluster.Delay = static (_, _) => default;
        var steps = 0;
        var works = cluster.Pass(
            TimeSpan.FromHours(1),
            () =>
            {
                if (steps++ % 4 == 0)
                    cluster.Submit(Make.Ping()); // the client asks all of them, every second
                return correct.All(i => cluster[i].Replica is { IsActive: true, LastExecuted.Value: > 0 });
            },
            step: TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nothing for an hour: {cluster}");

        ViewChange Said(int i, long view) => cluster.BroadcastBy<ViewChange>(i).Last(one => one.View.Number == view);
    }
}
