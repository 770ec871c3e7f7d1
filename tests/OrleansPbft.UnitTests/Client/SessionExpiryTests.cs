using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>
/// Sessions expire, and callers do not notice that. A client with a wrong clock is told the agreed time, and uses it
/// from then on.
/// </summary>
public sealed class SessionExpiryTests : IAsyncDisposable
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(2);

    private readonly ClientUnderTest _test = new(new() { RequestTimeout = Timeout.InfiniteTimeSpan });

    private Instant WallTime =>
        new((_test.Time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);

    [Fact]
    public async Task A_session_lasts_two_minutes_and_takes_no_request_in_its_last_thirty_seconds()
    {
        var first = await CallAsync();
        Assert.Equal(WallTime.Plus(Lifetime), first.Session.Expiry);

        _test.Time.Advance(TimeSpan.FromSeconds(89));
        Assert.Equal(first with { Number = 2 }, await CallAsync());

        _test.Time.Advance(TimeSpan.FromSeconds(1));
        var third = await CallAsync();
        Assert.Equal((WallTime.Plus(Lifetime), 1), (third.Session.Expiry, third.Number));
    }

    [Fact]
    public async Task A_request_in_flight_stays_in_its_session_when_the_next_one_begins()
    {
        await CallAsync(view: 1);
        _test.Time.Advance(TimeSpan.FromSeconds(89.9));
        var (old, sentOld) = await _test.SubmitNextAsync();
        _test.Time.Advance(TimeSpan.FromSeconds(0.1));

        var (next, sentNext) = await _test.SubmitNextAsync();
        Assert.NotEqual(sentOld.Request.Session, sentNext.Request.Session);
        Assert.Equal("{1}", sentNext.To.ToString()); // the new session knows the primary
        _test.Reply(sentNext, ReplyStatus.Executed, replicas: [0, 1], SignedReplicas.Results("next"));
        _test.Time.Advance(TimeSpan.FromSeconds(1));

        var again = await _test.Transport.NextAsync();
        Assert.Equal(sentOld.Request, again.Request);
        _test.Reply(again, ReplyStatus.Executed, replicas: [2, 3], SignedReplicas.Results("old"));
        Assert.Equal(["old", "next"], (await Task.WhenAll(old, next).InTime()).Select(ClientUnderTest.Text));
        Assert.False(_test.Client.IsWaiting);
    }

    /// <summary>While a machine sleeps, its timers stand still and its wall clock goes on.</summary>
    [Fact]
    public async Task After_a_pause_the_first_request_is_sent_in_a_new_session()
    {
        await CallAsync();

        _test.Time.SetWallClock(TimeSpan.FromHours(8));

        Assert.Equal(WallTime.Plus(Lifetime), (await CallAsync()).Session.Expiry);
    }

    [Fact]
    public async Task A_request_that_waited_long_for_a_connection_is_sent_in_a_new_session()
    {
        _test.Transport.State = TransportState.Disconnected;
        var call = _test.Submit();
        _test.Time.SetWallClock(TimeSpan.FromHours(1));

        _test.Transport.Connect();

        var sent = await _test.Transport.NextAsync();
        Assert.Equal(WallTime.Plus(Lifetime), sent.Request.Session.Expiry);
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1]);
        await call.InTime();
    }

    /// <summary>
    /// Only the refused request is sent again in a new session. The other request may have been executed.
    /// </summary>
    [Fact]
    public async Task A_request_whose_session_expired_is_sent_again_in_a_new_one()
    {
        var (expired, sent) = await _test.SubmitNextAsync();
        var (executed, sentOther) = await _test.SubmitNextAsync();
        _test.Time.SetWallClock(TimeSpan.FromMinutes(3));

        _test.RefuseSession(sent, ReplyStatus.SessionExpired, WallTime);

        var again = await _test.Transport.NextAsync();
        Assert.Equal((WallTime.Plus(Lifetime), 1), (again.Request.Session.Expiry, again.Request.Number));
        Assert.Equal(sent.Operations, again.Operations);
        _test.Reply(sentOther, ReplyStatus.Executed, replicas: [0, 1], SignedReplicas.Results("other"));
        _test.Reply(again, ReplyStatus.Executed, replicas: [0, 1], SignedReplicas.Results("again"));
        Assert.Equal(["again", "other"], (await Task.WhenAll(expired, executed).InTime()).Select(ClientUnderTest.Text));
        Assert.False(_test.Client.IsWaiting);
    }

    [Fact]
    public async Task An_expired_shared_request_is_resent_without_the_calls_that_have_ended()
    {
        await using var test = new ClientUnderTest(window: 1, sharesRequests: true);
        using var cancel = new CancellationTokenSource();
        var (_, first) = await test.SubmitNextAsync();
        Task<OperationAnswer>[] calls = [test.Submit("a"), test.Submit(cancel.Token, "b"), test.Submit("c")];
        test.Reply(first, ReplyStatus.Executed, replicas: [0, 1]);
        var shared = await test.Transport.NextAsync();
        Assert.Equal(["a", "b", "c"], shared.Operations);
        await cancel.CancelAsync();

        test.RefuseSession(shared, ReplyStatus.SessionExpired, shared.Request.Session.Expiry);

        var again = await test.Transport.NextAsync();
        Assert.Equal(["a", "c"], again.Operations);
        test.Reply(again, ReplyStatus.Executed, replicas: [0, 1], SignedReplicas.Results("1", "2"));
        Assert.Equal(["1", "2"], (await Task.WhenAll(calls[0], calls[2]).InTime()).Select(ClientUnderTest.Text));
    }

    [Fact]
    public async Task A_call_keeps_its_time_limit_in_the_new_session()
    {
        var call = _test.Client.SubmitAsync(
            ClientUnderTest.Bytes("op"),
            TimeSpan.FromMilliseconds(300),
            TestContext.Current.CancellationToken
        );
        var sent = await _test.Transport.NextAsync();
        _test.Time.Advance(TimeSpan.FromMilliseconds(200));
        _test.RefuseSession(sent, ReplyStatus.SessionExpired, sent.Request.Session.Expiry);
        await _test.Transport.NextAsync();

        _test.Time.Advance(TimeSpan.FromMilliseconds(100));

        Assert.True((await Assert.ThrowsAsync<PbftTimeoutException>(call.InTime)).MayHaveExecuted);
    }

    [Fact]
    public async Task A_client_whose_clock_is_an_hour_behind_corrects_its_sessions()
    {
        var behind = TimeSpan.FromHours(1);
        var (call, sent) = await _test.SubmitNextAsync();

        _test.RefuseSession(sent, ReplyStatus.SessionExpired, WallTime.Plus(behind));

        var again = await _test.Transport.NextAsync();
        Assert.Equal(WallTime.Plus(behind + Lifetime), again.Request.Session.Expiry);
        _test.Reply(again, ReplyStatus.Executed, replicas: [0, 1]);
        await call.InTime();
        _test.Time.Advance(Lifetime);
        Assert.Equal(WallTime.Plus(behind + Lifetime), (await CallAsync()).Session.Expiry);
    }

    /// <summary>
    /// The agreed time does not advance in an idle cluster, so an old agreed time does not prove that the client's
    /// clock is ahead.
    /// </summary>
    [Fact]
    public async Task An_old_agreed_time_does_not_set_back_the_client_clock()
    {
        var (_, sent) = await _test.SubmitNextAsync();
        _test.Time.SetWallClock(TimeSpan.FromHours(1));

        _test.RefuseSession(sent, ReplyStatus.SessionExpired, sent.Request.Session.Expiry);

        Assert.Equal(WallTime.Plus(Lifetime), (await _test.Transport.NextAsync()).Request.Session.Expiry);
    }

    /// <summary>
    /// The operation must not be sent again, because the first request may have been executed, or may be replayed.
    /// </summary>
    [Theory]
    [InlineData(
        ReplyStatus.ExpiryTooFar,
        -1,
        "clock is ahead. It is 2026-01-01 12:00:00Z here, and 2026-01-01 11:00:00Z in the cluster"
    )]
    [InlineData(
        ReplyStatus.SessionUnknown,
        1,
        "It is 2026-01-01 12:00:00Z here, and 2026-01-01 13:00:00Z in the cluster"
    )]
    internal async Task With_a_very_wrong_clock_the_first_call_fails_and_says_why_and_the_next_one_works(
        ReplyStatus status,
        int hoursBehind,
        string message
    )
    {
        var agreed = WallTime.Plus(TimeSpan.FromHours(hoursBehind));
        var (call, sent) = await _test.SubmitNextAsync();

        _test.RefuseSession(sent, status, agreed);

        var failure = await Assert.ThrowsAsync<PbftSessionLostException>(call.InTime);
        Assert.True(failure.MayHaveExecuted);
        Assert.Contains(message, failure.Message, StringComparison.Ordinal);
        Assert.False(_test.Client.IsWaiting);
        Assert.Equal(agreed.Plus(Lifetime), (await CallAsync()).Session.Expiry);
    }

    public ValueTask DisposeAsync() => _test.DisposeAsync();

    /// <summary>Makes a call that is answered at once, and returns the id of its request.</summary>
    private async Task<RequestId> CallAsync(long view = 0)
    {
        var (call, sent) = await _test.SubmitNextAsync();
        _test.Reply(sent, ReplyStatus.Executed, replicas: [0, 1], view: view);
        await call.InTime();
        return sent.Request;
    }
}
