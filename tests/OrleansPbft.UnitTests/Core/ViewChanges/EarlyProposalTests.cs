namespace OrleansPbft.Core.Tests;

/// <summary>
/// A PRE-PREPARE can arrive before its NEW-VIEW. When the NEW-VIEW moves the window, a replica must accept the
/// re-proposals before it votes for any early proposal.
/// </summary>
/// <remarks>
/// Replica 1 of four is the Byzantine primary of view 1. Batch 5 committed in view 0, replica 0 has executed and
/// answered it, and the NEW-VIEW re-proposes it.
/// </remarks>
public sealed class EarlyProposalTests
{
    private readonly ReplicaUnderTest _a = new(0);
    private readonly ReplicaUnderTest _b = new(2);
    private readonly ReplicaUnderTest _c = new(3);
    private readonly NewView _view;
    private readonly PrePrepare _other = Make.PrePrepare(
        5,
        Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(500)), Make.Request(20)),
        sender: 1,
        view: 1
    );

    public EarlyProposalTests()
    {
        // In view 0, all replicas execute batches 1 to 4, but only _a learns that the checkpoint is stable. Batch 5
        // commits at _a, with the votes of _b and the Byzantine replica. _c never sees that batch.
        PrePrepare[] p =
        [
            null!,
            Make.PrePrepare(1, Make.Ping()),
            .. Enumerable.Range(2, 4).Select(static n => Make.PrePrepare(n, Make.Request(n - 1))),
        ];
        for (var n = 1; n <= 4; n++)
        {
            foreach (var replica in new[] { _a, _b, _c })
                replica.Execute(p[n]);
        }

        var four = _a.State.ComputeDigest();
        foreach (var i in new[] { 1, 2 })
            _a.Step(new Checkpoint(new(4), four, new(i)));
        _a.Step(p[5]);
        _b.Step(p[5]);
        foreach (var i in new[] { 1, 2 })
            _a.Step(Make.Prepare(p[5], i));
        _b.Step(Make.Prepare(p[5], 1));
        Assert.Contains(_b.Votes, static v => v.Phase == VotePhase.Commit);
        foreach (var i in new[] { 1, 2 })
            _a.Step(Make.Commit(p[5], i));
        Assert.Single(_a.Replies); // the Byzantine replica's reply is equal, so the client accepts it
        Assert.Equal((5, 4), (_a.Replica.LastExecuted.Value, _a.Replica.StableCheckpoint.Value));
        Assert.Equal((4, 0), (_b.Replica.LastExecuted.Value, _b.Replica.StableCheckpoint.Value));
        Assert.Equal((4, 0), (_c.Replica.LastExecuted.Value, _c.Replica.StableCheckpoint.Value));

        ViewChangeTests.Leave(_a, 1, 2);
        ViewChangeTests.Leave(_b, 1, 3);
        ViewChangeTests.Leave(_c, 1, 2);
        _view = Claims.NewView(
            _a.Options.Cluster,
            [.. new[] { _a, _b, _c }.Select(static replica => replica.Broadcast<ViewChange>().Last())]
        );
        Assert.Equal((4, p[5].Digest), (_view.Decision.Start.Sequence.Value, _view.Decision.ReproposalAt(new(5))));
    }

    [Fact]
    public void No_replica_votes_for_an_early_proposal_that_the_new_view_did_not_choose()
    {
        _b.Step(_other);
        _b.Step(_view);
        Assert.All(_b.Votes, vote => Assert.NotEqual(_other.Digest, vote.Digest));
    }

    [Fact]
    public void A_Byzantine_primary_cannot_fork_the_replicas_by_proposing_early()
    {
        var late = new Queue<(ReplicaUnderTest To, Vote Vote)>();
        Step(_c, _b, () => _c.Step(_other));
        Step(_c, _b, () => _c.Step(_view));
        Step(_b, _c, () => _b.Step(_other));
        Deliver(); // the messages of _c reach _b before the NEW-VIEW does
        Step(_b, _c, () => _b.Step(_view));
        Deliver();
        foreach (var replica in new[] { _b, _c })
            replica.Step(Make.Commit(_other, 1));

        Assert.True(
            _b.Replica.LastExecuted.Value < 5 && _c.Replica.LastExecuted.Value < 5,
            $"At n = 5 replica 0 executed '{_a.Service.Applied[^1]}' and answered; replica 2 executed '{_b.Service.Applied[^1]}', replica 3 '{_c.Service.Applied[^1]}' "
                + $"(up to {_b.Replica.LastExecuted} and {_c.Replica.LastExecuted})."
        );

        void Step(ReplicaUnderTest replica, ReplicaUnderTest peer, Action step)
        {
            step();
            foreach (var vote in replica.Votes)
                late.Enqueue((peer, vote));
        }

        void Deliver()
        {
            while (late.TryDequeue(out var next))
                Step(next.To, next.To == _b ? _c : _b, () => next.To.Step(next.Vote));
        }
    }

    /// <summary>
    /// A replica crashes while it flushes a NEW-VIEW whose starting checkpoint is more than two windows ahead. It must
    /// still know the re-proposals afterwards.
    /// </summary>
    [Fact]
    public void Reproposals_beyond_the_old_window_survive_a_crash()
    {
        CheckpointId held = new(new(20), Claims.D("x"));
        var behind = new ReplicaUnderTest(self: 3);
        behind.Step(
            ViewChangeTests.NewView(
                behind,
                1,
                [.. Enumerable.Range(0, 3).Select(i => Claims.Of(i, "21:null@0", "21:null@0", 20, view: 1, held: held))]
            )
        );
        Assert.Equal([(21L, BatchEncoding.Null.Digest)], behind.Votes.Select(static v => (v.Sequence.Value, v.Digest)));
        var entered = behind.Journal.FindIndex(static r => r.Kind == JournalRecordKind.ViewEntered);

        var again = new ReplicaUnderTest(self: 3, journal: behind.Journal.Take(entered + 1));
        Assert.Equal((1L, true), (again.Replica.View.Number, again.Replica.IsActive));
        again.Step(
            Make.PrePrepare(
                21,
                Make.Batch(Make.Noon.Plus(TimeSpan.FromMilliseconds(500)), Make.Request(20)),
                sender: 1,
                view: 1
            )
        );

        Assert.DoesNotContain(again.Votes, static vote =>
            vote.Sequence.Value == 21 && vote.Digest != BatchEncoding.Null.Digest
        );
    }
}
