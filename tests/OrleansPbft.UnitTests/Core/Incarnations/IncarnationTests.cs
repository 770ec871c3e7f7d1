using static OrleansPbft.Core.Tests.RecoveringReplicas;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// When a replica that started without its journal takes part, and what others record about its incarnations (ADR
/// 0014). K = 4, L = 8.
/// </summary>
public sealed class IncarnationTests
{
    /// <summary>
    /// q - 1 peers know no other incarnation of the replica. So it never spoke before, and takes part at once, also in
    /// what arrived meanwhile.
    /// </summary>
    [Fact]
    public void A_recovering_replica_takes_part_at_once_when_enough_peers_vouch_for_it()
    {
        var recovering = Recovering();
        recovering.Step(First);
        recovering.Step(Voucher(0));
        recovering.Step(Voucher(0));
        recovering.Step(Voucher(2) with { Echo = Incarnation + 1 }); // for another incarnation
        recovering.Step(Voucher(2) with { Echo = 0 });
        Assert.True(recovering.Replica.IsRecovering);
        Assert.Empty(recovering.Votes);

        recovering.Step(Voucher(3) with { Incarnation = 103 }); // a recovering replica may vouch

        Assert.False(recovering.Replica.IsRecovering);
        Assert.Equal([First.Digest], recovering.Votes.Select(static v => v.Digest));
        var kept = Array.FindIndex(recovering.Effects, static e =>
            e
                is {
                    Kind: EffectKind.Persist,
                    Record.Subject: KnownIncarnations { Stage: IncarnationStage.Original, Own: Incarnation }
                }
        );
        Assert.True(kept >= 0 && kept < Array.FindIndex(recovering.Effects, static e => e.IsVote));
        var took = Assert.Single(recovering.Events(ProtocolEventKind.RecoveryCompleted));
        Assert.Equal((long)IncarnationStage.Original, took.Amount);
        Assert.Equal(ReplicaCondition.Normal, recovering.Replica.Snapshot().Condition);
        recovering.Tick(recovering.Options.StatusInterval);
        recovering.Tick(recovering.Options.StatusInterval);
        Assert.All(recovering.Broadcast<Status>(), static status => Assert.Equal(0, status.Incarnation));
    }

    /// <summary>
    /// A view change may need the VIEW-CHANGE of such a replica. It may send one, because it never said anything else.
    /// </summary>
    [Fact]
    public void A_recovering_replica_vouched_for_during_a_view_change_sends_its_view_change()
    {
        var recovering = Recovering();
        LeaveWith(recovering, 2, 3);

        Vouched(recovering, 0, 2);

        Assert.Equal(new View(1), Assert.Single(recovering.Broadcast<ViewChange>()).View);
        Assert.Contains(recovering.Effects, static e =>
            e is { Kind: EffectKind.Persist, Record.Kind: JournalRecordKind.ViewLeft }
        );
        Assert.Single(recovering.Broadcast<NewView>()); // with its own VIEW-CHANGE there are q
        Assert.True(recovering.Replica.IsActive);
    }

    /// <summary>If a timer ran while the replica was silent, the replica blames nobody when it takes part.</summary>
    [Fact]
    public void A_waiting_request_gets_its_full_time_when_the_recovering_replica_takes_part()
    {
        var recovering = Recovering();
        recovering.Step(Make.Ping());
        recovering.Tick(recovering.Options.RequestTimeout * 0.9);
        Vouched(recovering, 0, 2);

        recovering.Tick(recovering.Options.RequestTimeout * 0.2);
        Assert.Empty(recovering.Broadcast<Suspect>());
        recovering.Tick(recovering.Options.RequestTimeout);
        Assert.NotEmpty(recovering.Broadcast<Suspect>());
    }

    [Fact]
    public void A_single_replica_takes_part_at_once()
    {
        var single = new ReplicaUnderTest(self: 0, replicas: 1, incarnation: Incarnation);

        Assert.False(single.Replica.IsRecovering);
        Assert.True(single.Effects.Last(static e => e.Kind == EffectKind.InformLeader).LeaderUpdate.IsPrimary);
        Assert.Empty(single.Broadcast<Status>());
    }

    /// <summary>
    /// A replica answers a recovering replica with its incarnation. It vouches for the first one that it hears of, and
    /// makes that durable, so it never vouches for two.
    /// </summary>
    [Fact]
    public void A_replica_vouches_for_only_one_incarnation_of_a_peer()
    {
        var original = Recovering();
        Vouched(original, 0, 2);

        original.Step(Asking(3, 500));
        var answer = Assert.Single(original.Sent<Status>(3));
        Assert.Equal((500, true, 0), (answer.Echo, answer.Vouches, answer.Incarnation));
        var kept = Array.FindIndex(original.Effects, static e =>
            e is { Kind: EffectKind.Persist, Record.Kind: JournalRecordKind.Incarnations }
        );
        Assert.True(kept >= 0 && kept < Array.FindIndex(original.Effects, static e => e.Kind == EffectKind.Send));

        Later(original);
        original.Step(Asking(3, 501));
        Assert.Equal((501, false), (original.Sent<Status>(3).Single().Echo, original.Sent<Status>(3).Single().Vouches));
        Later(original);
        original.Step(Asking(3, 500));
        Assert.True(original.Sent<Status>(3).Single().Vouches);
        Assert.DoesNotContain(original.Effects, static e => e.Kind == EffectKind.Persist);

        var again = new ReplicaUnderTest(journal: original.Journal);
        Assert.False(again.Replica.IsRecovering);
        again.Step(Asking(3, 501));
        Assert.False(again.Sent<Status>(3).Single().Vouches);
        again.Step(Asking(2, 102));
        Assert.True(again.Sent<Status>(2).Single().Vouches);
    }

