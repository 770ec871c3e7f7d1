using System.Reflection;

namespace OrleansPbft.Core.Tests;

/// <summary>C-9: what a request leaves behind when it is replaced or refused harms nobody.</summary>
public sealed class LeftoverTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);

    /// <summary>Openings that backups passed on and then replaced stayed at the primary. Each was refused when its turn came, and so they took all turns.</summary>
    [Fact]
    public void Replaced_openings_that_will_be_refused_depose_nobody()
    {
        var (cluster, others) = Busy(openings: 864); // 150 places are left
        var (bits, began) = (100_000, cluster.Now);
        for (var i = 0; i < 150; i++) cluster.Submit(Opening(began, 0, ++bits), to: 0);

        for (var round = 0; round < 2; round++)
        {
            for (var minutes = 11; minutes >= 1; minutes--)
            {
                for (var to = 1; to <= 3; to++) cluster.Submit(Opening(began, minutes, ++bits), to);
                Assert.False(IsDeposed(cluster, others, 100));
            }

            Assert.False(IsDeposed(cluster, others, 1100));
        }

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => others.AskAgain() || cluster[1].Replica.Sessions == 1024, Ms));
        cluster.SubmitToBackups(Opening(began, 0, ++bits));

        Assert.False(IsDeposed(cluster, others, 5000));
    }

    /// <summary>A request that was never passed on started its client's wait for a turn, and left without ending it.</summary>
    [Fact]
    public void The_wait_of_a_request_that_was_never_passed_on_is_not_inherited()
    {
        var (cluster, others) = Busy(openings: 1100);
        for (var k = 0; k < 12; k++)
        {
            var early = Make.Request(1, session: 1111 + (2 * k));
            cluster.SubmitToBackups(early); // for the next session: held, and not passed on
            Assert.False(IsDeposed(cluster, others, 100));
            cluster.Submit(Make.Open(1, 871 + (10 * k)), to: 0); // opens it, as the next one to end
            Assert.False(IsDeposed(cluster, others, 750 + (10 * k)));
            cluster.Submit(Make.Open(1, 1_000_000 + k), to: 0); // ends it
            cluster.Submit(early, to: 0);
            Assert.False(IsDeposed(cluster, others, 75));
            cluster.SubmitToBackups(Opening(cluster.Now, 60, k));
            Assert.False(IsDeposed(cluster, others, 600), $"attempt {k}: {cluster}");
        }
    }

    [Fact]
    public void A_learner_between_views_does_not_collect_hurried_requests()
    {
        var learner = new ReplicaUnderTest(self: 1, incarnation: 5);
        foreach (var from in new[] { 2, 3 }) learner.Step(new ViewChange(new(1), default, [], [], [], new(from), Make.Bytes($"vc {from}")).AsInput());
        Assert.Equal((new View(1), false), (learner.Replica.View, learner.Replica.IsActive));

        for (var i = 0; i < 10; i++)
        {
            learner.Now = learner.Now.Plus(4 * Ms);
            learner.Step(Input.Of(Make.Request(1), new(3)));
        }

        // The list shows in no effect: that was the defect.
        var hurried = typeof(Replica).GetField("_hurried", BindingFlags.NonPublic | BindingFlags.Instance)!.GetValue(learner.Replica);
        Assert.Null(hurried);
    }

    private static (ClusterUnderTest Cluster, HonestClients Others) Busy(int openings)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = Ms };
        for (var client = 2; client <= 11; client++) cluster.Open(client, Ms);
        var others = new HonestClients(cluster, first: 2, 10);
        for (var i = 1; i <= openings; i++) cluster.Submit(Make.Open(1, 10 * i), to: 0);
        cluster.PassUnrecorded(0.5, Ms);
        cluster.Latency = 10 * Ms;
        others.Ask();
        cluster.Pass(1000 * Ms, others.AskAgain, Ms);
        return (cluster, others);
    }

    private static bool IsDeposed(ClusterUnderTest cluster, HonestClients others, int milliseconds) =>
        cluster.Pass(milliseconds * Ms, () => others.AskAgain() || cluster[1].Replica.View != View.Initial, Ms);

    private static Request Opening(Instant now, int minutesAhead, int bits) => Make.Open(1, SessionNonce.Draw(now.Plus(TimeSpan.FromMinutes(minutesAhead)), bits));
}
