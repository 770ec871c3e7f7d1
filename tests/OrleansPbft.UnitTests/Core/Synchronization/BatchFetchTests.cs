using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.NewViewTests;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replica pulls the batches that it lacks: re-proposed ones, lost proposals, and those that others voted for.
/// </summary>
public sealed class BatchFetchTests
{
    /// <summary>
    /// A replica fetches a batch that it lacks from the replicas that name it, one after the other, and from no others.
    /// It ignores wrong batches.
    /// </summary>
    [Fact]
    public void A_missing_batch_is_fetched_from_the_replicas_that_name_it()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        backup.Step(Choosing(backup, Known.Digest));
        Assert.Equal([(1, 1L, Known.Digest)], Asked(backup));
        Assert.Empty(backup.Votes);

        backup.Step(new FetchedBatch(new(1), Make.Batch(Make.Noon, Make.Ping(2)), new(1)));
        backup.Step(new FetchedBatch(new(2), Known.Batch, new(1)));
        backup.Step(new FetchedBatch(new(1000), Known.Batch, new(1)));
        Assert.Equal([IgnoreReason.NotWanted], backup.Ignored);
        Assert.Empty(backup.Votes);

        backup.Tick(backup.Options.StatusInterval); // the first request was lost
        Assert.Equal([(2, 1L, Known.Digest)], Asked(backup));
        backup.Step(new FetchedBatch(new(1), Known.Batch, new(2)));

