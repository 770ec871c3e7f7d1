namespace OrleansPbft.Core.Tests;

/// <summary>A replica stops serving for good when no quorum can agree on a checkpoint, and only then.</summary>
public sealed class SplitTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_split_replica_neither_answers_nor_votes(bool restarts)
    {
        var (replica, _) = Split();
        replica = restarts ? new(journal: replica.Journal) : replica;

        replica.Step(Make.Request(1)); // it was executed, so its reply is cached
        Assert.Empty(replica.AllReplies);
        replica.Step(Make.Request(4));
        Assert.Equal(0, replica.Replica.Pending);
        var proposal = Make.PrePrepare(5, Make.Request(4));
        replica.Step(proposal);
        Assert.Empty(replica.Votes);
        foreach (var peer in new[] { 0, 2, 3 })
            replica.Step(new Vote(VotePhase.Commit, proposal.View, proposal.Sequence, proposal.Digest, new(peer)));

        Assert.Equal(new(5), replica.Replica.LastExecuted);
        Assert.Empty(replica.AllReplies);
    }

    [Fact]
    public void After_a_restart_a_split_replica_signs_no_checkpoint_and_no_certificate_ends_the_split()
    {
        var (before, own) = Split();

        var replica = new ReplicaUnderTest(journal: before.Journal);

        Assert.Empty(replica.Broadcast<Checkpoint>());
        foreach (var peer in new[] { 0, 2, 3 })
            replica.Step(own with { Sender = new(peer) });
        Assert.Equal((4, ReplicaCondition.Split), (replica.Replica.StableCheckpoint.Value, replica.Replica.Condition));
    }

    /// <summary>
    /// Each correct replica is silent or sends the digest 1. Each liar is silent, or sends any digest.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    public void F_replicas_cannot_fake_a_split(int replicas)
    {
        var options = new ProtocolOptions { Cluster = new(replicas) };
        var (sequence, liars) = (new SequenceNumber(options.CheckpointInterval), options.Cluster.MaxFaulty);
        IEnumerable<int[]> cases =
        [
            [],
        ];
        foreach (var sender in Enumerable.Range(0, replicas))
        {
            var choices = Enumerable.Range(0, sender < liars ? liars + 2 : 2);
            cases = cases.SelectMany(_ => choices, static int[] (digests, next) => [.. digests, next]);
        }

        Assert.All(cases, digests =>
        {
            var log = new CheckpointLog(options);
            foreach (var (sender, digest) in digests.Index().Where(static sent => sent.Item > 0))
                log.Add(new(sequence, Make.Digest($"{digest}"), new(sender)));
            Assert.False(log.IsSplit(sequence));
        });
    }

    private static (ReplicaUnderTest Replica, Checkpoint Own) Split()
    {
        var replica = new ReplicaUnderTest();
        var own = CheckpointTests.RunTo(replica, 4);
        replica.Step(own with { Sender = new(2), Digest = Make.Digest("x") });
        replica.Step(own with { Sender = new(3), Digest = Make.Digest("x") });
        Assert.Equal(ReplicaCondition.Normal, replica.Replica.Condition);
        replica.Step(own with { Sender = new(0) });
        return (replica, own);
    }
}
