using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>Tests how replicas enter a new view. q is the quorum size.</summary>
public sealed class NewViewTests
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(1);
    internal static readonly PrePrepare Known = Make.PrePrepare(1, Make.Ping());

    /// <summary>
    /// With a quorum of VIEW-CHANGEs, the new primary broadcasts them with the starting checkpoint and the
    /// re-proposals. Its leader continues after the re-proposals.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    public void The_new_primary_begins_the_view_with_q_view_changes(int replicas)
    {
        var primary = new ReplicaUnderTest(1, replicas);
        var cluster = primary.Options.Cluster;
        Leave(primary);
        for (var i = 2; i < cluster.Quorum; i++)
        {
            primary.Step(Of(i, view: 1));
            Assert.False(primary.Replica.IsActive);
        }

        primary.Step(Of(cluster.Quorum, view: 1));

        var newView = Assert.Single(primary.Broadcast<NewView>());
        Assert.Equal(
            (new View(1), new ReplicaId(1), cluster.Quorum),
            (newView.View, newView.Sender, newView.ViewChanges.Length)
        );
        Assert.Equal(Enumerable.Range(1, cluster.Quorum), newView.ViewChanges.Select(static v => v.Sender.Index));
        Assert.True(primary.Replica.IsActive);
        var update = primary.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate;
        Assert.Equal((new View(1), true, new SequenceNumber(1)), (update.View, update.IsPrimary, update.NextSequence));
    }

    /// <summary>
    /// A view starts at the highest checkpoint that any VIEW-CHANGE proves. The journal has that certificate before the
    /// NEW-VIEW that relies on it.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void The_window_moves_to_the_starting_checkpoint_before_the_view_begins(int self)
    {
        var replica = new ReplicaUnderTest(self);
        Leave(replica, 0, 2);
        ViewChange[] others =
        [
            Of(0, "41:null@0", "41:null@0", stable: 40, view: 1),
            Of(2, "", "41:null@0", stable: 36, view: 1),
        ];

        replica.StepAll(self == 1 ? others : [NewView(replica, 1, others[0], Of(1, view: 1), others[1])]);

        Assert.Equal((true, 40), (replica.Replica.IsActive, replica.Replica.StableCheckpoint.Value));
        Assert.Equal(
            [
                (JournalRecordKind.Certificate, 40L),
                (JournalRecordKind.ViewEntered, 40L),
                (JournalRecordKind.PrePrepared, 41L),
            ],
            replica.Journal.TakeLast(3).Select(static r => (r.Kind, r.Sequence.Value))
        );
    }

    /// <summary>Only the primary of a view begins it.</summary>
    [Fact]
    public void A_backup_does_not_begin_a_view()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);

        backup.StepAll(Of(0, view: 1), Of(1, view: 1), Of(2, view: 1));

        Assert.False(backup.Replica.IsActive);
        Assert.Empty(backup.Broadcast<NewView>());
    }

    /// <summary>
    /// Re-proposals count as PRE-PREPAREs of the new view. Backups record them in the journal, send a PREPARE, and
    /// execute them with q COMMITs.
    /// </summary>
    [Fact]
    public void Reproposals_count_as_proposals_of_the_new_view()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Known);
        Leave(backup, 0, 2);

        var entered = backup.Step(Choosing(backup, Known.Digest));

        Assert.Equal([new Vote(VotePhase.Prepare, new(1), new(1), Known.Digest, new(3))], backup.Votes);
        var records = entered.Where(static e => e.Kind == EffectKind.Persist).Select(static e => e.Record).ToArray();
        Assert.Equal(
            [JournalRecordKind.ViewEntered, JournalRecordKind.PrePrepared],
            records.Select(static r => r.Kind)
        );
        Assert.Equal(new View(1), records[1].View);
        Commit(backup, new(new(1), new(1), Known.Batch, new(1)));
        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
        Assert.Equal(new(1), backup.Replica.LastExecuted);
    }

    /// <summary>
    /// Operators are told when a replica enters a view, with its primary, its starting checkpoint and the number of
    /// re-proposals.
    /// </summary>
    [Fact]
    public void An_entered_view_is_reported()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Known);
        Leave(backup, 0, 2);

        backup.Step(Choosing(backup, Known.Digest));

        var told = Assert.Single(backup.Events(ProtocolEventKind.ViewEntered));
        Assert.Equal(
            (new View(1), SequenceNumber.Zero, new ReplicaId(1), 1L),
            (told.View, told.Sequence, told.About, told.Reproposals)
        );
    }

    /// <summary>
    /// The re-proposals are the new primary's own vote. It sends no PREPARE, and records its re-proposals in the
    /// journal.
    /// </summary>
    [Fact]
    public void The_new_primary_sends_no_prepare_for_its_reproposals()
    {
        var primary = new ReplicaUnderTest(self: 1);
        primary.Step(Known);
        Leave(primary);

        primary.StepAll(Of(2, $"1:x@0", "", view: 1), Of(3, view: 1));
        // No decision is possible yet: fewer than f + 1 replicas pre-prepared x, and the two that prepared nothing are
        // no quorum.
        Assert.False(primary.Replica.IsActive);
        primary = new ReplicaUnderTest(self: 1);
        primary.Step(Known);
        primary.Step(Make.Prepare(Known, 2));
        Leave(primary);
        primary.StepAll(Naming(2, Known), Of(3, view: 1));

        Assert.True(primary.Replica.IsActive);
        Assert.Equal(Known.Digest, Assert.Single(Assert.Single(primary.Broadcast<NewView>()).Decision.Reproposals));
        Assert.Empty(primary.Votes);
        Assert.Contains(primary.Effects, static e =>
            e.Kind == EffectKind.Persist && e.Record is { Kind: JournalRecordKind.PrePrepared, View.Number: 1 }
        );
        Assert.Equal(
            new(2),
            primary.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate.NextSequence
        );
        primary.Step(Make.Prepare(new(new(1), new(1), Known.Batch, new(1)), 2));
        primary.Step(Make.Prepare(new(new(1), new(1), Known.Batch, new(1)), 3));
        Assert.Equal([VotePhase.Commit], primary.Votes.Select(static v => v.Phase));
    }

    /// <summary>
    /// A replica votes again for a batch that it executed before, because others may lack it. It does not execute it
    /// twice.
    /// </summary>
    [Fact]
    public void An_executed_batch_is_not_executed_again_in_a_new_view()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Execute(Known);
        Leave(backup, 0, 2);

        backup.Step(Choosing(backup, Known.Digest));
        // The batch has already committed at this sequence number, so the backup sends its COMMIT at once.
        Assert.Equal([VotePhase.Prepare, VotePhase.Commit], backup.Votes.Select(static v => v.Phase));
        Commit(backup, new(new(1), new(1), Known.Batch, new(1)));

        Assert.Equal(new(1), backup.Replica.LastExecuted);
        Assert.Equal(1, backup.Replica.Snapshot().Sessions);
        Assert.Empty(backup.Replies);
    }

    /// <summary>Replicas vote for a null batch like for any other. Executing it does nothing.</summary>
    [Fact]
    public void A_null_reproposal_is_executed_without_effect()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Known);
        backup.Step(Make.PrePrepare(2, Make.Ping(2)));
        Leave(backup, 0, 2);

        var second = new PrePrepare(new(0), new(2), Known.Batch, new(0));
        backup.Step(NewView(backup, 1, Of(0, view: 1), Naming(1, second, prepared: true), Naming(2, second)));
        // The batch at sequence number 2 must be fetched before it gets a vote.
        Assert.Equal([BatchEncoding.Null.Digest], backup.Votes.Select(static v => v.Digest));
        Commit(backup, new(new(1), new(1), BatchEncoding.Null, new(1)));

        Assert.Equal(new(1), backup.Replica.LastExecuted);
        Assert.Empty(backup.Service.Applied);
        Assert.Empty(backup.Replies);
    }

    /// <summary>
    /// Backups recompute the decision. A NEW-VIEW that does not follow from its VIEW-CHANGEs is evidence against its
    /// primary, which is then suspected.
    /// </summary>
    [Fact]
    public void A_new_view_that_does_not_follow_from_its_view_changes_is_rejected()
    {
        var cluster = new ClusterSize(4);
        ViewChange[] set = [Of(0, view: 1), Naming(1, Known, prepared: true), Naming(2, Known)];
        var right = ViewChangeDecision.Decide(cluster, set)!;
        (string What, ViewChangeDecision Decision, ViewChange[] Set)[] wrongs =
        [
            ("a wrong re-proposal", right with { Reproposals = [D("other")] }, set),
            ("null for a re-proposal", right with { Reproposals = [BatchEncoding.Null.Digest] }, set),
            ("a missing re-proposal", right with { Reproposals = [] }, set),
            ("one re-proposal too many", right with { Reproposals = [.. right.Reproposals, D("other")] }, set),
            ("a wrong starting checkpoint", new(Held(4), []), set),
            ("a wrong starting checkpoint digest", right with { Start = new(new(0), D("x")) }, set),
            ("too few members", right, set[1..]),
            ("an undecided set", right, [Of(0, "1:x@0", "", view: 1), Naming(1, Known), Of(2, view: 1)]),
        ];
        foreach (var (what, decision, members) in wrongs)
        {
            var backup = new ReplicaUnderTest(self: 3);
            backup.Step(Known);
            Leave(backup, 0, 2);

            backup.Step(new NewView(new(1), [.. members], decision, new(1), Make.Bytes("wrong")));

            Assert.False(backup.Replica.IsActive, what);
            Assert.Empty(backup.Votes);
            Assert.Equal([IgnoreReason.WrongNewView], backup.Ignored);
            var evidence = Assert.Single(backup.Accusations);
            Assert.Equal(
                (EvidenceKind.WrongNewView, 1, new View(1)),
                (evidence.Kind, evidence.Accused.Index, evidence.View)
            );
            Assert.Equal(new Suspect(new(1), new(3)) { At = backup.Now }, Assert.Single(backup.Broadcast<Suspect>()));
            Assert.DoesNotContain(backup.Journal, static r => r.Kind == JournalRecordKind.ViewEntered);
        }
    }

    /// <summary>Only the primary of a view may send its NEW-VIEW.</summary>
    [Fact]
    public void A_new_view_from_another_replica_than_its_primary_is_ignored()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        var right = NewView(backup, 1, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1));

        foreach (var sender in new[] { 0, 2, 3, 9 })
        {
            backup.Step(new NewView(new(1), right.ViewChanges, right.Decision, new(sender), Make.Bytes("other")));
            Assert.Equal([sender < 3 ? IgnoreReason.WrongSender : IgnoreReason.UnknownReplica], backup.Ignored);
        }

        Assert.False(backup.Replica.IsActive);
        backup.Step(right);
        Assert.True(backup.Replica.IsActive);
    }

    /// <summary>A NEW-VIEW for the active view or for an earlier one changes no votes and no timers.</summary>
    [Fact]
    public void A_repeated_or_replayed_new_view_changes_nothing()
    {
        var backup = new ReplicaUnderTest(self: 3);
        var first = NewView(backup, 1, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1));
        var second = NewView(backup, 2, Of(0, view: 2), Of(1, view: 2), Of(2, view: 2));
        backup.Step(first);
        var records = backup.Journal.Count;
        backup.Step(first);
        Assert.Equal([IgnoreReason.Duplicate], backup.Ignored);
        Assert.Equal(records, backup.Journal.Count);

        backup.Step(second);
        backup.Step(first);
        Assert.Equal([IgnoreReason.OtherView], backup.Ignored);

        Assert.Equal((new View(2), true), (backup.Replica.View, backup.Replica.IsActive));
    }

    /// <summary>A NEW-VIEW is its own proof. A replica that missed several views enters the new one at once.</summary>
    [Fact]
    public void A_replica_that_missed_several_views_enters_the_new_view_at_once()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Known);

        backup.Step(NewView(backup, 6, Of(0, view: 6), Of(1, view: 6), Of(2, view: 6)));

        Assert.Equal((new View(6), true), (backup.Replica.View, backup.Replica.IsActive));
        backup.Step(Make.PrePrepare(1, Make.Batch(Make.Noon, Make.Ping()), sender: 2, view: 6));
        Assert.Single(backup.Votes);
    }

    /// <summary>Votes and proposals that arrive before their NEW-VIEW count when it arrives.</summary>
    [Fact]
    public void Messages_that_arrive_before_their_new_view_count_when_it_arrives()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        var early = Make.PrePrepare(1, Make.Batch(Make.Noon, Make.Ping()), sender: 1, view: 1);
        backup.Step(early);
        foreach (var i in new[] { 0, 2 })
            backup.Step(Make.Prepare(early, i));
        foreach (var i in new[] { 0, 1, 2 })
            backup.Step(Make.Commit(early, i));
        Assert.Empty(backup.Votes);
        Assert.Equal(SequenceNumber.Zero, backup.Replica.LastExecuted);

        backup.Step(NewView(backup, 1, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1)));

        Assert.Equal([VotePhase.Prepare, VotePhase.Commit], backup.Votes.Select(static v => v.Phase));
        Assert.Equal(new(1), backup.Replica.LastExecuted);
    }

    /// <summary>If the primary proposes something else than its NEW-VIEW chose, that is equivocation.</summary>
    [Fact]
    public void A_proposal_that_contradicts_the_reproposal_is_evidence()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        var newView = Choosing(backup, Known.Digest);
        backup.Step(newView); // the batch is missing here, so no proposal is accepted yet

        backup.Step(Make.PrePrepare(1, Make.Batch(Make.Noon, Make.Ping(2)), sender: 1, view: 1));

        Assert.Empty(backup.Votes);
        var evidence = Assert.Single(backup.Accusations);
        Assert.Equal((EvidenceKind.EquivocatingProposal, Known.Digest), (evidence.Kind, evidence.First));
        Assert.Equal(newView.Envelope, evidence.FirstEnvelope);
        Assert.Single(backup.Broadcast<Suspect>());
    }

    /// <summary>
    /// Requests that waited before the view change continue to wait, with new timers. Each is sent to the new primary
    /// once.
    /// </summary>
    [Fact]
    public void Pending_requests_go_to_the_new_primary_with_fresh_timers()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Make.Ping(1));
        backup.Step(Make.Ping(2));
        backup.Step(Known); // already proposed and about to be chosen, so it need not be forwarded
        backup.Tick(TimeSpan.FromSeconds(1.5));
        Leave(backup, 0, 2);
        Assert.DoesNotContain(backup.Tick(TimeSpan.FromSeconds(60)), static e =>
            e is { Kind: EffectKind.Broadcast, IsVote: false, Message: Suspect }
        );

        backup.Step(Choosing(backup, Known.Digest));

        Assert.Equal(2, backup.Replica.Pending);
        var relayed = Assert.Single(backup.Effects, static e => e.Kind == EffectKind.Relay);
        Assert.Equal((1, Make.Ping(2).Id), (relayed.To.Index, relayed.Request!.Id));
        backup.Tick(backup.Options.RequestTimeout - Moment);
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Tick(Moment);
        Assert.NotEmpty(backup.Broadcast<Suspect>());
    }

    /// <summary>
    /// The new primary orders the requests that waited at its replica, except those in its re-proposals.
    /// </summary>
    [Fact]
    public void The_new_primary_orders_the_waiting_requests()
    {
        var primary = new ReplicaUnderTest(self: 1);
        primary.Step(Make.Ping(1));
        primary.Step(Make.Ping(2));
        primary.Step(Known);
        primary.Step(Make.Prepare(Known, 2));
        Leave(primary);

        primary.StepAll(Naming(2, Known), Of(3, view: 1));

        Assert.Equal(
            [Make.Ping(2).Id],
            primary.Effects.Where(static e => e.Kind == EffectKind.Order).Select(static e => e.Request!.Id)
        );
    }

    /// <summary>
    /// A request that arrives while no view is active waits. When a view begins, it is forwarded and its timer starts.
    /// </summary>
    [Fact]
    public void A_request_that_comes_between_views_waits_for_the_next()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        backup.Step(Make.Ping());
        Assert.DoesNotContain(backup.Effects, static e => e.Kind is EffectKind.Relay or EffectKind.Order);

        backup.Step(NewView(backup, 1, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1)));

        Assert.Equal(1, Assert.Single(backup.Effects, static e => e.Kind == EffectKind.Relay).To.Index);
    }

    /// <summary>Clients learn of a view only when it is active.</summary>
    [Fact]
    public void Replies_name_the_latest_view_that_began()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Execute(Known);
        Leave(backup, 0, 2);
        backup.Step(Make.Ping());
        Assert.Equal([View.Initial], backup.Replies.Select(static r => r.View));

        backup.Step(NewView(backup, 1, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1)));
        backup.Step(Make.Ping());
        Assert.Equal([new View(1)], backup.Replies.Select(static r => r.View));
    }

    internal static void Commit(ReplicaUnderTest backup, PrePrepare proposal)
    {
        var all = new List<Effect>();
        if (proposal.Envelope.Length > 0)
            all.AddRange(backup.Step(proposal));
        foreach (var i in Enumerable.Range(0, 4).Where(i => i != proposal.Sender.Index))
            all.AddRange(backup.Step(Make.Prepare(proposal, i)));
        foreach (var i in Enumerable.Range(0, 4))
            all.AddRange(backup.Step(Make.Commit(proposal, i)));
        backup.Remember(all);
    }

    /// <summary>
    /// A NEW-VIEW for view 1, from the VIEW-CHANGEs of replicas 0, 1 and 2, that re-proposes <paramref name="digest"/>
    /// at sequence number 1. Replica 1 prepared the digest, and replica 2 pre-prepared it.
    /// </summary>
    internal static NewView Choosing(ReplicaUnderTest backup, Digest digest)
    {
        LogEntry entry = new(new(1), digest, View.Initial);
        return NewView(backup, 1, Of(0, view: 1), Naming(1, entry, true), Naming(2, entry, false));
    }

    internal static ViewChange Naming(int sender, PrePrepare proposal, bool prepared = false) =>
        Naming(sender, new LogEntry(proposal.Sequence, proposal.Digest, proposal.View), prepared);

    private static ViewChange Naming(int sender, LogEntry entry, bool prepared) =>
        new(
            new(1),
            CheckpointCertificate.Genesis,
            prepared ? [entry] : [],
            [entry],
            new(sender),
            Make.Bytes($"naming {sender} {entry} {prepared}")
        );
}