        Assert.Equal([Known.Digest], backup.Votes.Select(static v => v.Digest));
        backup.Step(new FetchedBatch(new(1), Known.Batch, new(1)));
        Assert.Equal([IgnoreReason.NotWanted], backup.Ignored);
        Assert.Empty(backup.Votes);
    }

    /// <summary>A primary that lacks a batch fetches it before it begins the view.</summary>
    [Fact]
    public void A_primary_fetches_missing_batches_before_it_begins_the_view()
    {
        var primary = new ReplicaUnderTest(self: 1);
        Leave(primary);
        primary.StepAll(Naming(2, Known, prepared: true), Naming(3, Known));
        Assert.False(primary.Replica.IsActive);
        Assert.Equal([(2, 1L, Known.Digest)], Asked(primary));

        primary.Step(new FetchedBatch(new(1), Known.Batch, new(3)));

        Assert.True(primary.Replica.IsActive);
        Assert.Equal([Known.Digest], Assert.Single(primary.Broadcast<NewView>()).Decision.Reproposals);
    }

    /// <summary>A checkpoint after the batch that the primary lacks becomes stable. Then nothing is missing.</summary>
    [Fact]
    public void A_primary_begins_the_view_when_its_window_moves_past_the_missing_batch()
    {
        var primary = new ReplicaUnderTest(self: 1);
        Leave(primary);
        primary.StepAll(Naming(2, Known, prepared: true), Naming(3, Known));
        Assert.False(primary.Replica.IsActive);

        TransferTests.Certify(primary, Held(4));
        primary.Tick(primary.Options.StatusInterval);

        Assert.Equal((4L, true), (primary.Replica.StableCheckpoint.Value, primary.Replica.IsActive));
    }

    /// <summary>
    /// A replica serves only the batches in its pre-prepared set, and only a limited number of times to each peer.
    /// </summary>
    [Fact]
    public void A_replica_serves_only_the_batches_that_it_has()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Known);
        Leave(backup, 0, 2);

        backup.Step(new FetchBatch(new(1), Known.Digest, new(1)));
        Assert.Same(Known.Batch, Assert.Single(backup.Sent<FetchedBatch>(1)).Batch);
        backup.Step(new FetchBatch(new(1), D("other"), new(1)));
        Assert.Equal([IgnoreReason.NotWanted], backup.Ignored);
        backup.Step(new FetchBatch(new(1000), Known.Digest, new(1)));
        Assert.Equal([IgnoreReason.NotWanted], backup.Ignored);
    }

    /// <summary>
    /// Links deliver in order, so a proposal must be lost if the primary's later STATUS arrives without it. A backup's
    /// STATUS proves no such loss.
    /// </summary>
    [Fact]
    public void Lost_proposals_are_fetched_from_the_primary_one_at_a_time()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Make.PrePrepare(2, Make.Request(1)));
        backup.Step(Proposed(upTo: 3, sender: 1));
        Assert.Empty(Asked(backup));

        backup.Step(Proposed(upTo: 3));
        Assert.Equal([(0, 1L, FetchBatch.AnyProposal)], Asked(backup));
        backup.Step(Proposed(upTo: 3));
        Assert.Empty(Asked(backup));
        backup.Step(Known);
        Assert.Equal([(0, 3L, FetchBatch.AnyProposal)], Asked(backup));
        backup.Step(Make.PrePrepare(3, Make.Request(2)));
        Assert.Empty(Asked(backup));
    }

    /// <summary>
    /// The primary leaves one backup out. A voter relays the signed proposal, so that backup can vote too.
    /// </summary>
    [Fact]
    public void A_batch_that_a_peer_voted_for_is_fetched_after_an_interval_without_progress()
    {
        var (voter, backup) = (new ReplicaUnderTest(self: 1), new ReplicaUnderTest(self: 3));
        voter.Step(Known);
        backup.Remember([.. backup.Step(Make.Prepare(Known, 1)), .. backup.Step(Make.Prepare(Known, 2))]);
        Assert.Empty(Asked(backup)); // the proposal may still be on its way

        backup.Tick(backup.Options.StatusInterval);
        Assert.Equal([(1, 1L, Known.Digest)], Asked(backup));
        voter.Step(backup.Sent<FetchBatch>(1).Single());
        backup.Step(Assert.Single(voter.Effects, static e => e.Kind == EffectKind.Relay).Message);

        Assert.Equal([Make.Prepare(Known, 3), Make.Commit(Known, 3)], backup.Votes);
    }

    /// <summary>A BATCH has no signature of the primary, so one Byzantine replica could have made it up.</summary>
    [Fact]
    public void A_fetched_batch_is_used_only_if_f_plus_1_commits_name_it()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Make.Commit(Known, 1));
        backup.Step(new FetchedBatch(new(1), Known.Batch, new(1)));
        Assert.Equal([IgnoreReason.NotWanted], backup.Ignored);
        backup.Step(Make.Commit(Known, 2));
        Assert.Empty(backup.Votes);

        backup.Step(new FetchedBatch(new(1), Known.Batch, new(1)));

        Assert.Equal([Make.Prepare(Known, 3)], backup.Votes);
    }

    /// <summary>
    /// The answer may be large and the link narrow, so each repetition waits twice as long, up to the request time-out.
    /// </summary>
    [Fact]
    public void Unanswered_requests_are_repeated_less_and_less_often()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Proposed(upTo: 1));
        List<int> intervals = [];
        for (var i = 1; i <= 24; i++)
        {
            backup.Tick(backup.Options.StatusInterval);
            if (Asked(backup).Any())
                intervals.Add(i);
        }

        Assert.Equal([1, 3, 7, 15, 23], intervals);
    }

    /// <summary>
    /// The primary never answers, and one voter never does. That must not keep the replica from asking the other voter.
    /// </summary>
    [Fact]
    public void Peers_that_do_not_answer_do_not_keep_a_batch_from_being_fetched()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Proposed(upTo: 1));
        foreach (var i in new[] { 1, 2 })
            backup.Step(Make.Prepare(Known, i));

        backup.Tick(backup.Options.StatusInterval * 2);

        Assert.Equal([1, 2], Asked(backup).Select(static fetch => fetch.To));
    }

    private static Status Proposed(long upTo, int sender = 0) =>
        new(View.Initial, true, new(0), new(0), new(sender)) { HighestOpen = new(upTo) };

    private static IEnumerable<(int To, long Sequence, Digest Digest)> Asked(ReplicaUnderTest replica) =>
        Enumerable
            .Range(0, 4)
            .SelectMany(to => replica.Sent<FetchBatch>(to).Select(fetch => (to, fetch.Sequence.Value, fetch.Digest)));
}
