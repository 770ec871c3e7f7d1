using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.NewViewTests;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>Batches that a view change chose and this replica lacks: rules VC-4 (A3), VC-6, N-8.</summary>
public sealed class BatchFetchTests
{
    /// <summary>VC-6: a replica fetches a batch that it lacks from all replicas that name it, and from no others. It ignores wrong batches.</summary>
    [Fact]
    public void A_missing_batch_is_fetched_from_the_replicas_that_name_it()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        backup.Step(Choosing(backup, Known.Digest));
        Assert.Equal([1, 2], backup.Effects.Where(static e => e is { Kind: EffectKind.Send, IsVote: false, Message: FetchBatch }).Select(static e => e.To.Index));
        Assert.Equal(new FetchBatch(new(1), Known.Digest, new(3)), Assert.Single(backup.Sent<FetchBatch>(2)));
        Assert.Empty(backup.Votes);

        backup.Step(new FetchedBatch(new(1), Make.Batch(Make.Noon, Make.Open(2)), new(1)));
        backup.Step(new FetchedBatch(new(2), Known.Batch, new(1)));
        backup.Step(new FetchedBatch(new(1000), Known.Batch, new(1)));
        Assert.Equal([IgnoreReason.NotWanted], backup.Ignored);
        Assert.Empty(backup.Votes);

        backup.Tick(backup.Options.StatusInterval); // the first request was lost
        Assert.Single(backup.Sent<FetchBatch>(1));
        backup.Step(new FetchedBatch(new(1), Known.Batch, new(2)));

        Assert.Equal([Known.Digest], backup.Votes.Select(static v => v.Digest));
        backup.Step(new FetchedBatch(new(1), Known.Batch, new(1)));
        Assert.Equal([IgnoreReason.NotWanted], backup.Ignored);
        Assert.Empty(backup.Votes);
    }

    /// <summary>VC-4 (A3): a primary that lacks a batch fetches it before it begins the view.</summary>
    [Fact]
    public void A_primary_fetches_missing_batches_before_it_begins_the_view()
    {
        var primary = new ReplicaUnderTest(self: 1);
        Leave(primary);
        primary.StepAll(Naming(2, Known, prepared: true), Naming(3, Known));
        Assert.False(primary.Replica.IsActive);
        Assert.Equal([Known.Digest], primary.Sent<FetchBatch>(2).Select(static f => f.Digest));
        Assert.Single(primary.Sent<FetchBatch>(3));
        Assert.Empty(primary.Sent<FetchBatch>(0));

        primary.Step(new FetchedBatch(new(1), Known.Batch, new(3)));

        Assert.True(primary.Replica.IsActive);
        Assert.Equal([Known.Digest], Assert.Single(primary.Broadcast<NewView>()).Decision.Choices);
    }

    /// <summary>VC-4, K-1: the primary fetched a state that is later than the batch it lacks. When that state's checkpoint becomes stable, nothing is missing.</summary>
    [Fact]
    public void A_primary_begins_the_view_when_its_window_moves_past_the_missing_batch()
    {
        ReplicaUnderTest[] donors = [.. new[] { 0, 1, 2 }.Select(static i => VotesTests.Donor(i, replicas: 4, last: 4))];
        var primary = new ReplicaUnderTest(self: 3);
        var digest = donors[0].State.ComputeDigest();
        primary.StepAll(new Checkpoint(new(4), digest, new(0)), new Checkpoint(new(4), digest, new(1)));
        primary.KeepsStates = false;
        primary.Tick(TimeSpan.FromMilliseconds(300));
        VotesTests.ServeTo(primary, donors, TransferTests.Fetches(primary).ToArray(), self: 3);
        Assert.Equal((4L, 0L), (primary.Replica.LastExecuted.Value, primary.Replica.StableCheckpoint.Value));
        for (var view = 0; view < 3; view++) Leave(primary, 0, 1);
        LogEntry entry = new(new(1), Known.Digest, View.Initial);
        primary.StepAll(new[] { 1, 2 }.Select(i => new ViewChange(new(3), new(0), [Held(0)], [entry], [entry], new(i), Make.Bytes($"naming {i}"))));
        Assert.Single(primary.Sent<FetchBatch>(1));

        primary.Step(new Checkpoint(new(4), digest, new(2)));
        Assert.Equal(4, primary.Replica.StableCheckpoint.Value);
        primary.Tick(primary.Options.StatusInterval);

        Assert.True(primary.Replica.IsActive);
    }

    /// <summary>VC-6, N-8: a replica serves the batches that its Q names, a limited number of times to each peer. It does not serve others.</summary>
    [Fact]
    public void A_replica_serves_its_batches_a_limited_number_of_times_to_each_peer()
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

        var served = 1;
        while (backup.Step(new FetchBatch(new(1), Known.Digest, new(1))).Any(static e => e.Kind == EffectKind.Send)) served++;
        Assert.Equal([IgnoreReason.TooSoon], backup.Ignored);
        Assert.InRange(served, 8, 64);
        backup.Step(new FetchBatch(new(1), Known.Digest, new(2)));
        Assert.Single(backup.Sent<FetchedBatch>(2));
        backup.Now = backup.Now.Plus(backup.Options.StatusInterval);
        backup.Step(new FetchBatch(new(1), Known.Digest, new(1)));
        Assert.Single(backup.Sent<FetchedBatch>(1));
    }
}
