using static OrleansPbft.Core.Tests.Learners;

namespace OrleansPbft.Core.Tests;

/// <summary>D-5, ADR 0014: what a replica that started without its journal does while it learns, and what it does not do. K = 4, L = 8.</summary>
public sealed class LearnerTests
{
    /// <summary>Why the rule exists: the lost incarnation voted for one proposal. Without the rule, the next incarnation votes for another.</summary>
    [Fact]
    public void Without_the_rule_a_wiped_replica_would_contradict_its_earlier_vote()
    {
        var other = Make.PrePrepare(1, Make.Open(client: 2));
        var before = new ReplicaUnderTest();
        before.Step(First);
        var wiped = new ReplicaUnderTest();
        wiped.Step(other);
        Assert.Equal((VotePhase.Prepare, View.Initial, new SequenceNumber(1)), (before.Votes.Single().Phase, before.Votes.Single().View, before.Votes.Single().Sequence));
        Assert.NotEqual(before.Votes.Single().Digest, wiped.Votes.Single().Digest); // this would be evidence against a replica that only lost a disk

        var learner = Learner();
        learner.Step(other);

        Assert.Empty(learner.Votes);
    }

    [Fact]
    public void A_learner_records_its_incarnation_before_it_announces_it()
    {
        var learner = Learner();

        var persisted = Array.FindIndex(learner.Effects, static e => e is { Kind: EffectKind.Persist, Record.Kind: JournalRecordKind.Incarnations });
        var incarnations = Assert.IsType<KnownIncarnations>(learner.Effects[persisted].Record.Subject);
        Assert.Equal((Incarnation, IncarnationStage.Learner, 4), (incarnations.Own, incarnations.Stage, incarnations.Known.Length));
        Assert.True(persisted < Array.FindIndex(learner.Effects, static e => e.Kind == EffectKind.Broadcast));
        Assert.Equal(Incarnation, Assert.Single(learner.Broadcast<Status>()).Incarnation);
        Assert.Single(learner.Events(ProtocolEventKind.LearnerJoined));
        Assert.Equal((ReplicaCondition.Learner, null, true), (learner.Replica.Snapshot().Condition, learner.Replica.Snapshot().SilentUpTo, learner.Replica.IsLearner));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    [InlineData(WireLimits.NumberMax + 1)]
    public void An_invalid_incarnation_number_is_refused(long incarnation) => Assert.Throws<ArgumentOutOfRangeException>(() => Learner(incarnation: incarnation));

    [Fact]
    public void The_smallest_and_the_largest_incarnation_numbers_are_accepted()
    {
        Assert.Equal(1, Learner(incarnation: 1).Broadcast<Status>().Single().Incarnation);
        Assert.Equal(WireLimits.NumberMax, Learner(incarnation: WireLimits.NumberMax).Broadcast<Status>().Single().Incarnation);
    }

    /// <summary>A learner executes what others commit. It does not vote or reply, and does not claim that it prepared anything.</summary>
    [Fact]
    public void A_learner_executes_committed_batches_without_voting_or_replying()
    {
        var learner = Learner();
        learner.Step(Make.Open());
        var all = new List<Effect>(learner.Step(First));
        foreach (var i in new[] { 2, 3 }) all.AddRange(learner.Step(Make.Prepare(First, i)));
        foreach (var i in new[] { 0, 2, 3 }) all.AddRange(learner.Step(Make.Commit(First, i)));
        all.AddRange(learner.Step(Make.Open()));

        Assert.Equal(new(1), learner.Replica.LastExecuted);
        Assert.DoesNotContain(all, static e => e.Kind is EffectKind.Broadcast or EffectKind.Send or EffectKind.Reply or EffectKind.AnswerRead);
        Assert.Equal([JournalRecordKind.Committed], all.Where(static e => e.Kind == EffectKind.Persist).Select(static e => e.Record.Kind));
        Assert.Equal(0, learner.Replica.Pending);
    }

    /// <summary>D-5, VC-9: under load a learner executes all the time. If it missed an answer it must still ask again, or it would never return.</summary>
    [Fact]
    public void A_learner_keeps_asking_its_peers_under_load()
    {
        var learner = Learner();
        var asked = 0;
        for (var n = 1; n <= 8; n++)
        {
            Follow(learner, n, from: n);
            learner.Tick(learner.Options.StatusInterval / 2);
            asked += learner.Broadcast<Status>().Count();
        }

        Assert.InRange(asked, 2, 4);
    }

    [Fact]
    public void A_learner_answers_no_client()
    {
        var learner = Learner(configure: static o => o with { PendingMax = 1 });
        Follow(learner, 4);

        learner.Step(Make.Request(1));
        Assert.Empty(learner.Replies);
        learner.Step(Make.Read(1));
        Assert.Empty(learner.ReadReplies);
        learner.StepAll([]);
        learner.Step(Make.Request(4));
        learner.Step(Make.Request(5)); // there is no room for it
        Assert.Equal(1, learner.Replica.Pending);
        Assert.Empty(learner.Replies);
        Assert.Single(learner.Events(ProtocolEventKind.RefusedBusy));
    }

    [Fact]
    public void A_learner_forwards_requests_to_the_primary_and_suspects_nobody()
    {
        var learner = Learner();

        learner.Step(Make.Open());

        Assert.Equal(new ReplicaId(0), Assert.Single(learner.Effects, static e => e.Kind == EffectKind.Relay).To);
        learner.Tick(learner.Options.RequestTimeout);
        Assert.Empty(learner.Broadcast<Suspect>());
        Assert.Empty(learner.Events(ProtocolEventKind.Suspected));
    }

    /// <summary>A learner uses checkpoints and moves its window, but sends no CHECKPOINT.</summary>
    [Fact]
    public void A_learner_sends_no_checkpoint()
    {
        var learner = Learner();
        var digest = Follow(learner, 4);
        Assert.Empty(learner.Broadcast<Checkpoint>());

        foreach (var i in new[] { 0, 2 }) learner.Step(new Checkpoint(new(4), digest, new(i)));

        Assert.Equal(new(4), learner.Replica.StableCheckpoint);
        learner.Tick(learner.Options.StatusInterval);
        Assert.Empty(Said<Checkpoint>(learner));
        learner.Tick(learner.Options.StatusInterval);
        Assert.Single(learner.Broadcast<Status>()); // it sends nothing else
        Assert.DoesNotContain(learner.Effects, static e => e.Kind == EffectKind.Send);
        learner.Step(Member(3));
        Assert.Empty(Said<Checkpoint>(learner));
    }

    /// <summary>A learner follows f + 1 others that left a view. It sends and records no VIEW-CHANGE. SUSPECTs are not enough, because others may not have received them.</summary>
    [Fact]
    public void A_learner_leaves_a_view_with_the_others_but_sends_no_view_change()
    {
        var learner = Learner();
        learner.StepAll(Claims.GivesUp(2), Claims.GivesUp(3));
        Assert.True(learner.Replica.IsActive);
        LeaveWith(learner, 2, 3);

        Assert.DoesNotContain(learner.Effects, static e => e.Kind is EffectKind.Broadcast or EffectKind.Persist);
        learner.StepAll(Claims.Of(0, view: 1), Claims.Of(2, view: 1), Claims.Of(3, view: 1)); // it would be the primary of view 1
        Assert.False(learner.Replica.IsActive);
        Assert.Empty(learner.Broadcast<NewView>());
        learner.Tick(learner.Options.StatusInterval);
        learner.Tick(TimeSpan.FromMinutes(1));
        Assert.NotEmpty(learner.Broadcast<Status>());
        Assert.Empty(learner.Broadcast<ViewChange>());
        Assert.Empty(learner.Broadcast<Suspect>());
    }

    /// <summary>A learner executes the choices of a NEW-VIEW when q replicas commit them. It votes for them only if it takes part before that.</summary>
    [Fact]
    public void A_learner_votes_for_the_choices_of_a_new_view_only_when_it_takes_part()
    {
        var learner = Learner(self: 3);
        learner.Step(First);
        LeaveWith(learner, 0, 2);
        learner.Step(NewViewTests.Choosing(learner, First.Digest));
        Assert.True(learner.Replica.IsActive);
        Assert.DoesNotContain(learner.Effects, static e => e.IsVote);
        Assert.Equal([(new SequenceNumber(1), First.Digest)], learner.Sent<FetchBatch>(1).Select(static f => (f.Sequence, f.Digest))); // it keeps only accepted batches
        learner.Step(new FetchedBatch(new(1), First.Batch, new(1)));
        Assert.Empty(learner.Votes);

        Vouched(learner, 0, 1);

        Assert.Equal([new Vote(VotePhase.Prepare, new(1), new(1), First.Digest, new(3))], learner.Votes);
    }

    [Fact]
    public void A_learner_executes_a_committed_choice_without_voting_for_it()
    {
        var learner = Learner(self: 3);
        LeaveWith(learner, 0, 2);
        learner.Step(NewViewTests.Choosing(learner, First.Digest));
        var choice = new PrePrepare(new(1), new(1), First.Batch, new(1));
        foreach (var i in new[] { 0, 1, 2 }) learner.Step(Make.Commit(choice, i));
        Assert.Equal(SequenceNumber.Zero, learner.Replica.LastExecuted);

        learner.Step(new FetchedBatch(new(1), First.Batch, new(1)));

        Assert.Equal(new(1), learner.Replica.LastExecuted);
        Assert.Empty(learner.Votes);
        Assert.Empty(learner.Replies);
    }

    [Fact]
    public void A_learner_serves_no_state_and_no_batches()
    {
        var learner = Learner();
        Follow(learner, 5);

        learner.Step(new FetchChunks(new(4), [ChunkId.Header], new(2)));
        Assert.Empty(Assert.Single(learner.Sent<Chunks>(2)).Items);
        learner.Step(new FetchBatch(new(5), Proposal(5).Digest, new(2)));
        Assert.Empty(learner.Sent<FetchedBatch>(2));
        Assert.Equal([IgnoreReason.NotWanted], learner.Ignored);
    }

    [Fact]
    public void A_learner_leads_as_the_primary_only_when_it_takes_part()
    {
        var learner = Learner(self: 0);
        Assert.False(learner.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate.IsPrimary);
        learner.Step(Make.Open());
        Assert.Single(learner.Effects, static e => e.Kind == EffectKind.Order); // its leader does not lead yet

        Vouched(learner, 1, 2);

        var update = learner.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate;
        Assert.Equal((true, new SequenceNumber(1)), (update.IsPrimary, update.NextSequence));
        var told = Array.FindIndex(learner.Effects, static e => e.Kind == EffectKind.InformLeader);
        Assert.True(told < Array.FindLastIndex(learner.Effects, static e => e.Kind == EffectKind.Order)); // now the waiting request is ordered
    }
}
