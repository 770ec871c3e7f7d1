namespace OrleansPbft.Core.Tests;

/// <summary>
/// Tests what a backup keeps if a primary proposes several batches for the same view and sequence number.
/// </summary>
public sealed class EquivocationTests
{
    /// <summary>
    /// Among the proposals that contradict the accepted one, a backup keeps the one with the most COMMITs. If these are
    /// equal, it keeps the first.
    /// </summary>
    [Theory]
    [InlineData(1, 3)]
    [InlineData(0, 2)]
    public void A_backup_keeps_the_contradicting_proposal_with_the_most_commits(int early, int expected)
    {
        var backup = new ReplicaUnderTest();
        var proposals = Enumerable.Range(1, 3).Select(static client => Make.PrePrepare(1, Make.Ping(client))).ToArray();
        backup.Step(proposals[0]);
        backup.Step(proposals[1]);
        for (var i = 0; i < early; i++)
            backup.Step(Make.Commit(proposals[2], sender: 2));
        backup.Step(proposals[2]);
        Assert.Equal(SequenceNumber.Zero, backup.Replica.LastExecuted);

        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(proposals[expected - 1], sender));

        Assert.Equal(new(1), backup.Replica.LastExecuted);
        Assert.Equal(Make.Client(expected), Assert.Single(backup.Replies).Request.Client);
    }

    /// <summary>
    /// The primary sent different proposals to two backups. Each can fetch the one that the other voted for, and so
    /// gets the evidence.
    /// </summary>
    [Fact]
    public void A_replica_fetches_the_other_proposal_that_a_peer_voted_for()
    {
        var (backup, peer) = (new ReplicaUnderTest(1), new ReplicaUnderTest(2));
        var (told, other) = (Make.PrePrepare(1, Make.Ping()), Make.PrePrepare(1, Make.Ping(client: 2)));
        backup.Step(told);
        peer.Step(other);
        backup.Step(Make.Prepare(other, 2));
        backup.Step(Make.Prepare(told, 3));

        backup.Tick(backup.Options.StatusInterval);
        peer.Step(Assert.Single(backup.Sent<FetchBatch>(2)));
        backup.Step(Assert.Single(peer.Effects, static e => e is { Kind: EffectKind.Relay, To.Index: 1 }).AsInput());

        var evidence = Assert.Single(backup.Accusations);
        Assert.Equal(
            (EvidenceKind.EquivocatingProposal, told.Digest, other.Digest),
            (evidence.Kind, evidence.First, evidence.Second)
        );
    }

    /// <summary>The peers that prepared the other proposal then have evidence against the primary too.</summary>
    [Fact]
    public void A_stalled_backup_relays_its_proposal_to_the_peers_that_committed_another()
    {
        var (backup, peer) = (new ReplicaUnderTest(1), new ReplicaUnderTest(2));
        var (told, other) = (Make.PrePrepare(1, Make.Ping()), Make.PrePrepare(1, Make.Ping(client: 2)));
        backup.Step(told);
        peer.Step(other);
        backup.Step(Make.Commit(other, 0));
        backup.Step(Make.Commit(other, 2));

        backup.Tick(backup.Options.StatusInterval);

        var relayed = Assert.Single(backup.Effects, static e => e.Kind == EffectKind.Relay);
        Assert.Equal(2, relayed.To.Index);
        peer.Step(relayed.AsInput());
        Assert.Equal(EvidenceKind.EquivocatingProposal, Assert.Single(peer.Accusations).Kind);
    }

    /// <summary>
    /// A Byzantine primary can make two valid NEW-VIEWs from different VIEW-CHANGEs. This replica's NEW-VIEW
    /// re-proposed a batch, while the other replicas commit the null batch.
    /// </summary>
    [Fact]
    public void Q_commits_for_a_null_batch_execute_it_even_if_another_batch_was_chosen_here()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(NewViewTests.Known);
        ViewChangeTests.Leave(backup, 0, 2);
        backup.Step(NewViewTests.Choosing(backup, NewViewTests.Known.Digest));

        foreach (var sender in new[] { 0, 1, 2 })
            backup.Step(new Vote(VotePhase.Commit, new(1), new(1), BatchEncoding.Null.Digest, new(sender)));

        Assert.Equal(1, backup.Replica.LastExecuted.Value);
        Assert.Empty(backup.Service.Applied);
    }
}
