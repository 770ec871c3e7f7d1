namespace OrleansPbft.Core.Tests;

/// <summary>N-4, VC-8: what a backup keeps if a primary proposes several batches at one (v, n).</summary>
public sealed class ContradictionTests
{
    /// <summary>N-4: among the proposals that contradict the accepted one, a backup keeps the one with the most COMMITs. If these are equal, it keeps the first.</summary>
    [Theory]
    [InlineData(1, 3)]
    [InlineData(0, 2)]
    public void A_backup_keeps_the_contradicting_proposal_with_the_most_commits(int early, int expected)
    {
        var backup = new ReplicaUnderTest();
        var proposals = Enumerable.Range(1, 3).Select(static client => Make.PrePrepare(1, Make.Open(client))).ToArray();
        backup.Step(proposals[0]);
        backup.Step(proposals[1]);
        for (var i = 0; i < early; i++) backup.Step(Make.Commit(proposals[2], sender: 2));
        backup.Step(proposals[2]);
        Assert.Equal(SequenceNumber.Zero, backup.Replica.LastExecuted);

        foreach (var sender in new[] { 0, 2, 3 }) backup.Step(Make.Commit(proposals[expected - 1], sender));

        Assert.Equal(new(1), backup.Replica.LastExecuted);
        Assert.Equal(Make.Client(expected), Assert.Single(backup.Replies).Request.Client);
    }

    /// <summary>N-6, VC-9: the primary sent different proposals to two backups. Each passes on the one it got, so that both have the evidence.</summary>
    [Fact]
    public void A_replica_that_voted_for_another_proposal_is_sent_this_one()
    {
        var backup = new ReplicaUnderTest();
        var told = Make.PrePrepare(1, Make.Open());
        backup.Step(told);
        backup.Step(Make.Prepare(Make.PrePrepare(1, Make.Open(client: 2)), 2));
        backup.Step(Make.Prepare(told, 3));

        backup.Tick(backup.Options.StatusInterval);

        var shown = Assert.Single(backup.Effects, static e => e is { Kind: EffectKind.Relay, Message: PrePrepare });
        Assert.Equal((told, new ReplicaId(2)), (shown.Message, shown.To));
    }

    /// <summary>N-4, VC-5: a lying primary can make two valid NEW-VIEWs from different VIEW-CHANGEs. Only the one that this replica got chose a batch.</summary>
    [Fact]
    public void Q_commits_for_a_null_batch_execute_it_even_if_another_batch_was_chosen_here()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(NewViewTests.Known);
        ViewChangeTests.Leave(backup, 0, 2);
        backup.Step(NewViewTests.Choosing(backup, NewViewTests.Known.Digest));

        foreach (var sender in new[] { 0, 1, 2 }) backup.Step(new Vote(VotePhase.Commit, new(1), new(1), BatchEncoding.Null.Digest, new(sender)));

        Assert.Equal(1, backup.Replica.LastExecuted.Value);
        Assert.Empty(backup.Service.Applied);
    }
}
