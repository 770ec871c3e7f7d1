namespace OrleansPbft.Core.Tests;

/// <summary>A faulty primary cannot fill a backup's memory with batches that never commit.</summary>
public sealed class LogMemoryTests
{
    private const int BatchBytes = 4096;
    private const int Window = 64;

    private readonly ReplicaUnderTest _backup = new(configure: static options =>
        options with
        {
            LogWindow = Window,
            MaxBatchBytes = BatchBytes,
            MaxRequestBytes = BatchBytes,
        }
    );

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Proposals_behind_a_gap_are_kept_only_up_to_the_limit(int proposalsPerSlot)
    {
        var proposals = Flood(proposalsPerSlot);

        Assert.InRange(proposals.Count(IsKept), Agreement.MaxUncommittedBatches, Agreement.MaxUncommittedBatches + 1);
    }

    [Fact]
    public void A_full_log_refuses_a_second_proposal_for_a_slot()
    {
        Flood();

        _backup.Step(Full(10, client: 2));

        Assert.Single(_backup.Accusations);
        Assert.False(IsKept(Full(10, client: 2)));
    }

    [Fact]
    public void A_full_log_still_accepts_the_next_proposal_and_proposals_that_others_commit()
    {
        Flood();
        var far = Full(Window);
        Assert.False(IsKept(far));

        _backup.Step(Full(1));
        _backup.Step(Make.Commit(far, 2));
        _backup.Step(Make.Commit(far, 3));
        _backup.Step(far);

        Assert.True(IsKept(Full(1)));
        Assert.True(IsKept(far));
    }

    [Fact]
    public void The_next_primary_makes_progress_although_every_log_is_full()
    {
        var cluster = new ClusterUnderTest(configure: _ => _backup.Options, down: 0);
        for (var backup = 1; backup <= 3; backup++)
        {
            for (var sequence = Window; sequence > 1; sequence--)
                cluster.Give(backup, Input.Of(Full(sequence, client: 10 + backup)));
        }

        for (var number = 1; number <= 20; number++)
            cluster.SubmitToBackups(Full(number).Batch.Requests[0]);

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[3].Service.Applied.Count == 20));
        Assert.Equal(1, cluster[3].Replica.View.Number);
    }

    /// <summary>A replica that fetches a state goes on voting, although it executes nothing.</summary>
    [Fact]
    public void Committed_batches_do_not_count_against_the_log_limit()
    {
        for (var sequence = 2; sequence <= Window; sequence++)
        {
            _backup.Step(Full(sequence));
            Assert.NotEmpty(_backup.Votes);
            foreach (var peer in (int[])[0, 2, 3])
                _backup.Step(Make.Commit(Full(sequence), peer));
        }
    }

    [Fact]
    public void A_batch_with_too_many_operations_is_dropped()
    {
        string[] operations = [.. Enumerable.Repeat("", BatchBytes / RequestQueue.OperationBytes)];

        _backup.Step(Make.PrePrepare(1, Make.Request(1, 1, 1, operations), Make.Request(2, 1, 1, operations)));

        Assert.Equal([IgnoreReason.OutOfLimits], _backup.Ignored);
    }

    [Fact]
    public void A_batch_is_dropped_with_its_view_if_another_batch_committed_in_its_slot()
    {
        var (lost, slot) = (Full(1), new Slot(new(4)));
        slot.Reset(lost.Sequence);
        slot.Accept(lost, newView: null);
        slot.LeaveView();
        Assert.Equal((lost.Batch.Encoding.Length, 0), (slot.UncommittedBytes, slot.UncommittedBytesOfView));

        slot.Committed = Full(1, client: 2).Batch;
        slot.LeaveView();

        Assert.Null(slot.FindBatch(lost.Digest));
    }

    private static PrePrepare Full(int sequence, int client = 1) =>
        Make.PrePrepare(sequence, Make.Request(sequence, 1, client, new string('x', BatchBytes - 64)));

    private PrePrepare[] Flood(int proposalsPerSlot = 1)
    {
        PrePrepare[] proposals =
        [
            .. Enumerable
                .Range(2, (2 * Window) - 1)
                .SelectMany(sequence => Enumerable.Range(1, proposalsPerSlot).Select(client => Full(sequence, client))),
        ];
        _backup.StepAll(proposals);
        return proposals;
    }

    private bool IsKept(PrePrepare proposal) =>
        ((IReplicaState)_backup.Replica).FindSlot(proposal.Sequence)?.FindBatch(proposal.Digest) is not null;
}
