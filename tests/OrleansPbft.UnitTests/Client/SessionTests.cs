using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Windows, lost sessions and lost connections, from the client's side.</summary>
public sealed class SessionTests : IAsyncDisposable
{
    private readonly ClientUnderTest _test = new();

    /// <summary>The session window limits the requests in flight. Further requests wait in order of arrival.</summary>
    [Fact]
    public async Task Requests_beyond_the_window_are_queued()
    {
        var (first, sentFirst) = await _test.SubmitNextAsync();
        for (var i = 0; i < 3; i++)
            await _test.SubmitNextAsync();
        var fifth = _test.Submit("fifth");
        var sixth = _test.Submit("sixth");
        Assert.False(_test.Transport.TryNext(out _));

        _test.Reply(sentFirst, ReplyStatus.Executed, replicas: [0, 1]);

        await first.InTime();
        var sent = await _test.Transport.NextAsync();
        Assert.Equal(5, sent.Request.Number);
        Assert.True(sent.Envelope.Span.IndexOf("fifth"u8) >= 0);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await fifth.InTime();
        Assert.False(sixth.IsCompleted); // number 2 is still open, so the window can not move
    }

    /// <summary>A request that never got its turn was not executed, and the error says so.</summary>
    [Fact]
    public async Task A_request_that_timed_out_in_the_queue_was_not_executed()
    {
        await _test.SubmitNextAsync();
        for (var i = 0; i < 3; i++)
            await _test.SubmitNextAsync();
        var waits = _test.Submit();

        _test.Time.Advance(TimeSpan.FromSeconds(10));

        var failure = await Assert.ThrowsAsync<PbftTimeoutException>(() => waits.InTime());
        Assert.False(failure.MayHaveExecuted);
    }

    /// <summary>The queue is bounded. One request too many is refused at once, and was not executed.</summary>
    [Fact]
    public async Task A_request_beyond_the_queue_limit_is_refused_at_once()
    {
        await using var test = new ClientUnderTest(new() { MaxWaitingCalls = 2 }, window: 1);
        var waiting = new[] { test.Submit(), test.Submit(), test.Submit() }; // the first is in flight

        var failure = await Assert.ThrowsAsync<PbftBusyException>(() => test.Submit());

        Assert.False(failure.MayHaveExecuted);
        foreach (var task in waiting)
        {
            test.Reply(await test.Transport.NextAsync(), ReplyStatus.Executed, replicas: [0, 1]);
        }

        await Task.WhenAll(waiting).InTime();
    }

    /// <summary>
    /// The outcome of the refused request is unknown, and the next request gets a new session. Other requests in flight
    /// may still be answered.
    /// </summary>
    [Theory]
    [InlineData(ReplyStatus.BelowWindow)]
    [InlineData(ReplyStatus.AboveWindow)]
    internal async Task A_request_fails_if_its_session_is_lost_and_the_next_one_uses_a_new_session(ReplyStatus status)
    {
        var (lost, sentLost) = await _test.SubmitNextAsync();
        var (other, sentOther) = await _test.SubmitNextAsync();

        _test.Reply(sentLost, status, replicas: [1, 2], sequence: 0);

        var failure = await Assert.ThrowsAsync<PbftSessionLostException>(() => lost.InTime());
        Assert.True(failure.MayHaveExecuted);
        Assert.Contains(status.ToString(), failure.Message, StringComparison.Ordinal);
        var (next, sentNext) = await _test.SubmitNextAsync();
        Assert.NotEqual(sentLost.Request.Session, sentNext.Request.Session);
        Assert.Equal(1, sentNext.Request.Number);
        _test.Reply(sentOther, ReplyStatus.Executed, replicas: [0, 3]);
        _test.Reply(sentNext, ReplyStatus.Executed, replicas: [0, 3]);
        await Task.WhenAll(other, next).InTime();
    }

