namespace OrleansPbft.Core.Tests;

/// <summary>
/// The pre-prepared set keeps only four digests for each sequence number. Proposals of the replica's own leader can
/// evict a digest even if they arrive after the replica has left their view. The replica must then still keep a
/// NEW-VIEW which proves that the evicted digest did not commit.
/// </summary>
[Trait("Category", "Long")]
public sealed class LateProposalsTests
{
    /// <summary>
    /// Replica 3 of four is Byzantine. Replica 1 prepares batch d at sequence number 1 in view 0, and is cut off.
    /// Replica 0 is the primary of views 4, 8, 12 and 16.
    /// </summary>
    /// <param name="isLate">
    /// True if replica 0 leaves each of these views before it receives its own leader's proposal. False is the control
    /// case.
    /// </param>
    /// <param name="crashes">True if replicas 0 and 2 restart from their journals before the network recovers.</param>
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void The_cluster_continues_after_late_proposals_push_a_prepared_digest_out_of_Q(bool isLate, bool crashes)
    {
        var cluster = new ClusterUnderTest();
        int[] correct = [0, 1, 2];
        cluster.Cut.Add(3); // the test sends the Byzantine replica's messages itself
        var (own, late) = (TimeSpan.FromMilliseconds(isLate ? 10 : 0), TimeSpan.FromMilliseconds(20));
        cluster.Delay = (from, to) => from == 0 && to == 0 ? own : default; // delays replica 0's own proposals

        // In view 0, replica 0 proposes d, and replica 1 prepares it with the Byzantine replica's vote. Replica 2
        // receives nothing.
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

        // Replicas 0 and 2 receive only each other's SUSPECTs and VIEW-CHANGEs. Replica 2's messages are late while
        // replica 0 is the primary. Both have a VIEW-CHANGE of the Byzantine replica for a later view.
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
            cluster.Give(0, Input.Of(Said(2, view))); // completes the quorum, so the view begins
            Assert.True(cluster[0].Replica.IsActive);
            Assert.Equal(view, cluster.BroadcastBy<PrePrepare>(0).Last().View.Number);
            if (!isLate)
                cluster.Settle();
            cluster.Give(0, Input.Of(Claims.Of(3, view: view == 16 ? 19 : view + 4)));
            cluster.Give(0, Input.Of(Said(2, view + 1))); // replicas 2 and 3 have already left the view
            Assert.Equal((view + 1, false), ((int)cluster[0].Replica.View.Number, cluster[0].Replica.IsActive));
            cluster.Pass(late, step: late);
        }

        // Replica 1 returns in time for view 19. The Byzantine primary of that view re-proposes d, whose batch no
        // replica can fetch.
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

        ViewChange Said(int i, long view) =>
            cluster.BroadcastBy<ViewChange>(i).Last(viewChange => viewChange.View.Number == view);
    }
}