    /// <summary>
    /// A replica that lost its journal, or keeps no record of incarnations, cannot say that there was no other
    /// incarnation.
    /// </summary>
    [Fact]
    public void A_replica_that_returned_or_keeps_no_record_vouches_for_nobody()
    {
        var unrecorded = new ReplicaUnderTest();
        unrecorded.Step(Asking(3, 500));
        var answer = Assert.Single(unrecorded.Sent<Status>(3));
        Assert.Equal((500, false), (answer.Echo, answer.Vouches));
        Assert.DoesNotContain(unrecorded.Effects, static e => e.Kind == EffectKind.Persist);

        var returned = Returned(out _);
        Later(returned);
        returned.Step(Asking(3, 500));
        Assert.Equal((500, false), (returned.Sent<Status>(3).Single().Echo, returned.Sent<Status>(3).Single().Vouches));
    }

    [Fact]
    public void Recovering_replicas_vouch_for_each_other()
    {
        var recovering = Recovering();

        recovering.Step(Asking(3, 500));

        var answer = Assert.Single(recovering.Sent<Status>(3));
        Assert.Equal((500, true, Incarnation), (answer.Echo, answer.Vouches, answer.Incarnation));
    }

    /// <summary>H = E + L, from the answers of q peers to this very incarnation.</summary>
    [Fact]
    public void A_recovering_replica_knows_where_to_take_part_again_after_answers_from_q_peers()
    {
        var recovering = Recovering();
        recovering.Step(Member(0, prepared: 20, view: 2));
        recovering.Step(Member(2, prepared: 21, view: 3));
        // For another incarnation, or for none.
        recovering.Step(Member(3, prepared: 30) with { Echo = Incarnation + 1 });
        recovering.Step(Member(3, prepared: 30) with { Echo = 0 });
        Assert.Null(recovering.Replica.Snapshot().SilentUpTo);

        recovering.Step(Member(3, prepared: 21, view: 3));

        Assert.Equal(new SequenceNumber(29), recovering.Replica.Snapshot().SilentUpTo);
        Assert.Equal(
            new SequenceNumber(29),
            Assert.Single(recovering.Events(ProtocolEventKind.RecoveryBounded)).Sequence
        );
        recovering.Step(Member(3, prepared: 90, view: 9));
        recovering.Step(Member(2, prepared: 90, view: 9));
        Assert.Empty(recovering.Events(ProtocolEventKind.RecoveryBounded)); // only once
        Assert.Equal(new SequenceNumber(29), recovering.Replica.Snapshot().SilentUpTo);
    }

    /// <summary>
    /// The replica is silent up to H. It votes for everything beyond, including what was proposed there earlier.
    /// </summary>
    [Fact]
    public void A_recovering_replica_takes_part_again_beyond_its_bound()
    {
        var recovering = Recovering();
        foreach (var i in new[] { 0, 2, 3 })
            recovering.Step(Member(i, prepared: 0));
        Assert.Equal(new SequenceNumber(8), recovering.Replica.Snapshot().SilentUpTo);
        var said = new List<Effect>();
        Stabilise(recovering, 4, said);
        Assert.Equal(new(4), recovering.Replica.StableCheckpoint);
        Follow(recovering, 8, from: 5, said: said);
        var early = Proposal(9);
        said.AddRange(recovering.Step(early));
        Assert.True(recovering.Replica.IsRecovering); // executed, but not stable yet
        Assert.DoesNotContain(said, static e =>
            e.IsVote || e.Kind is EffectKind.Reply || e is { Kind: EffectKind.Broadcast, Message: Checkpoint }
        );

        StabiliseAt(recovering, 8, said);

        var took = Assert.Single(recovering.Events(ProtocolEventKind.RecoveryCompleted));
        Assert.Equal((new SequenceNumber(8), (long)IncarnationStage.Returned), (took.Sequence, took.Amount));
        Assert.Null(recovering.Replica.Snapshot().SilentUpTo);
        Assert.Equal(
            (View.Initial, new SequenceNumber(9)),
            (recovering.Votes.Single().View, recovering.Votes.Single().Sequence)
        );
        Assert.True(recovering.HasGivenUp); // it may have done so before
    }

