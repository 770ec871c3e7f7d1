namespace OrleansPbft.Core.Tests;

/// <summary>Tests which digests and batches a slot keeps for Q, the pre-prepared set of a VIEW-CHANGE.</summary>
public sealed class SlotTests
{
    private readonly Slot _slot = new(new(4));

    public SlotTests() => _slot.Reset(new(5));

    [Fact]
    public void Every_batch_that_is_kept_is_found_by_its_digest()
    {
        var batches = Enumerable.Range(1, 3).Select(static i => Make.Batch(Make.Noon, Make.Request(i))).ToArray();
        foreach (var batch in batches)
            _slot.AddBatch(batch);
        _slot.AddBatch(Make.Batch(Make.Noon, Make.Request(1)));

        Assert.All(batches, batch => Assert.Same(batch, _slot.FindBatch(batch.Digest)));
        Assert.Null(_slot.FindBatch(Make.Digest("another")));
    }

    [Fact]
    public void Q_lists_each_digest_once_with_its_latest_view_and_is_sorted_by_view()
    {
        foreach (var (client, view) in new[] { (1, 0L), (2, 3L), (1, 2L), (1, 1L), (3, 2L) })
            _slot.AddToQ(Proposal(client, view), newView: null);

        Assert.Equal(
            [(1, 2L), (3, 2L), (2, 3L)],
            _slot.PrePrepared.Select(entry => (ClientOf(entry.Digest), entry.View.Number))
        );
    }

    /// <summary>Q has room for a limited number of digests. The oldest one is dropped, with its batch.</summary>
    [Fact]
    public void The_oldest_digest_is_dropped_with_its_batch()
    {
        for (var i = 0; i <= ViewChange.MaxPrePrepared; i++)
            _slot.AddToQ(Proposal(client: i + 1, view: i), newView: null);

        Assert.Equal(ViewChange.MaxPrePrepared, _slot.PrePrepared.Count);
        Assert.Null(_slot.FindBatch(Proposal(1, 0).Digest));
        for (var i = 1; i <= ViewChange.MaxPrePrepared; i++)
            Assert.NotNull(_slot.FindBatch(Proposal(i + 1, i).Digest));
    }

    /// <summary>
    /// A proposal of the replica's own leader may arrive after proposals of later views. The slot must keep the latest
    /// NEW-VIEW, because only that one proves that none of the entries dropped from Q has committed.
    /// </summary>
    [Fact]
    public void A_slot_keeps_the_latest_new_view_in_which_it_accepted_a_proposal()
    {
        NewView Began(long view) => Claims.NewView(new(4), [.. Claims.WithEmptyLogs(3, from: 0, view)]);

        _slot.AddToQ(Proposal(1, 3), Began(3));
        _slot.AddToQ(Proposal(2, 2), Began(2));
        _slot.AddToQ(Proposal(3, 1), newView: null);

        Assert.Equal(new View(3), _slot.AcceptedAfter?.View);
    }

    [Fact]
    public void A_reset_slot_is_empty()
    {
        var proposal = Proposal(1, 0);
        _slot.Accept(proposal, newView: null);
        _slot.MarkPrepared();
        _slot.Committed = proposal.Batch;
        _slot.Repropose(proposal.Digest);
        _slot.Prepares.Count(new(1), proposal.Digest);
        _slot.Commits.Count(new(1), proposal.Digest);
        _slot.LeaveView();
        Assert.Equal(
            (null, false, null, default, default),
            (_slot.Proposal, _slot.IsPrepared, _slot.Reproposed, _slot.Prepares.Voters, _slot.Commits.Voters)
        );
        Assert.Equal((proposal.Batch, proposal.Digest), (_slot.Committed, _slot.LastPrepared!.Value.Digest));
        Assert.Same(proposal.Batch, _slot.FindBatch(proposal.Digest));

        _slot.Reset(new(21));

        Assert.Equal(
            (21L, null, null, 0, null),
            (
                _slot.Sequence.Value,
                _slot.Committed,
                _slot.LastPrepared,
                _slot.PrePrepared.Count,
                _slot.FindBatch(proposal.Digest)
            )
        );
    }

    private static PrePrepare Proposal(int client, long view) =>
        Make.PrePrepare(5, Make.Batch(Make.Noon, Make.Ping(client)), sender: (int)(view % 4), view: view);

    private static int ClientOf(Digest digest) =>
        Enumerable.Range(1, 9).Single(client => Proposal(client, 0).Digest == digest);
}
