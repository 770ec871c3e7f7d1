using System.Text;

namespace OrleansPbft.Core.Tests;

/// <summary>What a replica answers to reads, and how it limits their effects.</summary>
public sealed class ReplicaReadsTests
{
    private static readonly Read Probe = new(Make.Client(), 1, [], Make.Bytes("probe"));

    [Fact]
    public void A_read_is_answered_at_once_from_the_current_state_without_ordering()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        replica.Execute(Make.PrePrepare(2, Make.Request(1, operations: ["put"])));

        replica.Step(Make.Read(5, client: 9));

        var reply = Assert.Single(replica.ReadReplies);
        Assert.Equal(
            (Make.Client(9), 5, new SequenceNumber(2), new SequenceNumber(2)),
            (reply.Client, reply.Number, reply.Executed, reply.Prepared)
        );
        Assert.Equal((ReadStatus.Answered, new ReplicaId(1)), (reply.Status, reply.Sender));
        Assert.Equal(["Done put"], Results(reply));
        Assert.DoesNotContain(replica.Effects, static effect =>
            effect.Kind is EffectKind.Order or EffectKind.Relay or EffectKind.Persist
        );
        Assert.Equal(0, replica.Replica.Pending);
    }

    [Fact]
    public void A_read_waits_only_for_batches_that_were_prepared_when_it_arrived()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        var second = Make.PrePrepare(2, Make.Request(1, operations: ["second"]));
        var third = Make.PrePrepare(3, Make.Request(2, operations: ["third"]));
        Prepare(replica, second);
        Assert.Equal(new SequenceNumber(2), replica.Replica.HighestPrepared);

        replica.Step(Make.Read(1));
        Assert.Empty(replica.ReadReplies);
        Prepare(replica, third);
        Assert.Empty(replica.ReadReplies);
        Commit(replica, second);

        var reply = Assert.Single(replica.ReadReplies);
        Assert.Equal((2, 2), (reply.Executed.Value, reply.Prepared.Value));
        Assert.Equal(["Done second"], Results(reply));
    }

    [Fact]
    public void A_delayed_answer_names_what_was_prepared_when_the_read_arrived()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        var second = Make.PrePrepare(2, Make.Request(1));
        var third = Make.PrePrepare(3, Make.Request(2));
        Prepare(replica, second);
        replica.Step(Make.Read(1));
        Commit(replica, third);
        Assert.Empty(replica.ReadReplies);

        Commit(replica, second); // this also executes the third batch, in the same step

        var reply = Assert.Single(replica.ReadReplies);
        Assert.Equal((3, 2), (reply.Executed.Value, reply.Prepared.Value));
    }

    [Fact]
    public void One_client_gets_half_of_the_capacity_for_waiting_reads_and_then_a_retry_hint()
    {
        var replica = new ReplicaUnderTest(configure: static options =>
            options with
            {
                MaxPendingRequests = 8,
            }
        ).WithFirstBatch();
        Prepare(replica, Make.PrePrepare(2, Make.Request(1)));
        for (var i = 1; i <= 4; i++)
        {
            replica.Step(Make.Read(i));
            Assert.Empty(replica.ReadReplies);
        }

        replica.Step(Make.Read(5));
        var refusal = Assert.Single(replica.ReadReplies);
        Assert.Equal(ReadStatus.Busy, refusal.Status);
        Assert.Equal(replica.Options.BusyRetryAfter, RetryHint.Decode(refusal.Results.Span, TimeSpan.Zero));

        replica.Step(Make.Read(1, client: 2));
        Assert.Empty(replica.ReadReplies);
    }

    [Fact]
    public void The_highest_prepared_number_survives_a_checkpoint()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        for (var n = 2; n <= 4; n++)
            replica.Execute(Make.PrePrepare(n, Make.Request(n)));
        var ahead = Make.PrePrepare(7, Make.Request(9));
        Prepare(replica, ahead);

        // A stable checkpoint drops the slots below it, and the last executed number stays below 7.
        var own = replica.State.ComputeDigest();
        foreach (var peer in new[] { 0, 2, 3 })
            replica.Step(Input.Of(new Checkpoint(new(4), own, new(peer))));

        Assert.Equal(new SequenceNumber(4), replica.Replica.StableCheckpoint);
        Assert.Equal(new SequenceNumber(7), replica.Replica.HighestPrepared);
    }

    [Fact]
    public void The_highest_prepared_number_survives_a_restart()
    {
        var before = new ReplicaUnderTest().WithFirstBatch();
        var second = Make.PrePrepare(2, Make.Request(1));
        var records = new List<JournalRecord>();
        records.AddRange(Records(before.Step(second)));
        foreach (var peer in new[] { 2, 3 })
            records.AddRange(Records(before.Step(Make.Prepare(second, peer))));
        Assert.Contains(records, static record => record.Kind == JournalRecordKind.Prepared);

        var after = new ReplicaUnderTest();
        after.Replica.Recover(records);

        Assert.Equal(new SequenceNumber(2), after.Replica.HighestPrepared);

        static IEnumerable<JournalRecord> Records(Effect[] effects) =>
            effects.Where(static effect => effect.Kind == EffectKind.Persist).Select(static effect => effect.Record);
    }

    [Fact]
    public void A_misbehaving_query_gets_a_definite_answer_and_changes_no_state()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        var before = replica.State.ComputeDigest();

        replica.Step(Make.Read(1, 1, "last", "throw", "put", "last", "huge"));

        Assert.Equal(
            ["Done nothing", "Failed ", "Rejected no such query", "Done nothing", "ResultTooLarge "],
            Results(Assert.Single(replica.ReadReplies))
        );
        Assert.Equal(before, replica.State.ComputeDigest());
    }

    [Fact]
    public void Reads_outside_the_limits_are_ignored()
    {
        var replica = new ReplicaUnderTest(configure: static options => options with { MaxOperationsPerRequest = 2 });

        replica.Step(Make.Read(0));
        Assert.Equal([IgnoreReason.OutOfLimits], replica.Ignored);
        replica.Step(Make.Read(1, 1, "last", "last", "last"));
        Assert.Equal([IgnoreReason.OutOfLimits], replica.Ignored);
        Assert.Empty(replica.ReadReplies);
    }

    /// <summary>
    /// The service creates each result before its size is checked, so a read with many too large results is stopped
    /// early.
    /// </summary>
    [Fact]
    public void A_read_with_too_many_large_results_is_stopped_early()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();

        replica.Step(Make.Read(1, 9, [.. Enumerable.Repeat("huge", 1000), "last"]));

        Assert.Equal(1, replica.Service.Queries);
        Assert.Equal(
            ["ResultTooLarge ", .. Enumerable.Repeat("NotExecuted ", 1000)],
            Results(Assert.Single(replica.ReadReplies))
        );
    }

    /// <summary>
    /// A faulty primary lets one batch far ahead be prepared, and orders everything else correctly. Reads must not wait
    /// for that batch.
    /// </summary>
    [Fact]
    public void A_read_does_not_wait_for_a_batch_prepared_beyond_a_gap()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        Prepare(replica, Make.PrePrepare(8, Make.Request(50)));

        for (var n = 2; n <= 4; n++)
        {
            replica.Execute(Make.PrePrepare(n, Make.Request(n - 1)));
            replica.Step(Make.Read(n));

            var reply = Assert.Single(replica.ReadReplies);
            Assert.Equal((n, 8), (reply.Executed.Value, reply.Prepared.Value));
        }
    }

    [Fact]
    public void A_diverged_replica_answers_no_reads()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        for (var n = 2; n <= 3; n++)
            replica.Execute(Make.PrePrepare(n, Make.Request(n)));
        var fourth = Make.PrePrepare(4, Make.Request(4));
        Prepare(replica, fourth);
        replica.Step(Make.Read(1)); // this read waits
        replica.Service.Corrupt();
        foreach (var peer in new[] { 0, 2, 3 })
            replica.Step(Input.Of(new Checkpoint(new(4), Make.Digest("right"), new(peer))));

        Commit(replica, fourth);
        Assert.Equal(ReplicaCondition.Diverged, replica.Replica.Snapshot().Condition);
        Assert.Empty(replica.ReadReplies);
        replica.Step(Make.Read(2));
        Assert.Empty(replica.ReadReplies);
        replica.Step(Probe);
        Assert.Empty(replica.ReadReplies);
    }

    [Fact]
    public void A_probe_is_answered_at_once_with_the_highest_prepared_batch()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        Prepare(replica, Make.PrePrepare(2, Make.Request(1)));

        replica.Step(Probe);

        var reply = Assert.Single(replica.ReadReplies);
        Assert.Equal((ReadStatus.Probed, 1, 2), (reply.Status, reply.Executed.Value, reply.Prepared.Value));
    }

    [Fact]
    public void A_replica_ignores_replies_to_reads()
    {
        var replica = new ReplicaUnderTest();

        replica.Step(
            Input.Of(new ReadReply(default, Make.Client(), 1, new(9), new(9), ReadStatus.Answered, default, new(0)))
        );

        Assert.Equal([IgnoreReason.WrongRole], replica.Ignored);
    }

    private static void Prepare(ReplicaUnderTest replica, PrePrepare proposal)
    {
        replica.Step(proposal);
        foreach (var peer in new[] { 2, 3 })
            replica.Step(Make.Prepare(proposal, peer));
    }

    private static void Commit(ReplicaUnderTest replica, PrePrepare proposal)
    {
        replica.Step(proposal);
        foreach (var peer in new[] { 0, 2, 3 })
        {
            replica.Step(Make.Commit(proposal, peer));
            if (replica.ReadReplies.Any())
                return;
        }
    }

    private static IEnumerable<string> Results(ReadReply reply)
    {
        Assert.True(OperationResults.TryRead(reply.Results, out var results));
        return results.Select(static result => $"{result.Status} {Encoding.UTF8.GetString(result.Data.Span)}");
    }
}
