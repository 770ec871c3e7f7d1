namespace OrleansPbft.Core.Tests;

/// <summary>
/// A faulty primary can propose a request that looks authentic to some replicas and not to others.
/// </summary>
public sealed class PartlyAuthenticRequestTests
{
    /// <summary>
    /// A backup does not vote for a request that it cannot authenticate. The proposal is evidence, because a primary
    /// verifies requests before it proposes them.
    /// </summary>
    [Fact]
    public void An_unauthenticated_proposal_gets_no_vote_and_is_evidence()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Unauthenticated(Make.PrePrepare(1, Make.Ping()));

        backup.Step(proposal);

        Assert.Empty(backup.Votes);
        Assert.Equal([IgnoreReason.UnauthenticatedRequest], backup.Ignored);
        var evidence = Assert.Single(backup.Accusations);
        Assert.Equal(
            (EvidenceKind.UnverifiedRequest, new ReplicaId(0), proposal.Digest),
            (evidence.Kind, evidence.Accused, evidence.First)
        );
        Assert.DoesNotContain(backup.Effects, static effect => effect.Kind == EffectKind.Persist);
    }

    /// <summary>
    /// A quorum has committed the proposal, so f + 1 correct replicas vouch for it. This replica executes the batch
    /// too, and does not fall behind.
    /// </summary>
    [Fact]
    public void Q_commits_execute_a_proposal_that_this_replica_could_not_authenticate()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Unauthenticated(Make.PrePrepare(1, Make.Ping()));
        backup.Step(proposal);

        backup.Step(Make.Commit(proposal, sender: 0));
        backup.Step(Make.Commit(proposal, sender: 2));
        Assert.Equal(SequenceNumber.Zero, backup.Replica.LastExecuted);
        backup.Step(Make.Commit(proposal, sender: 3));

        Assert.Equal(new(1), backup.Replica.LastExecuted);
        Assert.Single(backup.Replies);
    }

    /// <summary>The votes of f Byzantine replicas and the primary are not enough.</summary>
    [Fact]
    public void An_unauthenticated_proposal_is_not_prepared()
    {
        var backup = new ReplicaUnderTest();
        var proposal = Unauthenticated(Make.PrePrepare(1, Make.Ping()));
        backup.Step(proposal);

        foreach (var sender in new[] { 2, 3 })
            backup.Step(Make.Prepare(proposal, sender));

        Assert.Empty(backup.Votes);
        Assert.Empty(backup.Replica.Snapshot() is { InFlight: > 0 } ? [] : new[] { "it is open, and not executed" });
    }

    /// <summary>
    /// A Byzantine primary proposes a forged request ahead of the window. The votes that a replica sends when its
    /// window moves must not bypass authentication.
    /// </summary>
    [Fact]
    public void An_unauthenticated_proposal_gets_no_vote_when_the_window_moves()
    {
        var backup = new ReplicaUnderTest();
        var made = Unauthenticated(Make.PrePrepare(5, Make.Request(9)));
        backup.Step(made);

        var own = CheckpointTests.RunTo(backup, 4);
        foreach (var sender in new[] { 0, 3 })
            backup.Step(own with { Sender = new(sender) });

        Assert.Equal(new(4), backup.Replica.StableCheckpoint);
        Assert.DoesNotContain(backup.Votes, vote => vote.Digest == made.Digest);
    }

    /// <summary>
    /// The replica executed an unauthenticated batch beyond its window. The others may need its vote if f Byzantine
    /// replicas vote only to some, so it votes when its window moves.
    /// </summary>
    [Fact]
    public void An_unauthenticated_proposal_gets_a_vote_when_the_window_moves_if_q_replicas_committed_it()
    {
        var backup = new ReplicaUnderTest();
        var own = CheckpointTests.RunTo(backup, 8);
        var next = Unauthenticated(Make.PrePrepare(9, Make.Request(8)));
        backup.Step(next);
        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(next, sender));
        Assert.Equal((9L, 0L), (backup.Replica.LastExecuted.Value, backup.Replica.StableCheckpoint.Value));

        foreach (var sender in new[] { 0, 3 })
            backup.Step(own with { Sender = new(sender) });

        Assert.Equal(8, backup.Replica.StableCheckpoint.Value);
        Assert.Equal([Make.Prepare(next, 1), Make.Commit(next, 1)], backup.Votes);
    }

    /// <summary>
    /// Q is the pre-prepared set of a VIEW-CHANGE. If f + 1 other replicas name the batch and it is re-proposed, this
    /// replica fetches and accepts it like any other re-proposal.
    /// </summary>
    [Fact]
    public void An_unauthenticated_proposal_is_left_out_of_Q()
    {
        var backup = new ReplicaUnderTest();
        backup.Step(Unauthenticated(Make.PrePrepare(1, Make.Ping())));

        backup.StepAll(Claims.GivesUp(2), Claims.GivesUp(3));

        var own = Assert.Single(backup.Broadcast<ViewChange>());
        Assert.Empty(own.PrePrepared);
        Assert.Empty(own.Prepared);
    }

    /// <summary>
    /// A primary proposes a request that no client sent, ahead of a checkpoint. When that is stable, the backups vote
    /// only for the other waiting proposals.
    /// </summary>
    [Fact]
    public void A_forged_request_is_not_executed_when_the_window_moves()
    {
        ReplicaUnderTest[] backups = [new(1), new(2), new(3)];
        var said = new Queue<(ReplicaUnderTest By, Input Input)>();
        foreach (var backup in backups)
            Step(backup, Input.Of(Unauthenticated(Make.PrePrepare(5, Make.Request(4, operations: "forged")))));
        for (var n = 1; n <= 4; n++)
        {
            var proposal = Make.PrePrepare(n, n == 1 ? Make.Ping() : Make.Request(n - 1));
            foreach (var backup in backups)
                Step(backup, Input.Of(proposal));
        }

        while (said.TryDequeue(out var next))
        {
            foreach (var backup in backups.Where(replica => replica != next.By))
                Step(backup, next.Input);
        }

        Assert.All(backups, static replica =>
            Assert.Equal((4, 4), (replica.Replica.StableCheckpoint.Value, replica.Replica.LastExecuted.Value))
        );

        void Step(ReplicaUnderTest backup, in Input input)
        {
            foreach (var effect in backup.Step(input).Where(static e => e.Kind == EffectKind.Broadcast))
                said.Enqueue((backup, effect.AsInput()));
        }
    }

    private static PrePrepare Unauthenticated(PrePrepare proposal) =>
        new(proposal.View, proposal.Sequence, proposal.Batch, proposal.Sender, proposal.Envelope)
        {
            IsUnauthenticated = true,
        };
}
