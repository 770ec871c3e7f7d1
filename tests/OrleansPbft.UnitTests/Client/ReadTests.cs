using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>
/// Tests unordered reads: which messages the client sends, which answers it accepts, and when it falls back to an
/// ordered request.
/// </summary>
public sealed class ReadTests : IAsyncDisposable
{
    private readonly ClientUnderTest _test = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_read_goes_to_all_replicas_without_a_session_and_needs_a_quorum()
    {
        var (task, sent) = await _test.QueryAsync();
        Assert.Equal(ReplicaSet.FirstN(4), sent.To);
        Assert.True(_test.Client.IsWaiting);

        _test.ReplyToRead(sent, [0, 1], executed: 12, view: 3);
        Assert.False(task.IsCompleted);
        _test.ReplyToRead(sent, [2], executed: 12, view: 3);

        var outcome = await task.InTime();
        Assert.Equal("r", ClientUnderTest.Text(outcome));
        Assert.Equal(
            (AnswerPath.Quorum, new SequenceNumber(12), new View(3)),
            (outcome.Path, outcome.Sequence, outcome.View)
        );
        Assert.Equal([0, 1, 2], outcome.Replicas.ToIndexes());
        Assert.False(_test.Client.IsWaiting);
        Assert.False(_test.Transport.TryNext(out _)); // a read opens no session
    }

    [Fact]
    public async Task Each_read_has_its_own_number_and_accepts_only_its_own_answers()
    {
        var (first, firstSent) = await _test.QueryAsync();
        var (second, secondSent) = await _test.QueryAsync();
        Assert.NotEqual(firstSent.Request.Number, secondSent.Request.Number);

        _test.ReplyToRead(firstSent, [0, 1, 2]);

        Assert.Equal("r", ClientUnderTest.Text(await first.InTime()));
        Assert.False(second.IsCompleted);
    }

    [Fact]
    public async Task Read_replies_with_a_forged_tag_do_not_count()
    {
        var (task, sent) = await _test.QueryAsync();
        for (var i = 0; i < 4; i++)
        {
            var reply = _test.Replicas.SignRead(
                i,
                sent.Request.Client,
                sent.Request.Number,
                SignedReplicas.Results("forged")
            );
            reply[^1] ^= 1;
            _test.Transport.Deliver(reply);
        }

        Assert.False(task.IsCompleted);
        _test.ReplyToRead(sent, [1, 2, 3]);
        Assert.Equal("r", ClientUnderTest.Text(await task.InTime()));
    }

    [Fact]
    public async Task A_read_on_which_replicas_disagree_is_repeated_once_and_then_ordered()
    {
        var (task, sent) = await _test.QueryAsync();
        for (var i = 0; i < 4; i++)
            _test.ReplyToRead(sent, [i], $"r{i}");
        var again = await _test.Transport.NextAsync();
        Assert.True(again.IsRead);
        Assert.Equal(sent.Envelope.ToArray(), again.Envelope.ToArray());

        for (var i = 0; i < 4; i++)
            _test.ReplyToRead(sent, [i], $"r{i}");

        var request = await _test.Transport.NextAsync();
        Assert.False(request.IsRead);
        _test.Reply(request, ReplyStatus.Executed, [0, 1], SignedReplicas.Results("ordered"));
        var outcome = await task.InTime();
        Assert.Equal(("ordered", AnswerPath.Ordered), (ClientUnderTest.Text(outcome), outcome.Path));
    }

    [Fact]
    public async Task A_read_without_a_quorum_is_ordered_after_the_retransmission_time()
    {
        var (task, sent) = await _test.QueryAsync();
        _test.ReplyToRead(sent, [0, 1]);

        _test.Time.Advance(TimeSpan.FromMilliseconds(499)); // RetransmitAfter is 500 ms
        Assert.False(_test.Transport.TryNext(out _));
        _test.Time.Advance(TimeSpan.FromMilliseconds(1));

        _test.Reply(await _test.Transport.NextAsync(), ReplyStatus.Executed, [0, 1]);
        Assert.Equal(AnswerPath.Ordered, (await task.InTime()).Path);
    }

    [Fact]
    public async Task The_time_limit_of_a_read_includes_its_ordering()
    {
        var (task, _) = await _test.QueryAsync();
        _test.Time.Advance(TimeSpan.FromSeconds(1));
        await _test.Transport.NextAsync(); // the ordered request

        _test.Time.Advance(TimeSpan.FromSeconds(8.9));
        Assert.False(task.IsCompleted);
        _test.Time.Advance(TimeSpan.FromSeconds(0.1));

        await Assert.ThrowsAsync<PbftTimeoutException>(() => task.InTime());
    }

