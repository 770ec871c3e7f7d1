using System.Text;

namespace OrleansPbft.Core.Tests;

/// <summary>When a client accepts the answers to a read, asks again, or has the read ordered.</summary>
public sealed class QuorumReadTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(640);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);

    private readonly QuorumRead _read = New();

    [Fact]
    public void A_read_needs_q_answers_of_which_f_plus_1_are_equal()
    {
        Assert.Equal(ReadAction.Wait, Answer(_read, 0, "a"));
        Assert.Equal(ReadAction.Wait, Answer(_read, 1, "a")); // f + 1 equal answers, but only two in total
        Assert.Null(_read.Accepted);

        Assert.Equal(ReadAction.Accept, Answer(_read, 2, "lie"));

        Assert.Equal("a", Text(_read));
        Assert.Equal([0, 1], _read.Accepted!.Agreed.ToIndexes());
    }

    [Fact]
    public void Repeated_answers_of_one_replica_count_once()
    {
        for (var i = 0; i < 5; i++)
            Assert.Equal(ReadAction.Wait, Answer(_read, 0, "a"));
        Assert.Equal(ReadAction.Wait, Answer(_read, 1, "a"));
    }

    [Fact]
    public void An_answer_older_than_what_another_replica_prepared_does_not_count()
    {
        Answer(_read, 0, "old", executed: 4);
        Answer(_read, 1, "old", executed: 4);

        Assert.Equal(ReadAction.Wait, Answer(_read, 2, "new", executed: 5));
        Assert.Equal(ReadAction.Accept, Answer(_read, 3, "new", executed: 5));

        Assert.Equal("new", Text(_read));
        Assert.Equal(new SequenceNumber(5), _read.Accepted!.Sequence);
    }

    [Fact]
    public void Equal_answers_at_different_sequence_numbers_agree_and_report_the_oldest()
    {
        Answer(_read, 0, "same", executed: 7, prepared: 5);
        Answer(_read, 1, "same", executed: 5);
        Assert.Equal(ReadAction.Accept, Answer(_read, 2, "same", executed: 6, prepared: 5));

        Assert.Equal(new SequenceNumber(5), _read.Accepted!.Sequence);
        Assert.Equal([0, 1, 2], _read.Accepted.Agreed.ToIndexes());
    }

    [Fact]
    public void A_Byzantine_replica_with_an_absurd_sequence_is_left_out_as_soon_as_q_others_answer()
    {
        Answer(_read, 3, "lie", executed: WireLimits.MaxNumber, prepared: WireLimits.MaxNumber);
        Answer(_read, 0, "a");
        Assert.Equal(ReadAction.Wait, Answer(_read, 1, "a"));

        Assert.Equal(ReadAction.Accept, Answer(_read, 2, "a"));

        Assert.Equal("a", Text(_read));
        Assert.Equal(new SequenceNumber(5), _read.Accepted!.Sequence);
    }

    [Fact]
    public void The_first_round_of_answers_sets_the_bound_for_the_second()
    {
        // Replica 2 is ahead of the others, and more is prepared all the time.
        Answer(_read, 0, "v5", executed: 5, prepared: 6);
        Answer(_read, 1, "v5", executed: 5, prepared: 6);
        Assert.Equal(ReadAction.Wait, Answer(_read, 2, "v6", executed: 6, prepared: 7));
        Assert.Equal(ReadAction.Resend, Answer(_read, 3, "v5", executed: 5, prepared: 6));

        Assert.Equal(ReadAction.Wait, Answer(_read, 0, "v7", executed: 7, prepared: 9));
        Assert.Equal(ReadAction.Accept, Answer(_read, 3, "v7", executed: 7, prepared: 9));

        Assert.Equal("v7", Text(_read));
    }

    [Fact]
    public void A_read_without_agreement_is_repeated_at_once_and_then_ordered()
    {
        Assert.Equal(ReadAction.Wait, Answer(_read, 0, "a"));
        Assert.Equal(ReadAction.Wait, Answer(_read, 1, "b"));
        Assert.Equal(ReadAction.Wait, Answer(_read, 2, "c"));
        Assert.Equal(ReadAction.Resend, Answer(_read, 3, "d"));

        Answer(_read, 0, "a");
        Answer(_read, 1, "b");
        Assert.Equal(ReadAction.Order, Answer(_read, 2, "c"));
        Assert.Equal(ReadAction.Wait, Answer(_read, 3, "a")); // the read is already over
        Assert.Null(_read.Accepted);
    }

    [Fact]
    public void A_read_is_repeated_after_a_pause_if_one_replica_is_silent()
    {
        Answer(_read, 0, "a");
        Answer(_read, 1, "b");
        Assert.Equal(ReadAction.Wait, Answer(_read, 2, "c"));
        Assert.Equal(Make.Noon.Plus(Pause), _read.Due);

        Assert.Equal(ReadAction.Wait, _read.Tick(Make.Noon.Plus(Pause / 2)));
        Assert.Equal(ReadAction.Resend, _read.Tick(Make.Noon.Plus(Pause)));
        Assert.Equal(Make.Noon.Plus(Patience), _read.Due);
    }

    [Fact]
    public void A_read_without_q_answers_is_ordered_after_its_time_out()
    {
        Answer(_read, 0, "a");
        Answer(_read, 1, "a");
        Assert.Equal(Make.Noon.Plus(Patience), _read.Due);
        Assert.Equal(ReadAction.Wait, _read.Tick(Make.Noon.Plus(Patience / 2)));

        Assert.Equal(ReadAction.Order, _read.Tick(Make.Noon.Plus(Patience)));
        Assert.Equal(ReadAction.Wait, Answer(_read, 2, "a"));
        Assert.Equal(ReadAction.Wait, _read.Tick(Make.Noon.Plus(Patience * 2)));
    }

    [Fact]
    public void Busy_replicas_are_asked_again_after_the_shortest_retry_hint()
    {
        Assert.Equal(ReadAction.Wait, Busy(_read, 0, TimeSpan.FromMilliseconds(70)));
        Assert.Equal(ReadAction.Wait, Busy(_read, 1, TimeSpan.FromMilliseconds(50)));
        Assert.Equal(Make.Noon.Plus(TimeSpan.FromMilliseconds(50)), _read.Due);

        Assert.Equal(ReadAction.Resend, _read.Tick(_read.Due));
        Busy(_read, 0, TimeSpan.FromMilliseconds(70));
        Assert.Equal(ReadAction.Order, Busy(_read, 1, TimeSpan.FromMilliseconds(50)));
    }

    [Fact]
    public void A_busy_replica_does_not_spoil_the_answers_of_the_others()
    {
        Busy(_read, 0, TimeSpan.FromSeconds(1));
        Answer(_read, 1, "a");
        Answer(_read, 2, "a");
        Assert.Equal(ReadAction.Accept, Answer(_read, 3, "a"));
    }

    [Theory]
    [InlineData(ExecutionStatus.Rejected, true)]
    [InlineData(ExecutionStatus.Failed, false)]
    public void A_read_that_the_service_rejects_as_a_query_is_ordered_and_other_failures_are_not(
        ExecutionStatus status,
        bool isOrdered
    )
    {
        foreach (var replica in new[] { 0, 1 })
            Answer(_read, replica, "", status: status);

        Assert.Equal(ReadAction.Accept, Answer(_read, 2, "", status: status));
        Assert.True(OperationResults.TryRead(_read.Accepted!.Results, out var results));
        Assert.Equal(isOrdered, QuorumRead.NeedsOrdering(results));
    }

    [Fact]
    public void The_accepted_view_is_the_newest_that_f_plus_1_replicas_have_reached()
    {
        Answer(_read, 0, "a", view: 3);
        Answer(_read, 1, "a", view: 99);
        Answer(_read, 2, "a", view: 4);

        Assert.Equal(new View(4), _read.Accepted!.View);
    }

    [Fact]
    public void Answers_to_other_reads_or_from_unknown_replicas_are_ignored()
    {
        Answer(_read, 0, "a");
        Answer(_read, 1, "a");

        Assert.Equal(ReadAction.Wait, _read.OnReply(Make.Noon, Reply(2, "a", number: 8)));
        Assert.Equal(ReadAction.Wait, _read.OnReply(Make.Noon, Reply(2, "a", client: 2)));
        Assert.Equal(ReadAction.Wait, _read.OnReply(Make.Noon, Reply(4, "a")));
        Assert.Equal(ReadAction.Accept, Answer(_read, 2, "a"));
    }

    [Fact]
    public void A_cluster_of_one_answers_by_itself()
    {
        var read = New(replicas: 1);

        Assert.Equal(ReadAction.Accept, Answer(read, 0, "a"));
    }

    [Fact]
    public void Two_executors_and_a_probe_are_enough()
    {
        var read = NewPartial();
        Answer(read, 0, "a");
        Assert.Equal(ReadAction.Wait, Answer(read, 1, "a"));

        Assert.Equal(ReadAction.Accept, read.OnReply(Make.Noon, Probed(2)));
        Assert.Equal(read.Executors, read.Accepted!.Agreed);
    }

    [Theory]
    [InlineData("lie", 5)]
    [InlineData("a", 6)] // the executors agree, but are behind
    public void All_replicas_are_asked_at_once_if_the_executors_are_not_enough(string second, long prepared)
    {
        var read = NewPartial();
        read.OnReply(Make.Noon, Probed(2, prepared));
        read.OnReply(Make.Noon, Probed(3, prepared));
        Assert.Equal(ReadAction.Wait, Answer(read, 0, "a"));

        Assert.Equal(ReadAction.Resend, Answer(read, 1, second));

        Answer(read, 2, "b", executed: 6);
        read.OnReply(Make.Noon, Probed(2, prepared: 7)); // a repeated probe must not displace the results
        Assert.Equal(ReadAction.Accept, Answer(read, 3, "b", executed: 6));
    }

    /// <summary>Correct replicas answer in 1 ms, and the client waits 20 ms more for a missing executor.</summary>
    [Theory]
    [InlineData("a", 1, 1.0)]
    [InlineData("lie", 1, 1.05)]
    [InlineData("a", 100_000, 1.05)]
    [InlineData("a", 20, 1.7)]
    public void A_faulty_executor_adds_little_to_the_mean_latency(string answer, int afterMs, double meanMs)
    {
        const int Reads = 2000;
        var cluster = new ClusterSize(4);
        var rotation = new ExecutorRotation(cluster.All, cluster.WeakQuorum);
        var now = Make.Noon;
        for (var i = 0; i < Reads; i++)
        {
            var read = new QuorumRead(cluster, Make.Client(), 7, now, Patience, rotation);
            var faultyAt = now.Plus(TimeSpan.FromMilliseconds(afterMs));
            AskCorrect(read, read.Executors);
            if (read.Accepted is not null)
                continue;
            now = Instant.Min(faultyAt, read.Due);
            if ((now == faultyAt ? read.OnReply(now, Reply(3, answer)) : read.Tick(now)) == ReadAction.Resend)
                AskCorrect(read, cluster.All);
            Assert.Equal("a", Text(read));
        }

        Assert.InRange(now.Since(Make.Noon).TotalMilliseconds / Reads, 1, meanMs);

        void AskCorrect(QuorumRead read, ReplicaSet executors)
        {
            now = now.Plus(TimeSpan.FromMilliseconds(1));
            for (var replica = 0; replica < 3; replica++)
                read.OnReply(now, executors.Contains(new(replica)) ? Reply(replica, "a") : Probed(replica));
        }
    }

    internal static ReadReply Probed(int replica, long prepared = 5) =>
        new(default, Make.Client(), 7, new(prepared), new(prepared), ReadStatus.Probed, default, new(replica));

    private static QuorumRead NewPartial() =>
        new(new(4), Make.Client(), 7, Make.Noon, Patience, new(new ClusterSize(4).All, count: 2));

    internal static QuorumRead New(int replicas = 4) => new(new(replicas), Make.Client(), 7, Make.Noon, Patience);

    internal static ReadReply Reply(
        int replica,
        string text,
        long executed = 5,
        long? prepared = null,
        ExecutionStatus status = ExecutionStatus.Done,
        long view = 0,
        long number = 7,
        int client = 1
    )
    {
        byte[] results = [1, 0, 0, 0, (byte)status, (byte)text.Length, 0, 0, 0, .. Encoding.ASCII.GetBytes(text)];
        return new(
            new(view),
            Make.Client(client),
            number,
            new(executed),
            new(prepared ?? executed),
            ReadStatus.Answered,
            results,
            new(replica)
        );
    }

    private static ReadAction Answer(
        QuorumRead read,
        int replica,
        string text,
        long executed = 5,
        long? prepared = null,
        ExecutionStatus status = ExecutionStatus.Done,
        long view = 0
    ) => read.OnReply(Make.Noon, Reply(replica, text, executed, prepared, status, view));

    private static ReadAction Busy(QuorumRead read, int replica, TimeSpan after) =>
        read.OnReply(
            Make.Noon,
            new(default, Make.Client(), 7, new(5), new(5), ReadStatus.Busy, RetryHint.Encode(after), new(replica))
        );

    internal static string Text(QuorumRead read)
    {
        Assert.True(OperationResults.TryRead(read.Accepted!.Results, out var results));
        return Encoding.ASCII.GetString(Assert.Single(results).Data.Span);
    }
}
