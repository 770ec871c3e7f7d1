namespace OrleansPbft.Core.Tests;

/// <summary>Correct primaries take turns while a cluster is busy, and that costs little.</summary>
public sealed class RotationTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);

    /// <param name="replicas">The number of replicas.</param>
    /// <param name="interval">
    /// The checkpoint interval. With 8, each primary's term ends at a checkpoint. With 128, most terms do not.
    /// </param>
    [Theory]
    [InlineData(4, 8)]
    [InlineData(4, 128)]
    [InlineData(7, 128)]
    public void Rotation_costs_less_than_5_percent_and_no_request_is_retransmitted(int replicas, int interval)
    {
        var cluster = Cluster(replicas, interval);
        var clients = new ClosedLoopClients(cluster, count: 16);
        clients.Run(seconds: 0.4);
        var steady = clients.Run(seconds: 3);

        var fraction = clients.Run(seconds: 13.5) / steady;

        Assert.InRange(fraction, 0.95, 1.02);
        Assert.Equal((new View(3), 0), (cluster[3].Replica.View, clients.Broadcasts));
        Assert.Equal([SuspicionCause.TermEnded], Causes(clients));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(6)]
    [InlineData(20)]
    public void A_cluster_that_is_idle_or_hardly_used_keeps_its_primary(int secondsBetweenRequests)
    {
        var cluster = new ClusterUnderTest();
        for (var second = 0; second < 60; second++)
        {
            if (second == 0 || (secondsBetweenRequests > 0 && second % secondsBetweenRequests == 0))
                cluster.Submit(Make.Request(1 + second));
            cluster.Pass(1000 * Ms, step: 100 * Ms);
        }

        Assert.All(Enumerable.Range(0, 4), i => Assert.Empty(cluster.Events(i, ProtocolEventKind.Suspected)));
        Assert.Equal(View.Initial, cluster[1].Replica.View);
    }

    /// <summary>
    /// If pauses prolonged the term, a primary could stay in office by serving clients just before they retransmit,
    /// which takes up to 4 s.
    /// </summary>
    [Fact]
    public void Pauses_that_are_shorter_than_a_term_do_not_prolong_it()
    {
        var cluster = new ClusterUnderTest();
        for (var number = 1; number <= 3; number++)
        {
            Assert.Equal(View.Initial, cluster[1].Replica.View);
            cluster.Submit(Make.Request(number), to: 0);
            cluster.Settle();
            cluster.Pass(4000 * Ms);
        }

        Assert.Equal(new View(1), cluster[1].Replica.View);
    }

    [Fact]
    public void A_cluster_that_falls_idle_stops_rotating()
    {
        var cluster = Cluster(replicas: 4, interval: 128);
        new ClosedLoopClients(cluster, count: 1).Run(seconds: 6);

        cluster.Pass(TimeSpan.FromSeconds(30));

        Assert.Equal(new View(1), cluster[1].Replica.View);
    }

    /// <summary>
    /// The backups have not heard from the next primary for a long time, so they wait for it only for the grace period
    /// of 125 ms.
    /// </summary>
    [Theory]
    [InlineData(4, 1)]
    [InlineData(7, 2)]
    public void Dead_successors_are_skipped_quickly(int replicas, int dead)
    {
        var cluster = Cluster(replicas, interval: 128);
        cluster.Latency = 5 * Ms;
        cluster.Cut.UnionWith(Enumerable.Range(1, dead));
        var clients = new ClosedLoopClients(cluster, count: 2);

        clients.Run(seconds: 6);

        Assert.Equal((new View(1 + dead), true), (cluster[0].Replica.View, cluster[0].Replica.IsActive));
        Assert.InRange(clients.LongestWait, dead * 125 * Ms, (dead * 150 * Ms) + (75 * Ms));
    }

    [Fact]
    public void A_primary_resigns_at_the_first_checkpoint_in_the_last_fifth_of_its_term()
    {
        var cluster = new ClusterUnderTest(); // the checkpoint interval is 4
        for (var n = 1; n <= 12; n++)
        {
            Assert.Equal(View.Initial, cluster[1].Replica.View);
            cluster.Pass(400 * Ms);
            cluster.Submit(Make.Request(n));
        }

        var entered = Assert.Single(cluster.Events(2, ProtocolEventKind.ViewEntered));
        // Nothing is proposed again.
        Assert.Equal((new View(1), new SequenceNumber(12), 0L), (entered.View, entered.Sequence, entered.Reproposals));
        Assert.All(Enumerable.Range(0, 4), i =>
            Assert.Equal(
                SuspicionCause.TermEnded,
                Assert.Single(cluster.Events(i, ProtocolEventKind.ViewGivenUp)).SuspicionCause
            )
        );
    }

    /// <summary>A backlog that outlasts several primaries does not earn the next one more time.</summary>
    [Fact]
    public void Every_term_has_the_same_length_even_if_a_request_waits_through_all_of_them()
    {
        var cluster = Cluster(replicas: 4, interval: 128);
        cluster.Loses = static (from, _, input) => from >= 0 && input.Kind == InputKind.Request;
        var clients = new ClosedLoopClients(cluster, count: 1);
        foreach (var to in (int[])[2, 3])
            cluster.Submit(Make.Request(1, session: 2), to);

        clients.Run(seconds: 9.9);
        Assert.Equal((new View(1), 0), (cluster[3].Replica.View, cluster[3].Service.Applied.Count));
        clients.Run(seconds: 1);

        Assert.Equal((new View(2), 1), (cluster[3].Replica.View, cluster[3].Service.Applied.Count));
    }

    /// <summary>
    /// The silent primary does not suspect the view itself. It follows the other replicas late in its term, which must
    /// not be reported as a planned rotation.
    /// </summary>
    [Theory]
    [InlineData(3200)]
    [InlineData(4600)]
    public void Replacing_a_silent_primary_is_not_reported_as_planned(int millisecondsIntoTerm)
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Request(1));
        cluster.Loses = static (from, to, _) => from == 0 && to != 0;
        cluster.Pass(millisecondsIntoTerm * Ms);

        cluster.Submit(Make.Request(2));
        cluster.Pass(2000 * Ms, until: () => cluster[0].Replica.View.Number == 1);

        Assert.Equal(SuspicionCause.None, CauseOfGivingUp(cluster, 0));
        Assert.Empty(cluster.Events(0, ProtocolEventKind.Suspected));
    }

    [Theory]
    [InlineData(7, false)]
    [InlineData(10, true)] // the primary resigns at a checkpoint from here on
    [InlineData(12, true)]
    public void A_replica_that_follows_others_reports_a_rotation_only_at_the_end_of_its_term(int steps, bool isPlanned)
    {
        var cluster = WorkingFor(steps);

        cluster.Suspect(View.Initial, 1, 2);
        cluster.Settle();

        Assert.Equal(isPlanned ? SuspicionCause.TermEnded : SuspicionCause.None, CauseOfGivingUp(cluster, 3));
    }

    [Fact]
    public void A_primary_that_shuts_down_late_in_its_term_does_not_report_a_rotation()
    {
        var cluster = WorkingFor(steps: 12);

        cluster.Give(0, Input.Resign);

        Assert.Equal(SuspicionCause.PrimaryResigned, CauseOfGivingUp(cluster, 0));
    }

    /// <summary>Executes a request every 400 ms. After 12 steps, 4.8 s of the term have passed.</summary>
    private static ClusterUnderTest WorkingFor(int steps)
    {
        var cluster = new ClusterUnderTest(4, static o => o with { CheckpointInterval = 128, LogWindow = 256 });
        cluster.Submit(Make.Request(1));
        for (var step = 1; step <= steps; step++)
        {
            cluster.Pass(400 * Ms);
            cluster.Submit(Make.Request(1 + step));
        }

        return cluster;
    }

    private static SuspicionCause CauseOfGivingUp(ClusterUnderTest cluster, int replica) =>
        Assert.Single(cluster.Events(replica, ProtocolEventKind.ViewGivenUp)).SuspicionCause;

    private static IEnumerable<SuspicionCause> Causes(ClosedLoopClients clients) =>
        clients
            .ViewEvents.Where(static entry => entry.Event.Kind == ProtocolEventKind.Suspected)
            .Select(static entry => entry.Event.SuspicionCause)
            .Distinct();

    private static ClusterUnderTest Cluster(int replicas, int interval) =>
        new(replicas, o => o with { CheckpointInterval = interval, LogWindow = 256 }) { Latency = 20 * Ms };
}
