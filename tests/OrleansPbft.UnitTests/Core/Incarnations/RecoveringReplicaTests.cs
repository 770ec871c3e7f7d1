using static OrleansPbft.Core.Tests.RecoveringReplicas;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// What a replica that started without its journal does while it recovers, and what it does not do (ADR 0014). K = 4, L
/// = 8.
/// </summary>
public sealed class RecoveringReplicaTests
{
    /// <summary>
    /// Why a replica must recover first: the lost incarnation voted for one proposal. If it took part at once, the next
    /// incarnation would vote for another.
    /// </summary>
    [Fact]
    public void Without_the_rule_a_wiped_replica_would_contradict_its_earlier_vote()
    {
        var other = Make.PrePrepare(1, Make.Ping(client: 2));
        var before = new ReplicaUnderTest();
        before.Step(First);
        var wiped = new ReplicaUnderTest();
        wiped.Step(other);
        Assert.Equal(
            (VotePhase.Prepare, View.Initial, new SequenceNumber(1)),
            (before.Votes.Single().Phase, before.Votes.Single().View, before.Votes.Single().Sequence)
        );
        // This would be evidence against a replica that only lost a disk.
        Assert.NotEqual(before.Votes.Single().Digest, wiped.Votes.Single().Digest);

        var recovering = Recovering();
        recovering.Step(other);

        Assert.Empty(recovering.Votes);
    }

    [Fact]
    public void A_recovering_replica_records_its_incarnation_before_it_announces_it()
    {
        var recovering = Recovering();

        var persisted = Array.FindIndex(recovering.Effects, static e =>
            e is { Kind: EffectKind.Persist, Record.Kind: JournalRecordKind.Incarnations }
        );
        var incarnations = Assert.IsType<KnownIncarnations>(recovering.Effects[persisted].Record.Subject);
        Assert.Equal(
            (Incarnation, IncarnationStage.Recovering, 4),
            (incarnations.Own, incarnations.Stage, incarnations.Known.Length)
        );
        Assert.True(persisted < Array.FindIndex(recovering.Effects, static e => e.Kind == EffectKind.Broadcast));
        Assert.Equal(Incarnation, Assert.Single(recovering.Broadcast<Status>()).Incarnation);
        Assert.Single(recovering.Events(ProtocolEventKind.RecoveryStarted));
        var snapshot = recovering.Replica.Snapshot();
        Assert.Equal(
            (ReplicaCondition.Recovering, null, true),
            (snapshot.Condition, snapshot.SilentUpTo, recovering.Replica.IsRecovering)
        );
    }

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    [InlineData(WireLimits.MaxNumber + 1)]
    public void An_invalid_incarnation_number_is_refused(long incarnation) =>
        Assert.Throws<ArgumentOutOfRangeException>(() => Recovering(incarnation: incarnation));

    [Fact]
    public void The_smallest_and_the_largest_incarnation_numbers_are_accepted()
    {
        Assert.Equal(1, Recovering(incarnation: 1).Broadcast<Status>().Single().Incarnation);
        Assert.Equal(
            WireLimits.MaxNumber,
            Recovering(incarnation: WireLimits.MaxNumber).Broadcast<Status>().Single().Incarnation
        );
    }

    /// <summary>
    /// A recovering replica executes what others commit. It does not vote or reply, and does not claim that it prepared
    /// anything.
    /// </summary>
    [Fact]
    public void A_recovering_replica_executes_committed_batches_without_voting_or_replying()
    {
        var recovering = Recovering();
        recovering.Step(Make.Ping());
        var all = new List<Effect>(recovering.Step(First));
        foreach (var i in new[] { 2, 3 })
            all.AddRange(recovering.Step(Make.Prepare(First, i)));
        foreach (var i in new[] { 0, 2, 3 })
            all.AddRange(recovering.Step(Make.Commit(First, i)));
        all.AddRange(recovering.Step(Make.Ping()));

        Assert.Equal(new(1), recovering.Replica.LastExecuted);
        Assert.DoesNotContain(all, static e =>
            e.Kind is EffectKind.Broadcast or EffectKind.Send or EffectKind.Reply or EffectKind.AnswerRead
        );
        Assert.Equal(
            [JournalRecordKind.Committed],
            all.Where(static e => e.Kind == EffectKind.Persist).Select(static e => e.Record.Kind)
        );
        Assert.Equal(0, recovering.Replica.Pending);
    }

