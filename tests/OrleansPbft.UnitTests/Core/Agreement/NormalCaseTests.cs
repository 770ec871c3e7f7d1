namespace OrleansPbft.Core.Tests;

/// <summary>
/// Tests the three phases of agreement, following section 4.2 of the PBFT paper. q is the quorum size.
/// </summary>
public sealed class NormalCaseTests
{
    /// <summary>
    /// A batch is prepared with its PRE-PREPARE and q - 1 matching PREPAREs of different backups (2f at n = 3f + 1).
    /// </summary>
    [Fact]
    public void A_backup_commits_once_it_holds_the_pre_prepare_and_2f_matching_prepares()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());

        backup.Step(proposal); // its own PREPARE is the first of the 2f
        Assert.Equal([new Vote(VotePhase.Prepare, View.Initial, new(1), proposal.Digest, new(1))], backup.Votes);

        backup.Step(Make.Prepare(proposal, sender: 2));

        Assert.Equal([new Vote(VotePhase.Commit, View.Initial, new(1), proposal.Digest, new(1))], backup.Votes);
    }

    /// <summary>Everything that a vote relies on is durable before the vote is sent.</summary>
    [Fact]
    public void Persist_effects_come_before_the_votes_that_rely_on_them()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());

        var accepted = backup.Step(proposal);
        var prepared = backup.Step(Make.Prepare(proposal, sender: 2));

        Assert.True(IndexOfRecord(accepted, JournalRecordKind.PrePrepared) < Array.FindIndex(accepted, e => e.IsVote));
        Assert.True(IndexOfRecord(prepared, JournalRecordKind.Prepared) < Array.FindIndex(prepared, e => e.IsVote));
        Assert.Same(proposal, accepted[IndexOfRecord(accepted, JournalRecordKind.PrePrepared)].Record.Subject);

        static int IndexOfRecord(Effect[] effects, JournalRecordKind kind)
        {
            var index = Array.FindIndex(effects, e => e.Kind == EffectKind.Persist && e.Record.Kind == kind);
            Assert.True(index >= 0, $"nothing persisted {kind}");
            return index;
        }
    }

    /// <summary>
    /// A batch is committed with q matching COMMITs of different replicas. Then it is executed and answered.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    [InlineData(10)]
    public void A_batch_executes_at_exactly_q_commits(int replicas)
    {
        var backup = new ReplicaUnderTest(self: 1, replicas);
        var cluster = backup.Options.Cluster;
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.Step(proposal);
        for (var i = 2; i < 2 + cluster.PreparesNeeded - 1; i++)
        {
            Assert.DoesNotContain(backup.Votes, v => v.Phase == VotePhase.Commit);
            backup.Step(Make.Prepare(proposal, i));
        }

        Assert.Single(backup.Votes, v => v.Phase == VotePhase.Commit); // its own COMMIT is the first of q
        for (var counted = 2; counted < cluster.Quorum; counted++)
        {
            backup.Step(Make.Commit(proposal, sender: counted));
            Assert.Equal(SequenceNumber.Zero, backup.Replica.LastExecuted);
        }

        backup.Step(Make.Commit(proposal, sender: 0));

        Assert.Equal(new(1), backup.Replica.LastExecuted);
        Assert.Equal(ReplyStatus.Executed, Assert.Single(backup.Replies).Status);
    }

    /// <summary>The PRE-PREPARE is the primary's vote. So a slot is prepared even if f backups are silent.</summary>
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    [InlineData(10)]
    public void A_slot_prepares_with_f_backups_silent(int replicas)
    {
        var primary = new ReplicaUnderTest(self: 0, replicas);
        var proposal = Make.PrePrepare(1, Make.Ping());
        primary.Step(proposal);

        for (var i = 1; i < replicas - primary.Options.Cluster.MaxFaulty; i++)
            primary.Step(Make.Prepare(proposal, i));

        Assert.Single(primary.Votes, v => v.Phase == VotePhase.Commit);
    }

    /// <summary>n = 1: the only replica is the quorum.</summary>
    [Fact]
    public void A_cluster_of_one_executes_its_own_proposal()
    {
        var only = new ReplicaUnderTest(self: 0, replicas: 1);

        only.Step(Make.PrePrepare(1, Make.Ping()));

        Assert.Equal(new(1), only.Replica.LastExecuted);
    }

    /// <summary>
    /// Only the primary of the view may propose. A proposal of any other replica is evidence of a fault.
    /// </summary>
    [Fact]
    public void A_proposal_by_a_backup_is_refused_and_accused()
    {
        var backup = new ReplicaUnderTest();

        backup.Step(Make.PrePrepare(1, Make.Batch(Make.Noon, Make.Ping()), sender: 2));

        Assert.Empty(backup.Votes);
        Assert.Equal(
            (EvidenceKind.ProposalByBackup, new ReplicaId(2)),
            backup.Accusations.Select(a => (a.Kind, a.Accused)).Single()
        );
    }

    /// <summary>A proposal is accepted only in the current view.</summary>
    [Fact]
    public void A_proposal_of_another_view_is_ignored()
    {
        var backup = new ReplicaUnderTest();

        backup.Step(Make.PrePrepare(1, Make.Batch(Make.Noon, Make.Ping()), sender: 1, view: 1));

        Assert.Equal([IgnoreReason.OtherView], backup.Ignored);
        Assert.Empty(backup.Votes);
    }

    /// <summary>
    /// Only one digest is accepted for a view and sequence number. The first proposal stays, and both envelopes become
    /// evidence against the primary.
    /// </summary>
    [Fact]
    public void A_second_proposal_at_one_sequence_is_evidence_and_changes_no_vote()
    {
        var backup = new ReplicaUnderTest();
        var first = Make.PrePrepare(1, Make.Ping(client: 1));
        var second = Make.PrePrepare(1, Make.Ping(client: 2));
        backup.Step(first);

        backup.Step(second);

        var evidence = Assert.Single(backup.Accusations);
        Assert.Equal(EvidenceKind.EquivocatingProposal, evidence.Kind);
        Assert.Equal((first.Digest, second.Digest), (evidence.First, evidence.Second));
        Assert.True(evidence.FirstEnvelope.Span.SequenceEqual(first.Envelope.Span));
        Assert.True(evidence.SecondEnvelope.Span.SequenceEqual(second.Envelope.Span));
        Assert.Empty(backup.Votes);
    }

    /// <summary>
    /// A replica votes only within one log window above its stable checkpoint. A proposal in the next window is kept,
    /// and gets a vote when the window moves. Later proposals are dropped.
    /// </summary>
    [Fact]
    public void A_proposal_beyond_the_window_gets_no_vote()
    {
        var backup = new ReplicaUnderTest(); // the log window is 8

        backup.Step(Make.PrePrepare(8, Make.Ping()));
        Assert.Single(backup.Votes);

        backup.Step(Make.PrePrepare(9, Make.Ping()));
        Assert.Empty(backup.Votes);
        Assert.Empty(backup.Ignored);

        backup.Step(Make.PrePrepare(17, Make.Ping()));
        Assert.Equal([IgnoreReason.AboveWindow], backup.Ignored);

        backup.Step(Make.PrePrepare(0, Make.Ping()));
        Assert.Equal([IgnoreReason.BelowWindow], backup.Ignored);
    }

    /// <summary>
    /// The proposed time must be close to the backup's clock, whatever the previous proposal's time is.
    /// </summary>
    [Fact]
    public void A_proposal_with_an_untimely_timestamp_gets_no_vote()
    {
        var backup = new ReplicaUnderTest();
        var skew = backup.Options.MaxTimestampSkew;

        backup.Step(Make.PrePrepare(1, Make.Batch(Make.Noon.Plus(skew + TimeSpan.FromMilliseconds(1)), Make.Ping())));
        Assert.Equal([IgnoreReason.TimestampOutOfBounds], backup.Ignored);

        backup.Step(Make.PrePrepare(2, Make.Batch(Make.Noon.Plus(-skew - TimeSpan.FromMilliseconds(1)), Make.Ping())));
        Assert.Equal([IgnoreReason.TimestampOutOfBounds], backup.Ignored);

        backup.Step(Make.PrePrepare(3, Make.Batch(Make.Noon.Plus(skew), Make.Ping())));
        Assert.Single(backup.Votes);

        backup.Step(Make.PrePrepare(4, Make.Batch(new(Make.Noon.Plus(skew).Microseconds + 1), Make.Ping())));
        Assert.Equal([IgnoreReason.TimestampOutOfBounds], backup.Ignored);
        Assert.Empty(backup.Votes);
    }

    /// <summary>
    /// A quorum of COMMITs and the batch are enough to execute, even if this replica refused the proposal or missed
    /// every PREPARE. The replica also votes once f + 1 others have sent a COMMIT. A peer may need that vote, because
    /// Byzantine replicas can send their COMMITs to only some replicas.
    /// </summary>
    [Fact]
    public void Q_commits_execute_a_batch_this_replica_did_not_vote_for()
    {
        var backup = new ReplicaUnderTest();
        var untimely = Make.PrePrepare(1, Make.Batch(Make.Noon.Plus(TimeSpan.FromHours(1)), Make.Ping()));
        backup.Step(untimely);
        Assert.Empty(backup.Votes);

        backup.Step(Make.Commit(untimely, 0));
        Assert.Empty(backup.Votes);
        backup.Step(Make.Commit(untimely, 2));
        Assert.Equal(VotePhase.Prepare, Assert.Single(backup.Votes).Phase);
        backup.Step(Make.Commit(untimely, 3));

        Assert.Equal(VotePhase.Commit, Assert.Single(backup.Votes).Phase);
        Assert.Equal(new(1), backup.Replica.LastExecuted);
    }

    /// <summary>
    /// A replica that missed a PREPARE but has a quorum of COMMITs must send its own COMMIT too. Otherwise a peer from
    /// which a Byzantine replica withholds its COMMIT would never reach a quorum.
    /// </summary>
    [Fact]
    public void Q_commits_for_the_accepted_proposal_make_a_replica_commit_too()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.Step(proposal);

        backup.Step(Make.Commit(proposal, sender: 0));
        backup.Step(Make.Commit(proposal, sender: 2));
        Assert.Empty(backup.Votes);
        backup.Step(Make.Commit(proposal, sender: 3));

        Assert.Equal([new Vote(VotePhase.Commit, View.Initial, new(1), proposal.Digest, new(1))], backup.Votes);
        Assert.Equal(proposal.Sequence, backup.Replica.LastExecuted);
        Assert.Equal(
            [JournalRecordKind.Prepared, JournalRecordKind.Committed],
            backup.Effects.Where(e => e.Kind == EffectKind.Persist).Select(e => e.Record.Kind)
        );
    }

    /// <summary>COMMITs count only for the digest that they name.</summary>
    [Fact]
    public void Commits_for_different_digests_do_not_add_up()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.Step(proposal);
        backup.Step(Make.Prepare(proposal, sender: 2)); // now its own COMMIT counts too

        backup.Step(Make.Commit(proposal, sender: 0));
        backup.Step(Make.Commit(proposal, sender: 2) with { Digest = Make.Digest("other") });
        backup.Step(Make.Commit(proposal, sender: 3) with { Digest = Make.Digest("other") });
        Assert.Equal(SequenceNumber.Zero, backup.Replica.LastExecuted);
    }

    /// <summary>PREPAREs count only for the digest that they name.</summary>
    [Fact]
    public void Prepares_for_another_digest_do_not_prepare_a_slot()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.Step(proposal);

        backup.Step(Make.Prepare(proposal, sender: 2) with { Digest = Make.Digest("other") });
        backup.Step(Make.Prepare(proposal, sender: 3) with { Digest = Make.Digest("other") });

        Assert.Empty(backup.Votes);
    }

    /// <summary>A repeated vote counts once.</summary>
    [Fact]
    public void A_repeated_vote_counts_once()
    {
        var backup = new ReplicaUnderTest(replicas: 7); // needs 4 PREPAREs
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.Step(proposal);

        for (var i = 0; i < 10; i++)
        {
            backup.Step(Make.Prepare(proposal, sender: 2));
            Assert.Empty(backup.Votes);
        }

        Assert.Equal([IgnoreReason.Duplicate], backup.Ignored);
    }

    /// <summary>A vote for another digest is evidence, and the first vote stays.</summary>
    [Theory]
    [InlineData(VotePhase.Prepare)]
    [InlineData(VotePhase.Commit)]
    internal void A_contradicting_vote_is_evidence(VotePhase phase)
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());
        var vote = new Vote(phase, View.Initial, new(1), proposal.Digest, new(2));
        backup.Step(vote);

        backup.Step(vote with { Digest = Make.Digest("other") });

        var evidence = Assert.Single(backup.Accusations);
        Assert.Equal((EvidenceKind.EquivocatingVote, new ReplicaId(2)), (evidence.Kind, evidence.Accused));
        Assert.Equal((proposal.Digest, Make.Digest("other")), (evidence.First, evidence.Second));
    }

    /// <summary>
    /// Only backups send PREPAREs. The PRE-PREPARE is the primary's vote, so its PREPARE would count twice.
    /// </summary>
    [Fact]
    public void A_prepare_by_the_primary_does_not_count()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.Step(proposal);

        backup.Step(Make.Prepare(proposal, sender: 0));

        Assert.Empty(backup.Votes);
        Assert.Equal(EvidenceKind.PrepareByPrimary, Assert.Single(backup.Accusations).Kind);
    }

    /// <summary>
    /// Votes that arrive before their PRE-PREPARE are kept, so the batch is executed with any order of arrival.
    /// </summary>
    [Fact]
    public void Every_order_of_arrival_executes_the_batch()
    {
        var proposal = Make.PrePrepare(1, Make.Ping());
        Input[] inputs =
        [
            Input.Of(proposal),
            Input.Of(Make.Prepare(proposal, 2)),
            Input.Of(Make.Prepare(proposal, 3)),
            Input.Of(Make.Commit(proposal, 0)),
            Input.Of(Make.Commit(proposal, 2)),
            Input.Of(Make.Commit(proposal, 3)),
        ];

        var orders = 0;
        foreach (var order in Permutations(Enumerable.Range(0, inputs.Length).ToArray()))
        {
            var backup = new ReplicaUnderTest();
            foreach (var index in order)
                backup.Step(inputs[index]);
            Assert.Equal(new(1), backup.Replica.LastExecuted);
            orders++;
        }

        Assert.Equal(720, orders);

        static IEnumerable<int[]> Permutations(int[] items)
        {
            if (items.Length <= 1)
                return [items];
            return items.SelectMany(item =>
                Permutations([.. items.Where(other => other != item)]).Select(rest => (int[])[item, .. rest])
            );
        }
    }

    /// <summary>
    /// Batches execute strictly in the order of their sequence numbers, in whatever order they commit.
    /// </summary>
    [Fact]
    public void A_later_batch_waits_for_the_one_before_it()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        var second = Make.PrePrepare(2, Make.Request(1));
        var third = Make.PrePrepare(3, Make.Request(2));
        foreach (var proposal in new[] { third, second })
            backup.Step(proposal);
        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(third, sender));
        Assert.Empty(backup.Service.Applied);

        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(second, sender));

        Assert.Equal(["op 1/1/1", "op 1/1/2"], backup.Service.Applied);
    }

    /// <summary>Executing a null batch does nothing, but the batch keeps its place in the order.</summary>
    [Fact]
    public void A_null_batch_is_executed_without_effect()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Make.PrePrepare(1, BatchEncoding.Null);
        backup.Step(proposal);

        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(proposal, sender));

        Assert.Equal(new(1), backup.Replica.LastExecuted);
        Assert.Empty(backup.Service.Applied);
        Assert.Empty(backup.Replies);
    }

    /// <summary>
    /// Whatever a peer sends, it has one vote for each phase and sequence number of two windows. Nothing else is kept.
    /// </summary>
    [Fact]
    public void A_flood_of_votes_from_one_peer_causes_neither_errors_nor_work()
    {
        var backup = new ReplicaUnderTest();
        for (var n = -5L; n < 100; n++)
        {
            backup.Step(new Vote(VotePhase.Commit, View.Initial, new(n), Make.Digest($"{n}"), new(3)));
            backup.Step(
                new Vote(VotePhase.Prepare, new(long.MaxValue), new(long.MaxValue - n), Make.Digest($"{n}"), new(3))
            );
        }

        Assert.Equal(0, backup.Replica.Snapshot().InFlight);
        Assert.All(backup.Tick(TimeSpan.FromMinutes(1)), effect => Assert.Equal(EffectKind.WakeAt, effect.Kind));
    }

    /// <summary>A vote that names a replica outside the cluster is ignored.</summary>
    [Fact]
    public void A_vote_of_an_unknown_replica_is_ignored()
    {
        var backup = new ReplicaUnderTest();

        backup.Step(Make.Commit(Make.PrePrepare(1, Make.Ping()), sender: 4));

        Assert.Equal([IgnoreReason.UnknownReplica], backup.Ignored);
    }
}