    /// <summary>
    /// f faulty replicas cannot make a client give up its session, or repeat an operation in a second session.
    /// </summary>
    [Theory]
    [InlineData(ReplyStatus.SessionExpired)]
    [InlineData(ReplyStatus.SessionUnknown)]
    [InlineData(ReplyStatus.ExpiryTooFar)]
    [InlineData(ReplyStatus.NotListed)]
    internal async Task One_replica_that_denies_the_session_is_not_believed(ReplyStatus status)
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, status, replicas: [3], sequence: 0);
        Assert.False(task.IsCompleted);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);

        await task.InTime();
        Assert.Equal(sent.Request with { Number = 2 }, (await _test.SubmitNextAsync()).Sent.Request);
    }

    /// <summary>The request was executed, but the replicas have dropped its results. The error must say so.</summary>
    [Fact]
    public async Task A_dropped_result_is_reported_as_executed()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.ResultDropped, replicas: [0, 2], sequence: 12);

        var failure = await Assert.ThrowsAsync<PbftResultDroppedException>(() => task.InTime());
        Assert.Equal((new SequenceNumber(12), true), (failure.Sequence, failure.MayHaveExecuted));
    }

    /// <summary>
    /// A client that makes a call only now and then opens a new session each time. The memory for its old sessions must
    /// not grow.
    /// </summary>
    [Fact]
    public async Task A_replaced_session_is_forgotten()
    {
        using var key = SignedReplicas.KeyOf(102);
        await using var follower = new EpochFollower(
            _test.Replicas.Cluster,
            (_, _) => _test.Transport,
            _test.Verifier,
            _test.Time
        );
        var mailboxes = follower.Current.Mailboxes;
        var mailbox = mailboxes.Rent(key);
        await using var client = new PbftClient(follower, key, options: null, _test.Time);

        for (var session = 1; session <= 3; session++)
        {
            var call = client.SubmitAsync(ClientUnderTest.Bytes("op"), TestContext.Current.CancellationToken);
            _test.Reply(await _test.Transport.NextAsync(), ReplyStatus.Executed, replicas: [0, 1]);
            await call.InTime();
            _test.Time.Advance(TimeSpan.FromMinutes(2));
        }

        Assert.Equal(1, mailbox.OpenSessions);
    }

    /// <summary>Requests that were in flight on a lost connection are sent to all replicas over the next one.</summary>
    [Fact]
    public async Task After_a_reconnect_all_requests_in_flight_are_resent_to_all_replicas()
    {
        var (first, sentFirst) = await _test.SubmitNextAsync();
        var (second, sentSecond) = await _test.SubmitNextAsync();
        _test.Transport.State = TransportState.Disconnected;

        _test.Transport.Connect();

        var again = new[] { await _test.Transport.NextAsync(), await _test.Transport.NextAsync() };
        Assert.All(again, sent => Assert.Equal("{0,1,2,3}", sent.To.ToString()));
        Assert.Equal(
            [sentFirst.Request, sentSecond.Request],
            again.Select(static sent => sent.Request).OrderBy(static id => id.Number)
        );
        foreach (var sent in again)
            _test.Reply(sent, ReplyStatus.Executed, replicas: [2, 3]);
        await Task.WhenAll(first, second).InTime();
    }

    /// <summary>
    /// In a federation the client has a connection to each replica. If a replica keeps closing its connection, the
    /// client must not retransmit to the other replicas, because they would throttle the client.
    /// </summary>
    [Fact]
    public async Task After_a_reconnect_to_one_replica_requests_are_resent_only_to_that_replica()
    {
        var (_, sent) = await _test.SubmitNextAsync();
        var (_, read) = await _test.QueryAsync();

        _test.Transport.Connect(ReplicaSet.Empty.With(new(3)));

        var again = new[] { await _test.Transport.NextAsync(), await _test.Transport.NextAsync() };
        Assert.Equal(
            [(sent.Request, "{3}"), (read.Request, "{3}")],
            again.Select(static resent => (resent.Request, resent.To.ToString()))
        );
        Assert.False(_test.Transport.TryNext(out _));
    }

    /// <summary>A request that was submitted before there was a connection goes only to the primary.</summary>
    [Fact]
    public async Task An_unsent_request_goes_only_to_the_primary_once_there_is_a_connection()
    {
        var (first, sent) = await _test.SubmitNextAsync();
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await first.InTime();
        _test.Transport.State = TransportState.Disconnected;
        _ = _test.Submit();

        _test.Transport.Connect();

        Assert.Equal("{0}", (await _test.Transport.NextAsync()).To.ToString());
    }

    /// <summary>
    /// When the connection is closed for good, all waiting requests fail, and later ones fail at once.
    /// </summary>
    [Fact]
    public async Task A_connection_closed_for_good_fails_all_requests()
    {
        var (inFlight, _) = await _test.SubmitNextAsync();

        _test.Transport.Close("another cluster");

        var sent = await Assert.ThrowsAsync<PbftConnectionException>(() => inFlight.InTime());
        var unsent = await Assert.ThrowsAsync<PbftConnectionException>(() => _test.Submit());
        Assert.Equal(("another cluster", true, false), (sent.Message, sent.MayHaveExecuted, unsent.MayHaveExecuted));
    }

    /// <summary>
    /// A client that is told that it is not listed fails at once, without waiting for its time-out. It may be listed
    /// later, so it may ask again.
    /// </summary>
    [Fact]
    public async Task An_unlisted_client_fails_at_once_and_may_retry()
    {
        var (inFlight, _) = await _test.SubmitNextAsync();
        var read = _test.Client.QueryAsync("get"u8.ToArray(), TestContext.Current.CancellationToken);
        await _test.Transport.NextAsync();

        _test.Transport.SayNotListed();

        var failure = await Assert.ThrowsAsync<PbftNotListedException>(() => inFlight.InTime());
        await Assert.ThrowsAsync<PbftNotListedException>(() => read.InTime());
        Assert.Equal(("not-listed", true), (failure.Code, failure.MayHaveExecuted));
        Assert.Contains(_test.Client.Id.ToString(), failure.Message, StringComparison.Ordinal);
        _ = _test.Submit();
        Assert.Equal("{0}", (await _test.Transport.NextAsync()).To.ToString());
    }

    /// <summary>
    /// The list may change while a request is being ordered. Then the replicas refuse it when they execute its batch.
    /// </summary>
    [Fact]
    public async Task A_request_that_the_replicated_list_refuses_fails_as_not_listed()
    {
        var (task, sent) = await _test.SubmitNextAsync();

        _test.Reply(sent, ReplyStatus.NotListed, replicas: [1, 2], sequence: 0);

        // The refused request could be replayed and executed later, so its outcome is unknown.
        Assert.True((await Assert.ThrowsAsync<PbftNotListedException>(task.InTime)).MayHaveExecuted);
        var (next, sentNext) = await _test.SubmitNextAsync();
        _test.Reply(sentNext, ReplyStatus.Executed, replicas: [1, 2]);
        await next.InTime();
    }

    /// <summary>Disposing ends the requests in flight, and detaches the client from the transport.</summary>
    [Fact]
    public async Task A_disposed_client_fails_its_requests_and_takes_no_more()
    {
        var (task, _) = await _test.SubmitNextAsync();

        await _test.Client.DisposeAsync();

        await Assert.ThrowsAsync<PbftConnectionException>(() => task.InTime());
        await Assert.ThrowsAsync<ObjectDisposedException>(() => _test.Submit());
        Assert.Equal(0, _test.Transport.Receivers);
    }

    /// <summary>Thousands of callers share one client. Each gets the result of its own operation, once.</summary>
    [Fact]
    public async Task A_thousand_concurrent_requests_are_all_answered()
    {
        await using var test = new ClientUnderTest(window: 64);
        var executed = new System.Collections.Concurrent.ConcurrentDictionary<RequestId, int>();
        test.Transport.Answer = sent =>
        {
            executed.AddOrUpdate(sent.Request, 1, static (_, times) => times + 1);
            return new[] { 1, 2, 3 }.Select(i =>
                test.Replicas.Sign(
                    i,
                    sent.Request,
                    ReplyStatus.Executed,
                    SignedReplicas.Results($"{sent.Request.Number}")
                )
            );
        };

        var tasks = Enumerable.Range(0, 1000).Select(i => Task.Run(() => test.Submit($"op {i}"))).ToArray();
        var outcomes = await Task.WhenAll(tasks).InTime();

        Assert.Equal(Enumerable.Range(1, 1000), outcomes.Select(ClientUnderTest.Text).Select(int.Parse).Order());
        Assert.Equal(1000, executed.Count);
        Assert.All(executed.Values, static times => Assert.Equal(1, times));
        Assert.False(test.Client.IsWaiting);
    }

    /// <summary>A bundle that no replica would accept is refused before it is signed.</summary>
    [Fact]
    public async Task A_bundle_beyond_the_limits_is_refused_at_once()
    {
        var nine = Enumerable.Repeat(new ReadOnlyMemory<byte>([1]), 9).ToArray();

        await Assert.ThrowsAsync<ArgumentException>(() =>
            _test.Client.SubmitAsync([], TestContext.Current.CancellationToken)
        );
        await Assert.ThrowsAsync<ArgumentException>(() =>
            _test.Client.SubmitAsync(nine, TestContext.Current.CancellationToken)
        );
        await Assert.ThrowsAsync<ArgumentException>(() =>
            _test.Client.SubmitAsync(new byte[4096], TestContext.Current.CancellationToken)
        );

        Assert.False(_test.Client.IsWaiting);
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();
}