    /// <summary>
    /// Under load a recovering replica executes all the time. If it missed an answer it must still ask again, or it
    /// would never return.
    /// </summary>
    [Fact]
    public void A_recovering_replica_keeps_asking_its_peers_under_load()
    {
        var recovering = Recovering();
        var asked = 0;
        for (var n = 1; n <= 8; n++)
        {
            Follow(recovering, n, from: n);
            recovering.Tick(recovering.Options.StatusInterval / 2);
            asked += recovering.Broadcast<Status>().Count();
        }

        Assert.InRange(asked, 2, 4);
    }

    [Fact]
    public void A_recovering_replica_answers_no_client()
    {
        var recovering = Recovering(configure: static o => o with { MaxPendingRequests = 1 });
        Follow(recovering, 4);

        recovering.Step(Make.Request(1));
        Assert.Empty(recovering.Replies);
        recovering.Step(Make.Read(1));
        Assert.Empty(recovering.ReadReplies);
        recovering.StepAll([]);
        recovering.Step(Make.Request(4));
        recovering.Step(Make.Request(5)); // there is no room for it
        Assert.Equal(1, recovering.Replica.Pending);
        Assert.Empty(recovering.Replies);
        Assert.Single(recovering.Events(ProtocolEventKind.RefusedBusy));
    }

    [Fact]
    public void A_recovering_replica_forwards_requests_to_the_primary_and_suspects_nobody()
    {
        var recovering = Recovering();

        recovering.Step(Make.Ping());

        Assert.Equal(new ReplicaId(0), Assert.Single(recovering.Effects, static e => e.Kind == EffectKind.Relay).To);
        recovering.Tick(recovering.Options.RequestTimeout);
        Assert.Empty(recovering.Broadcast<Suspect>());
        Assert.Empty(recovering.Events(ProtocolEventKind.Suspected));
    }

    /// <summary>A recovering replica uses checkpoints and moves its window, but sends no CHECKPOINT.</summary>
    [Fact]
    public void A_recovering_replica_sends_no_checkpoint()
    {
        var recovering = Recovering();
        var digest = Follow(recovering, 4);
        Assert.Empty(recovering.Broadcast<Checkpoint>());

        foreach (var i in new[] { 0, 2 })
            recovering.Step(new Checkpoint(new(4), digest, new(i)));

        Assert.Equal(new(4), recovering.Replica.StableCheckpoint);
        recovering.Tick(recovering.Options.StatusInterval);
        Assert.Empty(Said<Checkpoint>(recovering));
        recovering.Tick(recovering.Options.StatusInterval);
        Assert.Single(recovering.Broadcast<Status>()); // it sends nothing else
        Assert.DoesNotContain(recovering.Effects, static e => e.Kind == EffectKind.Send);
        recovering.Step(Member(3));
        Assert.Empty(Said<Checkpoint>(recovering));
    }

    /// <summary>
    /// A recovering replica follows f + 1 others that left a view. It sends and records no VIEW-CHANGE. SUSPECTs are
    /// not enough, because others may not have received them.
    /// </summary>
    [Fact]
    public void A_recovering_replica_leaves_a_view_with_the_others_but_sends_no_view_change()
    {
        var recovering = Recovering();
        recovering.StepAll(Claims.GivesUp(2), Claims.GivesUp(3));
        Assert.True(recovering.Replica.IsActive);
        LeaveWith(recovering, 2, 3);

        Assert.DoesNotContain(recovering.Effects, static e => e.Kind is EffectKind.Broadcast or EffectKind.Persist);
        // It would be the primary of view 1.
        recovering.StepAll(Claims.Of(0, view: 1), Claims.Of(2, view: 1), Claims.Of(3, view: 1));
        Assert.False(recovering.Replica.IsActive);
        Assert.Empty(recovering.Broadcast<NewView>());
        recovering.Tick(recovering.Options.StatusInterval);
        recovering.Tick(TimeSpan.FromMinutes(1));
        Assert.NotEmpty(recovering.Broadcast<Status>());
        Assert.Empty(recovering.Broadcast<ViewChange>());
        Assert.Empty(recovering.Broadcast<Suspect>());
    }

