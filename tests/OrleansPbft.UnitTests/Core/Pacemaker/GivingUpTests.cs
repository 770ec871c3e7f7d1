namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replica gives up a view when f + 1 replicas suspect it, and leaves the view only when a quorum has given it up. So
/// no correct replica changes views alone, and no single replica can force a view change.
/// </summary>
public sealed class GivingUpTests
{
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    [InlineData(10)]
    public void A_replica_leaves_a_view_only_when_q_replicas_have_given_it_up(int replicas)
    {
        var backup = new ReplicaUnderTest(1, replicas);
        backup.StepAll(Enumerable.Range(2, replicas - 2).Select(static i => new Suspect(View.Initial, new(i))));
        for (var i = 2; i < backup.Options.Cluster.Quorum; i++)
            backup.Step(Claims.GivesUp(i));
        Assert.True(backup.Replica.IsActive);

        backup.Step(Claims.GivesUp(0));

        Assert.Equal(new View(1), Assert.Single(backup.Broadcast<ViewChange>()).View);
    }

    [Fact]
    public void A_replica_that_gave_up_a_view_keeps_voting_and_remembers_giving_up_after_a_crash()
    {
        var backup = new ReplicaUnderTest();
        backup.StepAll(new Suspect(View.Initial, new(2)), new Suspect(View.Initial, new(3)));
        backup = new(journal: backup.Journal);
        backup.Execute(Make.PrePrepare(1, Make.Ping()));
        Assert.Equal([VotePhase.Prepare, VotePhase.Commit], backup.Votes.Select(static vote => vote.Phase));

        backup.Tick(TimeSpan.FromDays(1));
        Assert.Equal(new View(1), backup.Broadcast<Status>().Last().WantedView);
    }

    /// <summary>
    /// A replica without progress asks for what it lacks, and may fetch the state. One Byzantine replica must not make
    /// it do that for the rest of the view.
    /// </summary>
    [Fact]
    public void A_replica_that_gave_up_a_view_still_notices_progress()
    {
        var backup = new ReplicaUnderTest();
        backup.StepAll(new Suspect(View.Initial, new(2)), Claims.GivesUp(3));

        for (var n = 1; n < backup.Options.CheckpointInterval; n++)
        {
            backup.Execute(Make.PrePrepare(n, Make.Ping(client: n)));
            backup.Tick(backup.Options.StatusInterval * 0.8);
            Assert.Empty(backup.Broadcast<Status>());
        }
    }

    /// <summary>
    /// The other replicas may have begun a later view, and send the NEW-VIEW only in answer to this replica's STATUS.
    /// </summary>
    [Fact]
    public void Progress_does_not_delay_the_status_in_a_view_that_f_plus_1_others_gave_up()
    {
        var backup = new ReplicaUnderTest(replicas: 7);
        backup.StepAll(Claims.GivesUp(2), Claims.GivesUp(3), Claims.GivesUp(4));
        backup.Tick(backup.Options.StatusInterval * 0.8);
        backup.Execute(Make.PrePrepare(1, Make.Ping()));

        backup.Tick(backup.Options.StatusInterval * 0.8);

        Assert.Single(backup.Broadcast<Status>());
    }

    /// <summary>Unlike a suspicion, giving up a view never expires.</summary>
    [Fact]
    public void Giving_up_a_view_never_expires()
    {
        var backup = new ReplicaUnderTest();
        backup.Step(Claims.GivesUp(2) with { At = Make.Noon.Plus(-TimeSpan.FromDays(20)) });
        backup.Tick(TimeSpan.FromDays(1));
        backup.Step(new Status(View.Initial, true, default, default, new(2))); // a replay of an older STATUS

        backup.Step(new Status(View.Initial, true, default, default, new(3)) { ViewsGivenUp = 1 });

        Assert.Equal((new View(1), false), (backup.Replica.View, backup.Replica.IsActive));
    }

    /// <summary>
    /// With seven replicas, two may name false views. So the third highest view is the highest that a correct replica
    /// certainly supports.
    /// </summary>
    [Fact]
    public void A_replica_that_is_behind_gives_up_as_many_views_as_f_plus_1_others()
    {
        var backup = new ReplicaUnderTest(1, 7);

        backup.StepAll(Claims.GivesUp(2, view: 1000), Claims.GivesUp(3, view: 8), Claims.GivesUp(4, view: 5));

        Assert.Equal(Claims.GivesUp(1, view: 5) with { At = backup.Now }, Assert.Single(backup.Broadcast<Suspect>()));
        backup.Step(Claims.GivesUp(5, view: 3));
        Assert.Equal(new View(4), backup.Replica.View);
    }

