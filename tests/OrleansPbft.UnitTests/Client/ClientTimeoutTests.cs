using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Tests a client's retransmissions, time-outs and cancellation, and the errors that it reports.</summary>
public sealed class ClientTimeoutTests : IAsyncDisposable
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly ClientUnderTest _test = new();

    /// <summary>The request goes to all replicas after a wait that doubles up to a maximum.</summary>
    [Fact]
    public async Task An_unanswered_request_goes_to_all_replicas_after_waits_that_double()
    {
        await using var test = new ClientUnderTest(
            new()
            {
                RequestTimeout = TimeSpan.FromMinutes(1),
                RetransmitAfter = Second,
                MaxRetransmitAfter = 4 * Second,
            }
        );
        var (_, first) = await test.SubmitNextAsync();

        var waits = new List<int>();
        for (var (second, last) = (1, 0); second <= 19; second++)
        {
            test.Time.Advance(Second);
            while (test.Transport.TryNext(out var sent))
            {
                Assert.Equal((first.Request, "{0,1,2,3}"), (sent!.Request, sent.To.ToString()));
                Assert.True(sent.Envelope.Span.SequenceEqual(first.Envelope.Span)); // the same signed bytes again
                waits.Add(second - last);
                last = second;
            }
        }

        Assert.Equal([1, 2, 4, 4, 4, 4], waits);
    }

    /// <summary>The time-out error says that the operation may still be executed.</summary>
    [Fact]
    public async Task The_error_of_a_timed_out_request_says_that_it_may_have_been_executed()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Time.Advance(TimeSpan.FromSeconds(9.9));
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0]);
        Assert.False(task.IsCompleted);
        _test.Time.Advance(TimeSpan.FromSeconds(0.2));

        var failure = await Assert.ThrowsAsync<PbftTimeoutException>(() => task.InTime());
        Assert.True(failure.MayHaveExecuted);
        Assert.Contains("The outcome is unknown", failure.Message, StringComparison.Ordinal);
    }

    /// <summary>A late answer to a request that timed out does no harm, and the next request is answered.</summary>
    [Fact]
    public async Task A_client_keeps_working_after_a_request_timed_out()
    {
        var (late, sentLate) = await _test.SubmitNextAsync();
        _test.Time.Advance(TimeSpan.FromSeconds(11));
        await Assert.ThrowsAsync<PbftTimeoutException>(() => late.InTime());
        while (_test.Transport.TryNext(out _)) { }

        var (next, sentNext) = await _test.SubmitNextAsync();
        _test.Reply(sentLate, ReplyStatus.Executed, replicas: [0, 1, 2, 3]);
        _test.Reply(sentNext, ReplyStatus.Executed, replicas: [0, 1]);

        await next.InTime();
        Assert.Equal(2, sentNext.Request.Number);
    }

    /// <summary>The client waits as long as a busy cluster advises.</summary>
    [Fact]
    public async Task A_request_to_a_busy_cluster_is_sent_again_after_the_advised_wait()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.Busy, replicas: [0], RetryHint.Encode(TimeSpan.FromMilliseconds(50)));
        _test.Time.Advance(TimeSpan.FromMilliseconds(49));
        Assert.False(_test.Transport.TryNext(out _));
        _test.Time.Advance(TimeSpan.FromMilliseconds(1));

        var again = await _test.Transport.NextAsync();
        Assert.Equal(sent.Request, again.Request);
        _test.Reply(again, ReplyStatus.Executed, replicas: [0, 1]);
        await task.InTime();
    }

    /// <summary>
    /// If f + 1 replicas stay busy until the call times out, the error says so and includes their retry hint.
    /// </summary>
    [Fact]
    public async Task A_cluster_that_stays_busy_is_reported_as_busy_with_the_advised_wait()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        for (var i = 0; i < 11; i++)
        {
            _test.Reply(sent, ReplyStatus.Busy, replicas: [1, 2], RetryHint.Encode(TimeSpan.FromMilliseconds(750)));
            _test.Time.Advance(Second);
        }

        var failure = await Assert.ThrowsAsync<PbftBusyException>(() => task.InTime());
        Assert.Equal(TimeSpan.FromMilliseconds(750), failure.RetryAfter);
    }

    /// <summary>
    /// The cluster was busy for an earlier request. A later call that times out in the queue must not report the
    /// cluster as busy.
    /// </summary>
    [Fact]
    public async Task A_cluster_that_was_busy_once_is_not_reported_as_busy_for_ever()
    {
        var (_, first) = await _test.SubmitNextAsync();
        _test.Reply(first, ReplyStatus.Busy, replicas: [0], RetryHint.Encode(Second));
        _test.Reply(first, ReplyStatus.Executed, replicas: [0, 1]);
        for (var i = 0; i < 4; i++)
            _ = _test.Submit(); // the window is full
        var waits = _test.Submit();

        _test.Time.Advance(TimeSpan.FromSeconds(10));

        await Assert.ThrowsAsync<PbftTimeoutException>(() => waits.InTime());
    }

    /// <summary>One replica that claims to be busy may lie.</summary>
    [Fact]
    public async Task One_busy_replica_does_not_make_the_cluster_busy()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.Busy, replicas: [3], RetryHint.Encode(Second));
        _test.Time.Advance(TimeSpan.FromSeconds(11));

        await Assert.ThrowsAsync<PbftTimeoutException>(() => task.InTime());
    }

    /// <summary>A request that never left the client was not executed, and the error says so.</summary>
    [Fact]
    public async Task A_connection_error_gives_the_reason_and_says_that_nothing_was_executed()
    {
        _test.Transport.State = TransportState.Disconnected;
        _test.Transport.Problem = "No cluster answers at http://127.0.0.1:5080. Start one: dotnet run --project silo";

        var task = _test.Submit();
        _test.Time.Advance(TimeSpan.FromSeconds(10));

        var failure = await Assert.ThrowsAsync<PbftConnectionException>(() => task.InTime());
        Assert.Equal((_test.Transport.Problem, false), (failure.Message, failure.MayHaveExecuted));
    }

    /// <summary>
    /// A request may reach the cluster at the very moment when its time runs out. Then the caller must not be told that
    /// nothing was executed.
    /// </summary>
    [Fact]
    public async Task A_request_whose_time_runs_out_while_it_is_sent_may_have_been_executed()
    {
        await _test.SubmitNextAsync();
        _test.Transport.Answer = _ =>
        {
            _test.Time.Advance(TimeSpan.FromSeconds(10));
            return [];
        };

        var failure = await Assert.ThrowsAsync<PbftTimeoutException>(() => _test.Submit().InTime());

        Assert.True(failure.MayHaveExecuted);
    }

    /// <summary>
    /// Once a caller was told that nothing was executed, its request must not be sent, not even if a connection opens
    /// at that moment.
    /// </summary>
    [Fact]
    public async Task A_request_that_timed_out_unsent_is_not_sent_over_a_new_connection()
    {
        var (_, first) = await _test.SubmitNextAsync();
        _test.Reply(first, ReplyStatus.Executed, replicas: [0, 1]);
        _test.Transport.State = TransportState.Disconnected;
        Task<OperationAnswer>[] calls = [_test.Submit(), _test.Submit()];
        _test.Time.Advance(TimeSpan.FromSeconds(9));
        List<long> sent = [];
        _test.Transport.Answer = request =>
        {
            sent.Add(request.Request.Number);
            _test.Time.Advance(TimeSpan.FromSeconds(1)); // both calls end while the first request is being sent
            return [];
        };

        _test.Transport.Connect();

        var failures = await Task.WhenAll(
            calls.Select(static call => Assert.ThrowsAsync<PbftTimeoutException>(() => call.InTime()))
        );
        Assert.Equal([2], sent);
        Assert.Equal([true, false], failures.Select(static failure => failure.MayHaveExecuted));
    }

    /// <summary>
    /// When a caller cancels its request, the request's place becomes free as soon as the client knows that the
    /// replicas' window has moved.
    /// </summary>
    [Fact]
    public async Task A_cancelled_request_ends_at_once_and_makes_room()
    {
        using var cancel = new CancellationTokenSource();
        var cancelled = _test.Submit(cancel.Token);
        var sent = await _test.Transport.NextAsync();
        var (_, second) = await _test.SubmitNextAsync();
        for (var i = 0; i < 2; i++)
            await _test.SubmitNextAsync();
        var waits = _test.Submit();
        Assert.False(_test.Transport.TryNext(out _));

        await cancel.CancelAsync();

        var stopped = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled.InTime());
        Assert.Equal(cancel.Token, stopped.CancellationToken);
        _test.Reply(second, ReplyStatus.Executed, replicas: [0, 1]);
        var next = await _test.Transport.NextAsync();
        Assert.Equal(5, next.Request.Number);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]); // it was executed anyway, which does no harm
        _test.Reply(next, ReplyStatus.Executed, replicas: [0, 1]);
        await waits.InTime();
    }

    /// <summary>A request that waits for its turn can be cancelled, and was never sent.</summary>
    [Fact]
    public async Task A_request_cancelled_while_it_waits_is_never_sent()
    {
        using var cancel = new CancellationTokenSource();
        var (first, sentFirst) = await _test.SubmitNextAsync();
        for (var i = 0; i < 3; i++)
            await _test.SubmitNextAsync();
        var cancelled = _test.Submit(cancel.Token);
        var next = _test.Submit();
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled.InTime());

        _test.Reply(sentFirst, ReplyStatus.Executed, replicas: [0, 1]);

        await first.InTime();
        var sent = await _test.Transport.NextAsync();
        Assert.Equal(5, sent.Request.Number);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await next.InTime();
    }

    /// <summary>If the token is cancelled already, nothing is sent.</summary>
    [Fact]
    public async Task A_request_cancelled_before_it_starts_is_not_sent()
    {
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            _test.Submit(new CancellationToken(canceled: true))
        );

        Assert.False(_test.Client.IsWaiting);
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();
}
