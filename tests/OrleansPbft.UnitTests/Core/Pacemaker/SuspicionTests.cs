namespace OrleansPbft.Core.Tests;

/// <summary>
/// A correct replica leaves a view only for reasons that make the other correct replicas leave too. A suspicion is a
/// lease: it expires unless its sender repeats it.
/// </summary>
public sealed class SuspicionTests
{
    /// <summary>A backup whose machine stood still blames nobody, because the COMMITs wait in its own queue.</summary>
    [Fact]
    public void A_replica_that_was_paused_does_not_suspect_the_primary()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Step(Make.Request(1));
        var proposal = Make.PrePrepare(2, Make.Request(1));
        backup.Step(proposal);
        foreach (var i in new[] { 2, 3 })
            backup.Step(Make.Prepare(proposal, i));

        backup.Now = backup.Now.Plus(TimeSpan.FromSeconds(30));
        foreach (var i in new[] { 0, 2, 3 })
        {
            backup.Step(Make.Commit(proposal, i));
            Assert.Empty(backup.Broadcast<Suspect>());
        }

        Assert.Equal((2L, 0), (backup.Replica.LastExecuted.Value, backup.Replica.Pending));
        backup.Step(Make.Request(2));
        backup.Tick(backup.Options.RequestTimeout);
        Assert.Single(backup.Broadcast<Suspect>()); // a time-out without a pause does cause a suspicion
    }

    /// <summary>A replica repeats its suspicion while the cause lasts, and no longer.</summary>
    [Fact]
    public void A_suspicion_ends_with_its_cause()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Step(Make.Request(1));
        backup.Tick(backup.Options.RequestTimeout);
        Assert.Single(backup.Broadcast<Suspect>());
        backup.Tick(backup.Options.RequestTimeout);
        Assert.InRange(backup.Broadcast<Suspect>().Count(), 3, 5);

        backup.Execute(Make.PrePrepare(2, Make.Request(1)));
        backup.Step(new Suspect(View.Initial, new(2)));
        Assert.False(backup.HasGivenUp, "given up for one SUSPECT and for what was true a moment ago");
        backup.Tick(TimeSpan.FromMinutes(1));
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Step(new Suspect(View.Initial, new(3)));
        Assert.False(backup.HasGivenUp, "given up for one SUSPECT and for what was true a minute ago");
    }

    /// <summary>
    /// The suspicion of another replica counts only as long as its lease, so f + 1 replicas must suspect the view at
    /// the same time.
    /// </summary>
    [Fact]
    public void Suspicions_far_apart_do_not_add_up()
    {
        var backup = new ReplicaUnderTest();
        backup.Step(new Suspect(View.Initial, new(2)));
        backup.Tick(backup.Options.RequestTimeout);

        backup.Step(new Suspect(View.Initial, new(3)));
        Assert.False(backup.HasGivenUp);
        backup.Step(new Suspect(View.Initial, new(2)));
        Assert.True(backup.HasGivenUp);
    }

    /// <summary>
    /// A Byzantine replica keeps the signed SUSPECT of a correct replica, and shows it weeks later together with its
    /// own.
    /// </summary>
    [Fact]
    public void An_old_suspicion_does_not_count()
    {
        var old = new Suspect(View.Initial, new(2)) { At = Make.Noon };
        var backup = new ReplicaUnderTest { Now = Make.Noon.Plus(TimeSpan.FromDays(20)) };
        backup.Step(Input.Tick);

        backup.Step(old);
        Assert.Equal([IgnoreReason.TimestampOutOfBounds], backup.Ignored);
        backup.Step(new Suspect(View.Initial, new(3)));
        Assert.False(backup.HasGivenUp);
    }

    /// <summary>
    /// All replicas suspected the view once, long ago. Then their clocks were set back by an hour. Now the primary
    /// fails, and they must hear each other.
    /// </summary>
    [Fact]
    public void A_suspicion_counts_though_clocks_were_set_back()
    {
        var backup = new ReplicaUnderTest();
        foreach (var i in new[] { 2, 3 })
        {
            backup.Step(new Suspect(View.Initial, new(i)));
            backup.Tick(TimeSpan.FromMinutes(1));
        }

        Assert.False(backup.HasGivenUp);
        var wallTime = backup.Now.Plus(-TimeSpan.FromHours(1));
        backup.Step(Input.WallClock(wallTime));
        backup.StepAll(new[] { 2, 3 }.Select(i => new Suspect(View.Initial, new(i)) { At = wallTime }));

        Assert.True(backup.HasGivenUp);
    }

    /// <summary>
    /// The update that tells a leader to start proposing is lost. The replica must repeat the update before the backups
    /// suspect the primary.
    /// </summary>
    [Fact]
    public void A_leader_that_missed_the_start_of_its_view_is_updated_again()
    {
        var primary = new ReplicaUnderTest(self: 0).WithFirstBatch();
        primary.Step(Make.Request(1));

        primary.Tick(primary.Options.StatusInterval * 2);

        Assert.Contains(primary.Effects, static e => e.Kind == EffectKind.InformLeader && e.LeaderUpdate.IsPrimary);
    }

    /// <summary>
    /// A request waits at the backups and never reaches the primary. Meanwhile its session moves past it, or expires.
    /// </summary>
    /// <remarks>
    /// Such a request is never executed. If it stayed pending, one faulty client could have one correct primary after
    /// another replaced.
    /// </remarks>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_request_that_cannot_be_executed_does_not_depose_a_primary(bool expires)
    {
        var cluster = new ClusterUnderTest();
        cluster.Submit(Make.Ping());
        var late = Make.Request(1);
        if (expires)
            late = new(
                late.Id with
                {
                    Session = SessionId.Create(cluster.Now.Plus(TimeSpan.FromSeconds(1)), 1),
                },
                late.Operations,
                late.Envelope
            );
        cluster.Loses = (_, to, input) => to == 0 && input.Kind == InputKind.Request && input.Request.Id == late.Id;
        cluster.Submit(late);
        Assert.Equal(1, cluster[1].Replica.Pending);

        cluster.Pass(TimeSpan.FromSeconds(1.1));
        cluster.Submit(
            Make.Request(cluster[0].Options.SessionWindow),
            Make.Request(cluster[0].Options.SessionWindow + 1)
        );
        cluster.Pass(TimeSpan.FromSeconds(20));

        Assert.All(cluster.Members, static member =>
            Assert.Equal((View.Initial, 0), (member.Replica.View, member.Replica.Pending))
        );
    }
}
