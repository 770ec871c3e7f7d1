using static OrleansPbft.Core.Tests.Claims;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Tests how replicas leave a view. As in the PBFT paper, P and Q are the prepared and pre-prepared sets of a
/// VIEW-CHANGE.
/// </summary>
public sealed class ViewChangeTests
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// When the request time-out expires, the replica first sends a SUSPECT, and keeps working in its view.
    /// </summary>
    [Fact]
    public void An_expired_timer_causes_a_suspicion_but_no_view_change()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Step(Make.Request(1));
        Assert.DoesNotContain(backup.Tick(backup.Options.RequestTimeout - Moment), IsSuspect);

        backup.Tick(Moment);

        Assert.Equal(new Suspect(View.Initial, new(1)) { At = backup.Now }, Assert.Single(backup.Broadcast<Suspect>()));
        Assert.Equal(
            SuspicionCause.NoProgress,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
        Assert.Equal((View.Initial, true), (backup.Replica.View, backup.Replica.IsActive));
        backup.Execute(Make.PrePrepare(2, Make.Request(1))); // it still works
        Assert.Single(backup.Replies);
    }

    /// <summary>
    /// A second cause sends no extra SUSPECT. While a cause lasts, the SUSPECT is repeated four times within the
    /// lifetime of a suspicion.
    /// </summary>
    [Fact]
    public void A_suspicion_is_sent_again_while_its_cause_lasts()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Step(Make.Request(1));
        backup.Step(Make.Request(2));
        Assert.Single(backup.Tick(backup.Options.RequestTimeout), IsSuspect);

        Assert.DoesNotContain(backup.Tick((backup.Options.RequestTimeout / 4) - Moment), IsSuspect);
        Assert.Single(backup.Tick(Moment), IsSuspect);
    }

    /// <summary>
    /// f + 1 SUSPECTs of different replicas make a replica give up the view, and f do not. The replica's own counts
    /// too.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    [InlineData(10)]
    public void F_plus_1_suspects_make_a_replica_give_up_and_f_do_not(int replicas)
    {
        var backup = new ReplicaUnderTest(1, replicas);
        var f = backup.Options.Cluster.MaxFaulty;
        for (var i = 0; i < f; i++)
        {
            backup.StepAll(new Suspect(new(0), new(2 + i)), new Suspect(new(0), new(2 + i)));
            Assert.False(backup.HasGivenUp);
        }

        backup.Step(new Suspect(new(0), new(0)));

        Assert.True(backup.HasGivenUp);
        Assert.Equal(GivesUp(1) with { At = backup.Now }, Assert.Single(backup.Broadcast<Suspect>()));
    }

    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void A_replicas_own_suspicion_counts(int replicas)
    {
        var backup = new ReplicaUnderTest(1, replicas);
        var f = backup.Options.Cluster.MaxFaulty;
        backup.Step(Make.Ping());
        backup.Tick(backup.Options.RequestTimeout / 2);
        backup.StepAll(Enumerable.Range(0, f).Select(i => new Suspect(new(0), new(2 + i))));
        Assert.False(backup.HasGivenUp);

        backup.Tick(backup.Options.RequestTimeout / 2);

        Assert.True(Assert.Single(backup.Broadcast<Suspect>()).IsFinal);
    }

    /// <summary>One Byzantine replica cannot depose a primary, whatever it repeats, and for whatever view.</summary>
    [Fact]
    public void One_Byzantine_replica_cannot_depose_a_primary()
    {
        var backup = new ReplicaUnderTest();
        foreach (var view in new long[] { 0, 0, 1, 5, 1000, 1, 0, long.MaxValue - 1 })
        {
            backup.Step(new Suspect(new(view), new(3)));
            backup.Step(Of(3, view: view + 1));
        }

        backup.Step(new Suspect(new(0), new(1))); // in this replica's own name
        backup.Step(new Suspect(new(0), new(44)));

        Assert.Equal((View.Initial, true, false), (backup.Replica.View, backup.Replica.IsActive, backup.HasGivenUp));
        Assert.Equal([IgnoreReason.UnknownReplica], backup.Ignored);
        Assert.Empty(backup.Accusations);
    }

    /// <summary>SUSPECTs for different views do not add up.</summary>
    [Fact]
    public void Suspects_of_different_views_do_not_add_up()
    {
        var backup = new ReplicaUnderTest();
        backup.StepAll(new Suspect(new(0), new(0)), new Suspect(new(1), new(2)));

        Assert.True(backup.HasGivenUp); // a replica that suspects a later view has left the current view
        backup.Step(GivesUp(3));
        Assert.Equal((new View(1), false), (backup.Replica.View, backup.HasGivenUp));
        backup.Step(new Suspect(new(0), new(0)));
        Assert.False(backup.HasGivenUp);
        backup.Step(new Suspect(new(1), new(0)));
        Assert.True(backup.HasGivenUp);
    }

    /// <summary>
    /// A replica that has left a view ignores that view's PRE-PREPAREs, PREPAREs and COMMITs. They cause no votes and
    /// no execution.
    /// </summary>
    [Fact]
    public void Messages_for_a_view_that_a_replica_left_are_ignored()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.StepAll(proposal);
        foreach (var i in new[] { 0, 2 })
            backup.Step(Make.Commit(proposal, i));
        Leave(backup);

        backup.Step(Make.PrePrepare(2, Make.Ping(2)));
        Assert.Equal([IgnoreReason.OtherView], backup.Ignored);
        Assert.Empty(backup.Votes);
        foreach (var i in new[] { 2, 3 })
            backup.Step(Make.Prepare(proposal, i));
        backup.Step(Make.Commit(proposal, 3));

        Assert.Equal(SequenceNumber.Zero, backup.Replica.LastExecuted);
        Assert.Empty(backup.Votes);
    }

    /// <summary>The VIEW-CHANGE is durable before it is sent, and contains the stable checkpoint, P and Q.</summary>
    [Fact]
    public void A_view_change_reports_the_contents_of_the_log()
    {
        var backup = new ReplicaUnderTest(); // the checkpoint interval is 4
        backup.WithFirstBatch();
        for (var n = 2; n <= 5; n++)
            backup.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
        var prepared = Make.PrePrepare(6, Make.Request(5));
        var proposed = Make.PrePrepare(7, Make.Request(6));
        backup.StepAll(prepared, proposed);
        backup.Step(Make.Prepare(prepared, 2));

        Leave(backup);

        var said = Assert.Single(backup.Broadcast<ViewChange>());
        Assert.Equal(
            (new View(1), SequenceNumber.Zero, new ReplicaId(1)),
            (said.View, said.StableCheckpoint, said.Sender)
        );
        Assert.Equal([1, 2, 3, 4, 5, 6], said.Prepared.Select(static p => p.Sequence.Value));
        Assert.Equal(new(new(6), prepared.Digest, View.Initial), said.Prepared[5]);
        Assert.Equal([1, 2, 3, 4, 5, 6, 7], said.PrePrepared.Select(static q => q.Sequence.Value));
        Assert.Equal(new(new(7), proposed.Digest, View.Initial), said.PrePrepared[6]);
        var persisted = Array.FindIndex(backup.Effects, static e =>
            e is { Kind: EffectKind.Persist, Record.Kind: JournalRecordKind.ViewLeft }
        );
        Assert.Same(said, backup.Effects[persisted].Record.Subject);
        Assert.True(
            persisted
                < Array.FindIndex(backup.Effects, static e =>
                    e is { Kind: EffectKind.Broadcast, IsVote: false, Message: ViewChange }
                )
        );
    }

    /// <summary>
    /// P and Q survive views that do not begin. In views that begin, each digest gets the latest view.
    /// </summary>
    [Fact]
    public void P_and_Q_are_kept_and_updated_from_view_to_view()
    {
        var backup = new ReplicaUnderTest(self: 3);
        var a = Make.PrePrepare(1, Make.Ping());
        backup.StepAll(a);
        backup.Step(Make.Prepare(a, 1)); // A prepared in view 0
        Leave(backup, 0, 2);
        Assert.Equal([Entry(1, a.Digest, 0)], LastViewChangeOf(backup).Prepared);

        // Views 1 and 2 never begin here. The NEW-VIEW of view 4 is based on replicas that have not pre-prepared A, and
        // chooses a null batch.
        Leave(backup, 0, 2);
        Assert.Equal([Entry(1, a.Digest, 0)], LastViewChangeOf(backup).Prepared);
        Enter(
            backup,
            NewView(backup, 4, Of(0, "2:B@1", "2:B@1", view: 4), Of(1, "", "2:B@1", view: 4), Of(2, view: 4))
        );
        backup.Step(Make.Prepare(new PrePrepare(new(4), new(1), BatchEncoding.Null, new(0)), 1));
        Leave(backup, 1, 2);

        var said = LastViewChangeOf(backup);
        Assert.Equal([Entry(1, BatchEncoding.Null.Digest, 4)], said.Prepared);
        Assert.Equal(
            new[] { Entry(1, a.Digest, 0), Entry(1, BatchEncoding.Null.Digest, 4) }.OrderBy(static e => e.Digest),
            said.PrePrepared
        );
    }

    /// <summary>
    /// Q has a limit for each sequence number, and drops its oldest entry first. P drops a batch that a later NEW-VIEW
    /// did not choose, because that batch cannot have committed.
    /// </summary>
    [Fact]
    public void Q_keeps_the_latest_four_digests_and_P_drops_disproved_batches()
    {
        var backup = new ReplicaUnderTest(self: 3);
        var prepared = Make.PrePrepare(1, Make.Ping(client: 100));
        backup.StepAll(prepared);
        backup.Step(Make.Prepare(prepared, 1));
        List<Digest> proposed = [];
        for (var view = 1; view <= 6; view++)
        {
            Leave(backup, 0, 2);
            if (view % 4 == 3)
                continue;
            backup.Step(NewView(backup, view, Of(0, view: view), Of(1, view: view), Of(2, view: view)));
            var proposal = Make.PrePrepare(
                1,
                Make.Batch(Make.Noon, Make.Ping(client: view)),
                sender: view % 4,
                view: view
            );
            backup.Step(proposal);
            Assert.Single(backup.Votes);
            proposed.Add(proposal.Digest);
        }

        Leave(backup, 0, 2);

        var said = LastViewChangeOf(backup);
        Assert.Empty(said.Prepared);
        Assert.Equal(proposed[^4..].Order(), said.PrePrepared.Select(static q => q.Digest));
    }

    /// <summary>One VIEW-CHANGE counts for each replica and view. A different second one is evidence.</summary>
    [Fact]
    public void One_view_change_counts_per_replica_and_view()
    {
        var primary = new ReplicaUnderTest(self: 1);
        Leave(primary);
        var first = Of(2, view: 1);

        primary.StepAll(first, Of(2, view: 1), Of(2, view: 1));
        Assert.Equal([IgnoreReason.Duplicate, IgnoreReason.Duplicate], primary.Ignored);
        Assert.False(primary.Replica.IsActive); // with its own, the primary has two of the three VIEW-CHANGEs needed

        primary.Step(Of(2, "1:A@0", "1:A@0", view: 1));
        Assert.Equal([IgnoreReason.Contradiction], primary.Ignored);
        var evidence = Assert.Single(primary.Accusations);
        Assert.Equal(
            (EvidenceKind.EquivocatingViewChange, 2, new View(1)),
            (evidence.Kind, evidence.Accused.Index, evidence.View)
        );
        Assert.Equal(first.Envelope, evidence.FirstEnvelope);

        primary.Step(Of(3, view: 1));
        Assert.True(primary.Replica.IsActive);
        Assert.True(Assert.Single(primary.Broadcast<NewView>()).ViewChanges[1].HasSameContent(first)); // senders 1, 2, 3
    }

    /// <summary>
    /// If f + 1 replicas are in later views, this replica joins the lowest of these views, and repeats this as long as
    /// it is true.
    /// </summary>
    [Fact]
    public void A_replica_joins_the_lowest_later_view_when_f_plus_1_others_are_ahead()
    {
        var backup = new ReplicaUnderTest(3, 7);
        backup.Step(Of(5, view: 7));
        backup.Step(Of(1, view: 5));
        Assert.True(backup.Replica.IsActive);
        backup.Step(Of(2, view: 9));

        Assert.Equal((new View(5), false), (backup.Replica.View, backup.Replica.IsActive));
        Assert.Equal(new(5), LastViewChangeOf(backup).View);
        backup.Step(Of(4, view: 6));
        Assert.Equal(new View(6), backup.Replica.View);
    }

    /// <summary>f replicas that are 1,000 views ahead move nobody, even if they claim many views.</summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(7)]
    [InlineData(10)]
    public void F_replicas_far_ahead_cause_no_view_change(int replicas)
    {
        var backup = new ReplicaUnderTest(1, replicas);
        for (var view = 1000; view < 1010; view++)
        {
            for (var i = 0; i < backup.Options.Cluster.MaxFaulty; i++)
            {
                backup.StepAll(
                    Of(2 + i, view: view),
                    new Suspect(new(view), new(2 + i)),
                    new Status(new(view), true, new(0), new(0), new(2 + i))
                );
            }
        }

        Assert.Equal((View.Initial, true), (backup.Replica.View, backup.Replica.IsActive));
        backup.Step(Of(0, view: 3));
        // The lowest view, because the replica that named it may be correct.
        Assert.Equal(new View(3), backup.Replica.View);
    }

    /// <summary>A replica never returns to an earlier view. Messages for earlier views are ignored.</summary>
    [Fact]
    public void A_replica_never_returns_to_an_earlier_view()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.StepAll(Of(0, view: 6), Of(1, view: 6));
        Assert.Equal(new View(6), backup.Replica.View);

        backup.StepAll(
            Of(0, view: 2),
            Of(1, view: 2),
            Of(2, view: 2),
            new Suspect(new(1), new(0)),
            new Suspect(new(1), new(2))
        );
        Assert.Equal(Enumerable.Repeat(IgnoreReason.OtherView, 5), backup.Ignored);
        backup.Step(Claims.NewView(backup.Options.Cluster, Of(0, view: 4), Of(1, view: 4), Of(2, view: 4)));
        Assert.Equal([IgnoreReason.OtherView], backup.Ignored);

        Assert.Equal((new View(6), false), (backup.Replica.View, backup.Replica.IsActive));
        Assert.Empty(backup.Accusations);
    }

    /// <summary>
    /// Two different signed proposals for one view and sequence number cause a suspicion without any time-out.
    /// </summary>
    [Fact]
    public void An_equivocating_primary_is_suspected_at_once()
    {
        var backup = new ReplicaUnderTest();
        backup.Step(Make.PrePrepare(1, Make.Ping()));

        backup.Step(Make.PrePrepare(1, Make.Ping(client: 2)));

        Assert.Equal(new Suspect(View.Initial, new(1)) { At = backup.Now }, Assert.Single(backup.Broadcast<Suspect>()));
        Assert.Equal(
            SuspicionCause.Equivocation,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
        Assert.Equal(EvidenceKind.EquivocatingProposal, Assert.Single(backup.Accusations).Kind);
        Assert.True(backup.Replica.IsActive);
    }

    /// <summary>Empty batches keep the request time-out from expiring, but the primary's term still ends.</summary>
    [Fact]
    public void A_primary_that_orders_only_empty_batches_is_suspected_when_its_term_ends()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Step(Make.Request(1));
        for (var n = 2; n <= 5; n++)
        {
            Assert.DoesNotContain(backup.Tick(backup.Options.PrimaryTerm / 5), IsSuspect);
            backup.Execute(Make.PrePrepare(n, Make.Batch(backup.Now)));
        }

        Assert.DoesNotContain(backup.Tick((backup.Options.PrimaryTerm / 5) - Moment), IsSuspect);
        Assert.Single(backup.Tick(Moment), IsSuspect);
        Assert.Equal(
            SuspicionCause.TermEnded,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
    }

    /// <summary>If the primary ignores one request, the progress of all others does not prolong its term.</summary>
    [Fact]
    public void Progress_of_others_does_not_prolong_the_term()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { LogWindow = 64 }).WithFirstBatch();
        backup.Step(Make.Request(1));
        for (var n = 2; n <= 50; n++)
        {
            backup.Now = backup.Now.Plus(TimeSpan.FromMilliseconds(100));
            backup.Execute(Make.PrePrepare(n, Make.Batch(backup.Now, Make.Request(n))));
            Assert.Empty(backup.Broadcast<Suspect>());
        }

        Assert.Single(backup.Tick(TimeSpan.FromMilliseconds(100)), IsSuspect);
    }

    internal static void Leave(ReplicaUnderTest replica, params int[] suspecting)
    {
        if (suspecting.Length == 0)
            suspecting = [.. Enumerable.Range(2, replica.Options.Cluster.Quorum - 1)];
        var view = replica.Replica.View.Number;
        replica.StepAll(suspecting.Select(i => GivesUp(i, view)));
        Assert.False(replica.Replica.IsActive);
    }

    internal static NewView NewView(ReplicaUnderTest replica, long view, params ViewChange[] set)
    {
        Assert.All(set, viewChange => Assert.Equal(view, viewChange.View.Number));
        return Claims.NewView(replica.Options.Cluster, set);
    }

    private static void Enter(ReplicaUnderTest replica, NewView newView)
    {
        replica.Step(newView);
        Assert.Equal((newView.View, true), (replica.Replica.View, replica.Replica.IsActive));
    }

    internal static ViewChange LastViewChangeOf(ReplicaUnderTest replica) => replica.Broadcast<ViewChange>().Last();

    private static LogEntry Entry(long n, Digest digest, long view) => new(new(n), digest, new(view));

    private static bool IsSuspect(Effect effect) =>
        effect is { Kind: EffectKind.Broadcast, IsVote: false, Message: Suspect };
}