    /// <summary>
    /// A recovering replica executes the re-proposals of a NEW-VIEW when q replicas commit them. It votes for them only
    /// if it takes part before that.
    /// </summary>
    [Fact]
    public void A_recovering_replica_votes_for_the_reproposals_of_a_new_view_only_when_it_takes_part()
    {
        var recovering = Recovering(self: 3);
        recovering.Step(First);
        LeaveWith(recovering, 0, 2);
        recovering.Step(NewViewTests.Choosing(recovering, First.Digest));
        Assert.True(recovering.Replica.IsActive);
        Assert.DoesNotContain(recovering.Effects, static e => e.IsVote);
        // It keeps only accepted batches.
        Assert.Equal(
            [(new SequenceNumber(1), First.Digest)],
            recovering.Sent<FetchBatch>(1).Select(static f => (f.Sequence, f.Digest))
        );
        recovering.Step(new FetchedBatch(new(1), First.Batch, new(1)));
        Assert.Empty(recovering.Votes);

        Vouched(recovering, 0, 1);

        Assert.Equal([new Vote(VotePhase.Prepare, new(1), new(1), First.Digest, new(3))], recovering.Votes);
    }

    [Fact]
    public void A_recovering_replica_executes_a_committed_reproposal_without_voting_for_it()
    {
        var recovering = Recovering(self: 3);
        LeaveWith(recovering, 0, 2);
        recovering.Step(NewViewTests.Choosing(recovering, First.Digest));
        var reproposal = new PrePrepare(new(1), new(1), First.Batch, new(1));
        foreach (var i in new[] { 0, 1, 2 })
            recovering.Step(Make.Commit(reproposal, i));
        Assert.Equal(SequenceNumber.Zero, recovering.Replica.LastExecuted);

        recovering.Step(new FetchedBatch(new(1), First.Batch, new(1)));

        Assert.Equal(new(1), recovering.Replica.LastExecuted);
        Assert.Empty(recovering.Votes);
        Assert.Empty(recovering.Replies);
    }

    [Fact]
    public void A_recovering_replica_serves_no_state_and_no_batches()
    {
        var recovering = Recovering();
        Follow(recovering, 5);

        recovering.Step(new FetchChunks(new(4), [ChunkId.Header], new(2)));
        Assert.Empty(Assert.Single(recovering.Sent<Chunks>(2)).Items);
        recovering.Step(new FetchBatch(new(5), Proposal(5).Digest, new(2)));
        Assert.Empty(recovering.Sent<FetchedBatch>(2));
        Assert.Equal([IgnoreReason.NotWanted], recovering.Ignored);
    }

    [Fact]
    public void A_recovering_replica_leads_as_the_primary_only_when_it_takes_part()
    {
        var recovering = Recovering(self: 0);
        Assert.False(recovering.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate.IsPrimary);
        recovering.Step(Make.Ping());
        Assert.Single(recovering.Effects, static e => e.Kind == EffectKind.Order); // its leader does not lead yet

        Vouched(recovering, 1, 2);

        var update = recovering.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate;
        Assert.Equal((true, new SequenceNumber(1)), (update.IsPrimary, update.NextSequence));
        var told = Array.FindIndex(recovering.Effects, static e => e.Kind == EffectKind.InformLeader);
        // Now the waiting request is ordered.
        Assert.True(told < Array.FindLastIndex(recovering.Effects, static e => e.Kind == EffectKind.Order));
    }
}