    [Fact]
    public async Task An_operation_that_replicas_refuse_as_a_query_is_ordered_at_once()
    {
        var (task, sent) = await _test.QueryAsync();
        byte[] rejected = [1, 0, 0, 0, (byte)ExecutionStatus.Rejected, 0, 0, 0, 0];
        for (var i = 0; i < 3; i++)
            _test.Transport.Deliver(_test.Replicas.SignRead(i, sent.Request.Client, sent.Request.Number, rejected));

        _test.Reply(await _test.Transport.NextAsync(), ReplyStatus.Executed, [0, 1]);
        Assert.Equal(AnswerPath.Ordered, (await task.InTime()).Path);
    }

    [Fact]
    public async Task Equal_but_malformed_read_answers_are_reported_as_a_faulty_cluster()
    {
        var (task, sent) = await _test.QueryAsync();
        for (var i = 0; i < 3; i++)
            _test.Transport.Deliver(_test.Replicas.SignRead(i, sent.Request.Client, sent.Request.Number, [1, 2, 3]));

        await Assert.ThrowsAsync<PbftFaultyClusterException>(() => task.InTime());
    }

    [Fact]
    public async Task A_cancelled_read_ends_at_once_and_ignores_late_answers()
    {
        using var cancel = new CancellationTokenSource();
        var (task, sent) = await _test.QueryWithAsync(cancel.Token);

        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => task.InTime());
        Assert.False(_test.Client.IsWaiting);
        _test.ReplyToRead(sent, [0, 1, 2]);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            _test.Client.QueryAsync(ClientUnderTest.Bytes("get"), cancel.Token)
        );
    }

    [Fact]
    public async Task A_read_waits_for_a_connection_and_fails_when_the_transport_closes()
    {
        _test.Transport.State = TransportState.Disconnected;
        var task = _test.Client.QueryAsync(ClientUnderTest.Bytes("get"), Cancelled);
        Assert.False(_test.Transport.TryNext(out _));

        _test.Transport.Connect();
        Assert.True((await _test.Transport.NextAsync()).IsRead);
        _test.Transport.Close("nobody there");

        Assert.Equal("nobody there", (await Assert.ThrowsAsync<PbftConnectionException>(() => task.InTime())).Message);
        await Assert.ThrowsAsync<PbftConnectionException>(() =>
            _test.Client.QueryAsync(ClientUnderTest.Bytes("get"), Cancelled).InTime()
        );
    }

    [Fact]
    public async Task A_client_that_is_closed_ends_its_reads()
    {
        var (task, _) = await _test.QueryAsync();

        await _test.Client.DisposeAsync();

        await Assert.ThrowsAsync<PbftConnectionException>(() => task.InTime());
        await Assert.ThrowsAsync<ObjectDisposedException>(() =>
            _test.Client.QueryAsync(ClientUnderTest.Bytes("get"), Cancelled)
        );
    }

    [Fact]
    public async Task Excess_concurrent_reads_are_refused_and_invalid_reads_are_never_sent()
    {
        await using var test = new ClientUnderTest(new() { MaxWaitingCalls = 1 });
        var (task, sent) = await test.QueryAsync();

        await Assert.ThrowsAsync<PbftBusyException>(() =>
            test.Client.QueryAsync(ClientUnderTest.Bytes("get"), Cancelled)
        );
        await Assert.ThrowsAsync<ArgumentException>(() => test.Client.QueryAsync([], Cancelled));
        await Assert.ThrowsAsync<ArgumentException>(() => test.Client.QueryAsync(new byte[5000], Cancelled));

        test.ReplyToRead(sent, [0, 1, 2]);
        await task.InTime();
        Assert.False(test.Transport.TryNext(out _));
    }

    /// <summary>
    /// A read that used all its time without an answer is not ordered any more. The error names the time limit that the
    /// caller gave.
    /// </summary>
    [Fact]
    public async Task A_read_that_timed_out_is_not_ordered()
    {
        var task = _test.Client.QueryAsync(
            ClientUnderTest.Bytes("get"),
            TimeSpan.FromMilliseconds(300),
            TestContext.Current.CancellationToken
        );
        Assert.True((await _test.Transport.NextAsync()).IsRead);
        _test.Time.Advance(TimeSpan.FromMilliseconds(300));

        var failure = await Assert.ThrowsAsync<PbftTimeoutException>(() => task.InTime());

        Assert.False(failure.MayHaveExecuted);
        Assert.Contains(" 0.3 s", failure.Message, StringComparison.Ordinal);
        Assert.False(_test.Transport.TryNext(out _));
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();
}
