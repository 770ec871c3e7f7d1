namespace OrleansPbft.Core.Tests;

/// <summary>
/// A checkpoint's digest is computed in a background job, so later batches and certificates can arrive before the
/// digest is ready.
/// </summary>
public sealed class CheckpointJobTests
{
    private readonly HeldJobs _jobs = new();
    private readonly ReplicaUnderTest _replica;
    private readonly Digest _digest; // the expected digest of checkpoint 4, computed without a background job

    public CheckpointJobTests()
    {
        _replica = new(scheduler: _jobs);
        var inline = new ReplicaUnderTest();
        for (var sequence = 1; sequence <= 4; sequence++)
        {
            _replica.Execute(ProposalAt(sequence));
            inline.Execute(ProposalAt(sequence));
        }

        _digest = Assert.Single(inline.Broadcast<Checkpoint>()).Digest;
    }

    [Fact]
    public void Batches_executed_during_a_checkpoint_job_do_not_change_its_digest()
    {
        Assert.Empty(_replica.Broadcast<Checkpoint>());
        for (var sequence = 5; sequence <= 8; sequence++)
            _replica.Execute(ProposalAt(sequence));

        FinishJob();
        Assert.Equal(_digest, Assert.Single(_replica.Broadcast<Checkpoint>()).Digest);
        FinishJob();
        Assert.Equal(new(8), Assert.Single(_replica.Broadcast<Checkpoint>()).Sequence);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_early_certificate_is_compared_with_our_digest_before_the_window_moves(bool isEqual)
    {
        foreach (var peer in (int[])[0, 2, 3])
            _replica.Step(new Checkpoint(new(4), isEqual ? _digest : Make.Digest("other"), new(peer)));
        _replica.Tick(TimeSpan.FromSeconds(1));
        Assert.Equal(SequenceNumber.Zero, _replica.Replica.StableCheckpoint);

        FinishJob();

        Assert.Equal(new(4), _replica.Replica.StableCheckpoint);
        Assert.Equal(isEqual ? ReplicaCondition.Normal : ReplicaCondition.Diverged, _replica.Replica.Condition);
    }

    private static PrePrepare ProposalAt(int sequence) => Make.PrePrepare(sequence, Make.Request(sequence));

    private void FinishJob()
    {
        InlineScheduler.Instance.Start(_jobs.Waiting.Dequeue());
        _replica.Step(Input.Tick);
    }
}