    /// <summary>
    /// For an hour, the last f replicas make every possible claim about later views. Requests are still answered
    /// meanwhile.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(4)]
    [InlineData(7, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void No_replica_follows_Byzantine_replicas_into_a_later_view(int n)
    {
        var cluster = new ClusterUnderTest(n);
        var correct = n - ((n - 1) / 3);
        cluster.Submit(Make.Ping());
        for (var round = 1; round <= 3600; round++)
        {
            var view = round < 1800 ? 1 : round;
            foreach (
                var (byzantine, to) in Enumerable
                    .Range(correct, n - correct)
                    .SelectMany(byzantine => Enumerable.Range(0, correct), static (byzantine, to) => (byzantine, to))
            )
            {
                cluster.Send(byzantine, to, new Status(new(view), false, default, default, new(byzantine)));
                cluster.Send(byzantine, to, Claims.Of(byzantine, view: view));
                cluster.Send(byzantine, to, Claims.GivesUp(byzantine, view));
            }

            var request = Make.Request(1);
            var session = SessionId.Create(cluster.Now.Plus(TimeSpan.FromMinutes(1)), round);
            if (round % 100 == 0)
                cluster.Submit(
                    new Request(request.Id with { Session = session }, request.Operations, request.Envelope)
                );
            cluster.PassUnrecorded(1, step: TimeSpan.FromMilliseconds(500));
        }

        Assert.All(cluster.Members, static member =>
            Assert.Equal((View.Initial, 37), (member.Replica.View, member.Replica.LastExecuted.Value))
        );
    }

    /// <summary>
    /// The Byzantine replicas tell only one replica that they have given up the view. After a brief suspicion of its
    /// own, that replica gives up the view too, but it keeps voting with the others.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    [InlineData(10)]
    public void Byzantine_replicas_cannot_make_a_replica_leave_alone(int n)
    {
        var cluster = new ClusterUnderTest(n);
        int[] faulty = [.. Enumerable.Range(n - ((n - 1) / 3), (n - 1) / 3)];
        cluster.Submit(Make.Ping());
        foreach (var byzantine in faulty)
            cluster.Send(byzantine, 2, Claims.Of(byzantine, view: 1000));
        cluster.Drop(MessageKind.Request, from: 2);
        cluster.Submit(Make.Request(1), to: 2);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () =>
                cluster.BroadcastBy<Suspect>(2).Any(static suspect => suspect.IsFinal)
            )
        );

        cluster.Cut.UnionWith(faulty);
        cluster.Submit(Make.Request(1));

        cluster.AssertAllAt(2, 0, 1, 2);
        Assert.Equal((View.Initial, true), (cluster[2].Replica.View, cluster[2].Replica.IsActive));
    }

    /// <summary>
    /// Replicas 5 and 6 of seven are Byzantine. Replicas 1, 2 and 3 give up the view. Only replica 3 learns of that,
    /// and leaves the view with the Byzantine replicas' help. The other replicas make progress, so no stall makes them
    /// send a STATUS.
    /// </summary>
    [Fact]
    public void Peers_follow_a_replica_that_left_a_view_although_they_lost_the_suspicions()
    {
        var cluster = new ClusterUnderTest(7);
        cluster.Submit(Make.Ping());
        cluster.Loses = static (from, to, _) => to != 3 && from is >= 1 and <= 3;
        foreach (var (from, to) in new[] { (4, 1), (5, 1), (6, 1), (4, 2), (5, 2), (6, 2) })
            cluster.Send(from, to, new Suspect(View.Initial, new(from)));
        foreach (var byzantine in new[] { 5, 6 })
            cluster.Send(byzantine, 3, Claims.GivesUp(byzantine));
        cluster.Settle();
        Assert.Equal([0, 0, 0, 1, 0, 0, 0], cluster.Members.Select(static member => member.Replica.View.Number));
        cluster.AllowAll();
        foreach (var restarted in new[] { 1, 2 })
            cluster.Restart(restarted);

        var number = 0;
        var isTogether = cluster.Pass(TimeSpan.FromSeconds(2), () =>
        {
            cluster.Submit(Make.Request(++number));
            return cluster.Members.All(static member => member.Replica is { IsActive: true, View.Number: 1 });
        });

        Assert.True(isTogether, $"{cluster}");
    }
}
