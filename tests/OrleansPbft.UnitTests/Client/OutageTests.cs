using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>How a client handles outages and restarts, and its callers' time limits and cancellation tokens.</summary>
public sealed class OutageTests : IAsyncDisposable
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly ClientUnderTest _test = new(new() { RequestTimeout = 10 * Second }, window: 4);

    /// <summary>
    /// Calls that time out use up their request numbers. If the cluster executed none of them, the next number would be
    /// beyond the session's window, so the client must open a new session.
    /// </summary>
    [Fact]
    public async Task The_client_opens_a_new_session_after_a_whole_window_of_requests_timed_out()
    {
        var (first, sentFirst) = await _test.SubmitNextAsync();
        Task[] lost =
        [
            first,
            .. await Task.WhenAll(Enumerable.Range(0, 3).Select(async _ => (await _test.SubmitNextAsync()).Task)),
        ];
        _test.Time.Advance(11 * Second);
        foreach (var task in lost)
            await Assert.ThrowsAsync<PbftTimeoutException>(() => task.InTime());
        while (_test.Transport.TryNext(out _)) { }

        var next = _test.Submit();
        var sent = await _test.Transport.NextAsync();

        Assert.NotEqual(sentFirst.Request.Session, sent.Request.Session);
        Assert.Equal(1, sent.Request.Number);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await next.InTime();
    }

    /// <summary>
    /// While the lowest number of the window may still be answered, a request beyond the window waits.
    /// </summary>
    [Fact]
    public async Task A_request_beyond_the_replicas_window_waits()
    {
        using var cancel = new CancellationTokenSource();
        var (_, _) = await _test.SubmitNextAsync();
        for (var i = 0; i < 2; i++)
            _ = _test.Submit(cancel.Token);
        for (var i = 0; i < 2; i++)
            await _test.Transport.NextAsync();
        var (fourth, sentFourth) = await _test.SubmitNextAsync();
        var fifth = _test.Submit();
        await cancel.CancelAsync();
        Assert.False(_test.Transport.TryNext(out _));

        _test.Reply(sentFourth, ReplyStatus.Executed, replicas: [0, 1]);
        await fourth.InTime();
        Assert.False(_test.Transport.TryNext(out _)); // number 1 is still open, so the window can not move
        Assert.False(fifth.IsCompleted);
    }

    /// <summary>
    /// A request keeps its session and its number over a restart of the whole cluster, so it is executed once.
    /// </summary>
    [Fact]
    public async Task A_request_keeps_its_session_and_number_over_every_new_connection()
    {
        var (task, sent) = await _test.SubmitNextAsync();
        for (var restart = 0; restart < 3; restart++)
        {
            _test.Transport.State = TransportState.Disconnected;
            _test.Time.Advance(Second);
            _test.Transport.Connect();

            var again = await _test.Transport.NextAsync();
            Assert.Equal((sent.Request, "{0,1,2,3}"), (again.Request, again.To.ToString()));
            Assert.True(again.Envelope.Span.SequenceEqual(sent.Envelope.Span));
        }

        _test.Reply(sent, ReplyStatus.Executed, replicas: [2, 3]);
        await task.InTime();
    }

    /// <summary>A call may have its own time limit.</summary>
    [Fact]
    public async Task A_call_times_out_at_its_own_time_limit()
    {
        var (_, _) = await _test.SubmitNextAsync();
        var short1 = _test.Client.SubmitAsync(
            ClientUnderTest.Bytes("op"),
            2 * Second,
            TestContext.Current.CancellationToken
        );

        _test.Time.Advance(1.9 * Second);
        Assert.False(short1.IsCompleted);
        _test.Time.Advance(0.2 * Second);

        var failure = await Assert.ThrowsAsync<PbftTimeoutException>(() => short1.InTime());
        Assert.Contains("within 2 s", failure.Message, StringComparison.Ordinal);
        Assert.Contains("The outcome is unknown", failure.Message, StringComparison.Ordinal);
        Assert.True(failure.MayHaveExecuted);
    }

    /// <summary>A call without a time limit waits for ever.</summary>
    [Fact]
    public async Task A_call_without_a_time_limit_never_times_out()
    {
        await using var test = new ClientUnderTest(new() { RequestTimeout = Timeout.InfiniteTimeSpan });
        var (task, sent) = await test.SubmitNextAsync();
        var own = test.Client.SubmitAsync(
            ClientUnderTest.Bytes("op"),
            Timeout.InfiniteTimeSpan,
            TestContext.Current.CancellationToken
        );
        var sentOwn = await test.Transport.NextAsync();

        test.Time.Advance(TimeSpan.FromHours(2));
        Assert.False(task.IsCompleted || own.IsCompleted);

        test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        test.Reply(sentOwn, ReplyStatus.Executed, replicas: [0, 1]);
        await Task.WhenAll(task, own).InTime();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(-5)]
    public async Task A_time_limit_of_zero_or_less_is_refused(int seconds)
    {
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() =>
            _test.Client.SubmitAsync(
                ClientUnderTest.Bytes("op"),
                seconds * Second,
                TestContext.Current.CancellationToken
            )
        );
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() =>
            _test.Client.QueryAsync(
                ClientUnderTest.Bytes("op"),
                seconds * Second,
                TestContext.Current.CancellationToken
            )
        );
        Assert.False(_test.Client.IsWaiting);
    }

    /// <summary>A read that has to be ordered in the end still has its time limit.</summary>
    [Fact]
    public async Task A_read_that_has_to_be_ordered_still_times_out()
    {
        var task = _test.Client.QueryAsync(
            ClientUnderTest.Bytes("get"),
            2 * Second,
            TestContext.Current.CancellationToken
        );
        Assert.True((await _test.Transport.NextAsync()).IsRead);

        // The test can not know when the thread pool begins to order the read, so it moves the clock until the read has
        // ended.
        while (!task.IsCompleted)
        {
            _test.Time.Advance(0.1 * Second);
            await Task.Yield();
        }

        await Assert.ThrowsAsync<PbftTimeoutException>(() => task);
    }

    /// <summary>If the primary is busy, the client asks only the primary again.</summary>
    [Fact]
    public async Task A_refused_request_is_sent_again_to_the_busy_primary_only()
    {
        var (_, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.Busy, replicas: [0], RetryHint.Encode(TimeSpan.FromMilliseconds(50)));
        _test.Time.Advance(TimeSpan.FromMilliseconds(50));

        var again = await _test.Transport.NextAsync();
        Assert.Equal((sent.Request, "{0}"), (again.Request, again.To.ToString()));
    }

    /// <summary>
    /// The primary changes regularly, and such a change must not delay a request until its retransmission.
    /// </summary>
    [Fact]
    public async Task A_request_goes_to_the_new_primary_at_once_when_the_old_one_names_it()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.NotPrimary, replicas: [0], view: 1, sequence: 0);
        _test.Time.Advance(TimeSpan.Zero);

        Assert.True(_test.Transport.TryNext(out var again));
        Assert.Equal((sent.Request, "{1}"), (again!.Request, again.To.ToString()));
        _test.Reply(again, ReplyStatus.Executed, replicas: [1, 2], view: 1);
        await task.InTime();
        Assert.Equal("{1}", (await _test.SubmitNextAsync()).Sent.To.ToString());
    }

    [Fact]
    public async Task NotPrimary_replies_from_backups_neither_redirect_nor_end_a_request()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.NotPrimary, replicas: [1, 2], sequence: 0);
        _test.Reply(sent, ReplyStatus.NotPrimary, replicas: [3], view: 3, sequence: 0);
        _test.Time.Advance(TimeSpan.Zero);

        Assert.False(task.IsCompleted || _test.Transport.TryNext(out _));
    }

    [Fact]
    public async Task A_Byzantine_primary_that_names_a_false_successor_does_not_delay_the_retransmission()
    {
        var (_, sent) = await _test.SubmitNextAsync();
        _test.Time.Advance(TimeSpan.FromMilliseconds(499));
        _test.Reply(sent, ReplyStatus.NotPrimary, replicas: [0], view: 4, sequence: 0);

        _test.Time.Advance(TimeSpan.FromMilliseconds(1));

        Assert.Equal("{0}", (await _test.Transport.NextAsync()).To.ToString());
        Assert.Equal("{0,1,2,3}", (await _test.Transport.NextAsync()).To.ToString());
    }

    /// <summary>
    /// If the primary stays busy until the call times out, the error includes the primary's retry hint and says that
    /// the outcome is unknown.
    /// </summary>
    [Fact]
    public async Task A_primary_that_stays_busy_is_reported_as_busy()
    {
        await using var test = new ClientUnderTest(new() { RequestTimeout = Second });
        var (task, sent) = await test.SubmitNextAsync();

        test.Reply(sent, ReplyStatus.Busy, replicas: [0], RetryHint.Encode(TimeSpan.FromMilliseconds(750)));
        test.Time.Advance(Second);

        var failure = await Assert.ThrowsAsync<PbftBusyException>(() => task.InTime());
        Assert.Equal((TimeSpan.FromMilliseconds(750), true), (failure.RetryAfter, failure.MayHaveExecuted));
        Assert.Contains("The outcome is unknown", failure.Message, StringComparison.Ordinal);
    }

    /// <summary>Disposing the client ends every call. After that it accepts no more.</summary>
    [Fact]
    public async Task Disposing_ends_every_call()
    {
        var (sent, _) = await _test.SubmitNextAsync();
        for (var i = 0; i < 3; i++)
            _ = await _test.SubmitNextAsync();
        var waits = _test.Submit();
        var (read, _) = await _test.QueryAsync();

        await _test.Client.DisposeAsync();

        Assert.True((await Assert.ThrowsAsync<PbftConnectionException>(() => sent.InTime())).MayHaveExecuted);
        Assert.False((await Assert.ThrowsAsync<PbftConnectionException>(() => waits.InTime())).MayHaveExecuted);
        await Assert.ThrowsAsync<PbftConnectionException>(() => read.InTime());
        await Assert.ThrowsAsync<ObjectDisposedException>(() => _test.Submit());
        Assert.Equal(0, _test.Transport.Receivers);
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();
}