    /// <summary>If the others have gone to a later view meanwhile, the replica cannot have given that up.</summary>
    [Fact]
    public void A_recovering_replica_takes_part_at_once_in_a_view_that_it_cannot_have_left()
    {
        var recovering = Recovering(self: 2);
        foreach (var i in new[] { 0, 1, 3 })
            recovering.Step(Member(i));
        Follow(recovering, 4);
        StabiliseAt(recovering, 4, []);
        var at4 = new CheckpointId(new(4), recovering.State.ComputeDigest());
        recovering.Step(NewView(recovering, 3, [.. new[] { 0, 1, 3 }.Select(i => At(i, at4, view: 3))]));
        for (var n = 5; n <= 8; n++)
        {
            var proposal = InView3(n);
            recovering.Step(proposal);
            foreach (var i in new[] { 0, 1, 3 })
                recovering.Step(Make.Commit(proposal, i));
        }

        Assert.True(recovering.Replica.IsRecovering);
        StabiliseAt(recovering, 8, []);

        Assert.False(recovering.Replica.IsRecovering);
        Assert.Equal(
            (new View(3), true, false),
            (recovering.Replica.View, recovering.Replica.IsActive, recovering.HasGivenUp)
        );
        recovering.Step(InView3(9));
        Assert.Single(recovering.Votes);
    }

    /// <summary>
    /// Otherwise it would send a second VIEW-CHANGE for that view, and as its primary perhaps a second NEW-VIEW.
    /// </summary>
    [Fact]
    public void A_recovering_replica_does_not_return_in_a_view_that_has_not_begun()
    {
        var recovering = Recovering();
        foreach (var i in new[] { 0, 2, 3 })
            recovering.Step(Member(i, view: 1));
        Stabilise(recovering, 4, []);
        Follow(recovering, 8, from: 5);
        recovering.StepAll(Claims.Of(2, view: 1), Claims.Of(3, view: 1));

        StabiliseAt(recovering, 8, []);

        Assert.Equal((true, new View(1)), (recovering.Replica.IsRecovering, recovering.Replica.View));
    }

    /// <summary>
    /// After a crash, a recovering replica is still a recovering replica, with the incarnation that others know.
    /// </summary>
    [Fact]
    public void A_replica_is_still_recovering_after_a_crash()
    {
        var recovering = Recovering();
        foreach (var i in new[] { 0, 2, 3 })
            recovering.Step(Member(i, prepared: 3));
        Follow(recovering, 6);

        var again = new ReplicaUnderTest(journal: recovering.Journal);

        Assert.True(again.Replica.IsRecovering);
        Assert.Equal(Incarnation, again.Broadcast<Status>().Single().Incarnation);
        Assert.Null(again.Replica.Snapshot().SilentUpTo); // it asks again, and later answers are as good
        again.Step(Proposal(7));
        Assert.Empty(again.Votes);
        Vouched(again, 0, 2);
        Assert.Contains(again.Votes, static vote => vote.Sequence.Value == 7);
    }

    /// <summary>
    /// A replica that returned is still a full member after a crash. It reports what it may have prepared, even before
    /// it has fetched its state.
    /// </summary>
    [Fact]
    public void A_returned_replica_is_still_a_full_member_after_a_crash()
    {
        var returned = Returned(out var digest);

        var again = new ReplicaUnderTest(
            journal: returned
                .Journal.Where(static r => r.Kind is JournalRecordKind.Incarnations)
                .Append(RecoveryTests.CertificateRecord(new(new(8), digest)))
        );

        Assert.False(again.Replica.IsRecovering);
        Assert.Equal(
            (SequenceNumber.Zero, new SequenceNumber(8)),
            (again.Replica.LastExecuted, again.Replica.HighestPrepared)
        );
    }

    [Fact]
    public void The_incarnations_of_another_cluster_are_refused()
    {
        var refused = Assert.Throws<ArgumentException>(() =>
            new ReplicaUnderTest(replicas: 5, journal: Recovering().Journal)
        );

        Assert.Contains("of 4 replicas, not of 5", refused.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// A peer tells a recovering replica at once how far it is, but not more often than it answers any other peer.
    /// </summary>
    [Fact]
    public void A_recovering_replica_is_answered_though_it_lacks_nothing()
    {
        var peer = new ReplicaUnderTest().WithFirstBatch();
        var ahead = Make.PrePrepare(3, Make.Request(2));
        peer.Step(ahead);
        // Prepared, but not executed: number 2 is missing.
        foreach (var i in new[] { 2, 3 })
            peer.Step(Make.Prepare(ahead, i));

        peer.Step(Asking(3, 500) with { LastExecuted = new(1) });

        Assert.Equal(new(3), Assert.Single(peer.Sent<Status>(3)).HighestPrepared);
        peer.Step(Asking(3, 500));
        Assert.Equal([IgnoreReason.TooSoon], peer.Ignored);
    }

    private static PrePrepare InView3(int n) =>
        Make.PrePrepare(
            n,
            Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(n)), Make.Request(n - 1)),
            sender: 3,
            view: 3
        );
}
