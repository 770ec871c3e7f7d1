namespace OrleansPbft.Core.Tests;

/// <summary>
/// A primary that resigns, refuses connections or falls silent is replaced quickly. A working primary is not.
/// </summary>
public sealed class AbsentPrimaryTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void A_primary_that_resigns_is_replaced_without_any_wait(int replicas)
    {
        var cluster = Working(replicas);

        cluster.Give(0, Input.Resign);
        cluster.Cut.Add(replicas - 1);
        cluster.Submit(Make.Request(1), to: 0);
        cluster.Settle();

        cluster.AssertAllAt(2, [.. Enumerable.Range(0, replicas - 1)]);
        Assert.Equal(new View(1), cluster[2].Replica.View);
    }

    [Fact]
    public void A_primary_that_resigns_for_its_disk_reports_that_once()
    {
        var cluster = Working(4);

        cluster.Give(0, Input.ResignFor(SuspicionCause.SlowDisk));
        cluster.Give(0, Input.ResignFor(SuspicionCause.SlowDisk));
        cluster.Settle();

        Assert.All(cluster.Members, static member => Assert.Equal(new View(1), member.Replica.View));
        Assert.Equal(
            SuspicionCause.SlowDisk,
            Assert.Single(cluster.Events(0, ProtocolEventKind.Suspected)).SuspicionCause
        );
    }

    [Fact]
    public void A_lost_resignation_is_sent_again()
    {
        var cluster = Working();
        cluster.Cut.Add(0);
        cluster.Give(0, Input.Resign);
        cluster.Settle();

        cluster.Restart(0);
        cluster.Cut.Clear();

        Assert.True(
            cluster.Pass(
                TimeSpan.FromMilliseconds(300),
                () => cluster.Members.All(static member => member.Replica is { View.Number: 1, IsActive: true }),
                Step
            )
        );
    }

    [Fact]
    public void A_backup_cannot_resign()
    {
        var backup = new ReplicaUnderTest();

        backup.Step(Input.Resign);

        Assert.Equal(ReplicaCondition.Normal, backup.Replica.Condition);
    }

    [Fact]
    public void A_primary_that_has_just_suspected_itself_still_resigns_at_once()
    {
        var primary = new ReplicaUnderTest(self: 0);
        primary.Step(Make.Ping());
        primary.Tick(primary.Options.RequestTimeout);
        Assert.False(Assert.Single(primary.Broadcast<Suspect>()).IsFinal);

        primary.Step(Input.Resign);

        Assert.True(Assert.Single(primary.Broadcast<Suspect>()).IsFinal);
    }

    [Fact]
    public void A_view_that_has_not_begun_is_suspected_if_its_primary_is_gone_and_a_resignation_is_ignored()
    {
        var (backup, primary) = (new ReplicaUnderTest(self: 3), new ReplicaUnderTest(self: 1));
        foreach (var replica in new[] { backup, primary })
            replica.StepAll(Claims.GivesUp(0), Claims.GivesUp(2));

        primary.Step(Input.Resign);
        backup.Step(Input.Gone(new(1)));

        Assert.Equal(
            SuspicionCause.PrimaryGone,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
        Assert.All([backup, primary], static replica =>
            Assert.Equal((new View(1), false), (replica.Replica.View, replica.HasGivenUp))
        );
    }

    [Fact]
    public void A_primary_that_f_plus_1_backups_find_gone_is_replaced_without_any_wait()
    {
        var cluster = Working();
        cluster.Cut.Add(0);

        cluster.Give(1, Input.Gone(new(0)));
        cluster.Give(2, Input.Gone(new(0)));
        cluster.Settle();

        Assert.Equal((new View(1), true), (cluster[3].Replica.View, cluster[3].Replica.IsActive));
    }

    [Fact]
    public void One_backup_that_cannot_reach_the_primary_causes_no_view_change_and_stops_suspecting()
    {
        var cluster = Working();
        cluster.Give(1, Input.Gone(new(0)));
        cluster.Give(2, Input.Gone(new(3)));
        cluster.Pass(TimeSpan.FromSeconds(5));

        cluster.Give(2, Input.Gone(new(0)));
        cluster.Settle();

        Assert.Equal(View.Initial, cluster[3].Replica.View);
    }

    [Fact]
    public void A_silent_primary_is_replaced_after_the_silence_time_out()
    {
        var cluster = Working();

        Assert.InRange(TimeToReplace(cluster), TimeSpan.FromMilliseconds(745), TimeSpan.FromMilliseconds(760));
    }

    /// <summary>The primary never gets the request, so it sends only heartbeats.</summary>
    [Fact]
    public void An_idle_primary_is_not_suspected_of_silence()
    {
        var cluster = Working();
        cluster.Drop(MessageKind.Request);
        for (var to = 1; to < 4; to++)
            cluster.Give(to, Input.Of(Make.Request(1)));

        cluster.Pass(TimeSpan.FromSeconds(1.9), step: Step);

        Assert.Empty(cluster.BroadcastBy<Suspect>(1));
    }

    [Fact]
    public void An_idle_primary_leaves_out_every_second_heartbeat_until_a_request_arrives()
    {
        var primary = new ReplicaUnderTest(self: 0, configure: static options =>
            options with
            {
                HeartbeatInterval = TimeSpan.FromSeconds(1),
                SilenceTimeout = TimeSpan.FromMilliseconds(750),
            }
        );

        primary.Tick(TimeSpan.FromMilliseconds(10_300));
        Assert.Equal(4 + (9 * 2), primary.Broadcast<Status>().Count());
        primary.Step(Make.Request(1));

        Assert.Single(primary.Broadcast<Status>());
    }

    [Theory]
    [InlineData(5005)]
    [InlineData(5250)]
    [InlineData(5495)]
    public void A_primary_that_falls_silent_while_idle_is_replaced_within_the_silence_time_out(int idleMilliseconds)
    {
        var cluster = Working();
        cluster.Pass(TimeSpan.FromMilliseconds(idleMilliseconds), step: Step);

        Assert.InRange(TimeToReplace(cluster), TimeSpan.FromMilliseconds(245), TimeSpan.FromMilliseconds(760));
    }

    [Fact]
    public void A_backup_that_was_woken_late_waits_again_before_it_suspects()
    {
        var backup = Listening();
        backup.Step(Make.Request(1));
        backup.Tick(TimeSpan.FromMilliseconds(700));

        backup.Now = backup.Now.Plus(TimeSpan.FromMilliseconds(200));
        backup.Tick(TimeSpan.Zero);
        Assert.Empty(backup.Broadcast<Suspect>());

        backup.Tick(TimeSpan.FromMilliseconds(750));
        Assert.Equal(
            SuspicionCause.PrimarySilent,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
    }

    /// <summary>
    /// An idle backup does not notice that its machine was paused. The primary's heartbeat may be queued right behind
    /// the request.
    /// </summary>
    [Fact]
    public void A_request_that_ends_a_long_silence_waits_for_a_moment()
    {
        var backup = Listening();
        backup.Tick(TimeSpan.FromSeconds(5));

        backup.Step(Make.Request(1));
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Tick(TimeSpan.FromMilliseconds(125));

        Assert.Single(backup.Broadcast<Suspect>());
    }

    /// <summary>With a doubling time-out, some view eventually has enough time, however slow the network is.</summary>
    [Fact]
    public void Each_further_view_without_progress_doubles_the_silence_time_out()
    {
        var backup = Listening();
        backup.Step(Make.Request(1));
        for (var view = 1; view <= 2; view++)
        {
            backup.Step(
                Claims.NewView(
                    backup.Options.Cluster,
                    Claims.Of(0, view: view),
                    Claims.Of(1, view: view),
                    Claims.Of(2, view: view)
                )
            );
        }

        Assert.Equal((new View(2), true), (backup.Replica.View, backup.Replica.IsActive));

        backup.Tick(TimeSpan.FromMilliseconds(1499));
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Tick(TimeSpan.FromMilliseconds(1));

        Assert.Equal(
            SuspicionCause.PrimarySilent,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
    }

    private static ReplicaUnderTest Listening() =>
        new ReplicaUnderTest(self: 3, configure: static o =>
            o with
            {
                SilenceTimeout = TimeSpan.FromMilliseconds(750),
            }
        ).WithFirstBatch();

    private static ClusterUnderTest Working(int replicas = 4)
    {
        var cluster = new ClusterUnderTest(replicas);
        cluster.Submit(Make.Ping());
        return cluster;
    }

    private static TimeSpan TimeToReplace(ClusterUnderTest cluster)
    {
        var (view, began) = (cluster[3].Replica.View, cluster.Now);
        cluster.Cut.Add((int)view.Number);
        cluster.Submit(Make.Request(1));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(5), () => cluster[3].Replica.View > view, Step));
        return cluster.Now.Since(began);
    }
}
