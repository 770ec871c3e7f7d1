using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Concurrent calls share requests, and each keeps its own result, error, time-out and cancellation.</summary>
public sealed class RequestSharingTests : IAsyncDisposable
{
    private readonly ClientUnderTest _test = new(window: 64, sharesRequests: true);

    private int NearlyFull => (_test.Replicas.Options.MaxOperationsPerRequest / 2) + 1;

    public ValueTask DisposeAsync() => _test.DisposeAsync();

    [Fact]
    public async Task Two_calls_are_sent_at_once_and_further_calls_share_the_next_request()
    {
        var first = await TwoUnansweredAsync();
        Task<OperationAnswer>[] calls = [Submit("a"), Submit("!b"), Submit("c")];
        Assert.False(_test.Transport.TryNext(out _));

        Answer(first);
        var shared = await _test.Transport.NextAsync();
        Answer(shared);

        Assert.Equal(["a", "!b", "c"], shared.Operations);
        Assert.Equal(
            ["a", "Rejected: !b", "c"],
            (await Task.WhenAll(calls).InTime()).Select(static outcome => outcome.Result.ToString())
        );
    }

    /// <summary>
    /// Large requests need not wait for further calls. A session's reply cache must have room for all their results.
    /// </summary>
    [Fact]
    public async Task Nearly_full_requests_are_sent_at_once_until_four_are_unanswered()
    {
        var (options, unanswered) = (_test.Replicas.Options, await FourUnansweredAsync());
        Assert.Equal([1, 1, NearlyFull, NearlyFull], unanswered.Select(static sent => sent.Operations.Length));

        for (var i = 0; i <= NearlyFull; i++)
            _ = Submit("b");
        Answer(unanswered[0]);

        Assert.Equal(NearlyFull + 1, (await _test.Transport.NextAsync()).Operations.Length);
        Assert.True(options.MaxSessionReplyBytes >= 4 * options.MaxReplyResultBytes);
    }

    [Fact]
    public async Task At_a_distance_further_requests_leave_at_intervals_until_answers_are_overdue()
    {
        var millisecond = TimeSpan.FromMilliseconds(1);
        await AnswerAfterAsync(100 * millisecond);
        var (_, first) = await SubmitAloneAsync("first");
        var (_, second) = await SubmitAloneAsync("second");
        SortedDictionary<long, Sent> later = [];

        for (var now = 0; now < 230; now += 5)
        {
            _ = Submit("a");
            _test.Time.Advance(5 * millisecond);
        }

        await ReceiveAsync(calls: 39);
        foreach (var sent in later.Values.Reverse().Append(second).Append(first).ToList())
            Answer(sent);
        await ReceiveAsync(calls: 46);

        // Twice the latency has room for 13 intervals. The further calls wait for the window.
        Assert.Equal([.. Enumerable.Repeat(3, 13), 7], later.Values.Select(static sent => sent.Operations.Length));

        async Task ReceiveAsync(int calls)
        {
            while (later.Values.Sum(static sent => sent.Operations.Length) < calls)
            {
                var sent = await _test.Transport.NextAsync();
                if (sent.Request.Number > second.Request.Number) // the others are retransmitted
                    later[sent.Request.Number] = sent;
            }
        }
    }

    /// <summary>A read that is under way may have been answered before the query began, so it would miss a write.</summary>
    [Fact]
    public async Task Queries_share_the_next_read_and_only_a_rejected_query_is_ordered()
    {
        var first = await TwoUnansweredReadsAsync();
        Task<OperationAnswer>[] queries = [Query("get"), Query("!b"), Query("c")];
        Assert.False(_test.Transport.TryNext(out _));

        AnswerRead(first);
        var shared = await _test.Transport.NextAsync();
        Assert.Equal(["get", "!b", "c"], shared.Operations);
        Assert.DoesNotContain(queries, static query => query.IsCompleted);
        AnswerRead(shared);
        var ordered = await _test.Transport.NextAsync();
        Answer(ordered);

        Assert.Equal(["!b"], ordered.Operations);
        Assert.Equal(
            ["get Quorum", "Rejected: !b Ordered", "c Quorum"],
            (await Task.WhenAll(queries).InTime()).Select(static outcome => $"{outcome.Result} {outcome.Path}")
        );
    }

    [Fact]
    public async Task A_query_that_was_not_executed_is_read_again()
    {
        var (first, bytes) = (await TwoUnansweredReadsAsync(), _test.Replicas.Options.MaxResultBytes * 2 / 3);
        Task<OperationAnswer>[] queries = [Query($"#{bytes}"), Query($"#{bytes + 1}"), Query("#1")];

        AnswerRead(first);
        AnswerRead(await _test.Transport.NextAsync());
        var again = await _test.Transport.NextAsync();
        AnswerRead(again);

        Assert.True(again.IsRead);
        Assert.Equal(
            [bytes, bytes + 1, 1],
            (await Task.WhenAll(queries).InTime()).Select(static outcome => outcome.Result.Data.Length)
        );
    }

    [Fact]
    public async Task Queries_with_large_results_do_not_wait_for_each_other()
    {
        var large = $"#{_test.Replicas.Options.MaxResultBytes * 2 / 3}";
        var first = Query(large);
        AnswerRead(await _test.Transport.NextAsync());
        await first.InTime();

        for (var i = 0; i < 8; i++)
        {
            _ = Query(large);
            Assert.Equal([large], (await _test.Transport.NextAsync()).Operations);
        }
    }

    [Fact]
    public async Task A_cancelled_or_timed_out_query_does_not_affect_other_queries()
    {
        var first = await TwoUnansweredReadsAsync();
        using var cancel = new CancellationTokenSource();
        var cancelled = _test.Client.QueryAsync(ClientUnderTest.Bytes("a"), cancel.Token);
        var late = _test.Client.QueryAsync(
            ClientUnderTest.Bytes("b"),
            TimeSpan.FromMilliseconds(100),
            TestContext.Current.CancellationToken
        );
        var patient = Query("c");

        _test.Time.Advance(TimeSpan.FromMilliseconds(100));
        await Assert.ThrowsAsync<PbftTimeoutException>(() => late.InTime());
        AnswerRead(first);
        var shared = await _test.Transport.NextAsync();
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled.InTime());
        AnswerRead(shared);

        Assert.Equal(["a", "c"], shared.Operations);
        Assert.Equal("c", ClientUnderTest.Text(await patient.InTime()));
    }

    [Fact]
    public async Task A_small_request_waits_while_the_request_two_before_it_is_unanswered()
    {
        var (_, first) = await _test.SubmitNextAsync();
        var (second, sent) = await _test.SubmitNextAsync();
        Answer(sent);
        await second.InTime();

        _ = _test.Client.SubmitAsync(
            [ClientUnderTest.Bytes("x"), ClientUnderTest.Bytes("y")],
            TestContext.Current.CancellationToken
        );
        Assert.False(_test.Transport.TryNext(out _));
        Answer(first);

        Assert.Equal(["x", "y"], (await _test.Transport.NextAsync()).Operations);
    }

    [Fact]
    public async Task A_bundle_never_shares_a_request()
    {
        var first = await TwoUnansweredAsync();
        _ = Submit("a");
        _ = _test.Client.SubmitAsync(
            [ClientUnderTest.Bytes("x"), ClientUnderTest.Bytes("y")],
            TestContext.Current.CancellationToken
        );
        _ = Submit("b");

        Answer(first);

        Assert.Equal(["a", "b"], (await _test.Transport.NextAsync()).Operations);
    }

    [Fact]
    public async Task A_cancelled_or_timed_out_call_does_not_affect_other_calls()
    {
        var first = await TwoUnansweredAsync();
        using var cancel = new CancellationTokenSource();
        var cancelled = _test.Submit(cancel.Token, "a");
        var hasty = _test.Client.SubmitAsync(
            ClientUnderTest.Bytes("b"),
            TimeSpan.FromMilliseconds(50),
            TestContext.Current.CancellationToken
        );
        var patient = Submit("c");
        Answer(first);
        var shared = await _test.Transport.NextAsync();

        await cancel.CancelAsync();
        _test.Time.Advance(TimeSpan.FromMilliseconds(60));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled.InTime());
        Assert.True((await Assert.ThrowsAsync<PbftTimeoutException>(() => hasty.InTime())).MayHaveExecuted);
        Answer(shared);

        Assert.Equal("c", ClientUnderTest.Text(await patient.InTime()));
    }

    [Fact]
    public async Task A_call_reported_as_not_executed_is_never_sent_in_a_shared_request()
    {
        var first = await TwoUnansweredAsync();
        var hasty = _test.Client.SubmitAsync(
            ClientUnderTest.Bytes("a"),
            TimeSpan.FromMilliseconds(50),
            TestContext.Current.CancellationToken
        );
        _ = Submit("b");
        _test.Transport.State = TransportState.Disconnected;
        Answer(first);

        _test.Time.Advance(TimeSpan.FromMilliseconds(60));
        var failure = await Assert.ThrowsAsync<PbftConnectionException>(() => hasty.InTime());
        _test.Transport.Connect();

        var sent = await _test.Transport.NextAsync();
        for (; !sent.Operations.Contains("b"); sent = await _test.Transport.NextAsync())
            Answer(sent);
        Assert.True(failure.MayHaveExecuted || sent.Operations is ["b"]); // it may have ended during an attempt to send
    }

    /// <summary>
    /// If the whole request were abandoned when one of its calls ends, repeated cancellations of other calls could keep
    /// a call from ever being sent.
    /// </summary>
    [Fact]
    public void An_unsigned_request_is_sent_without_the_calls_that_have_ended()
    {
        PendingCall[] calls =
        [
            .. "abc".Select(name => new PendingCall(
                dispatcher: null!,
                [ClientUnderTest.Bytes($"{name}")],
                default,
                Timeout.InfiniteTimeSpan,
                activity: null,
                trace: default
            )),
        ];
        var request = new OpenRequest(session: null!, number: 1, calls);
        calls[1].SetCanceled(TestContext.Current.CancellationToken);
        request.Waiting--;

        request.Seal();

        Assert.Equal([calls[0], calls[2]], request.Calls);
        Assert.Equal("ac"u8.ToArray(), request.Operations.Select(static operation => operation.Span[0]));
    }

    /// <summary>
    /// Each large result needs most of a request's result limit, and one result exceeds the limit by itself.
    /// </summary>
    [Fact]
    public async Task Each_shared_call_has_the_full_result_limit_and_executes_once()
    {
        var done = new System.Collections.Concurrent.ConcurrentQueue<string>();
        var most = _test.Replicas.Options.MaxResultBytes;
        string[] operations =
        [
            .. Enumerable
                .Range(0, 300)
                .Select(i =>
                    i == 7 ? $"#{most}"
                    : i % 10 == 3 ? $"#{most - 100 - i}"
                    : $"op {i}"
                ),
        ];
        var blocking = await FourUnansweredAsync();
        var calls = operations.Select(Submit).ToArray();
        var largest = 0;
        _test.Transport.Answer = sent =>
        {
            largest = Math.Max(largest, sent.Operations.Length);
            var results = Execute(sent, done.Enqueue);
            return Enumerable
                .Range(0, 2)
                .Select(i => _test.Replicas.Sign(i, sent.Request, ReplyStatus.Executed, results));
        };

        foreach (var sent in blocking)
            Answer(sent);
        var outcomes = await Task.WhenAll(calls).InTime();

        Assert.Equal(_test.Replicas.Options.MaxOperationsPerRequest, largest);
        Assert.Equal([7], Enumerable.Range(0, 300).Where(i => outcomes[i].Result.Status != ExecutionStatus.Done));
        Assert.Equal(
            operations.Where(static (_, i) => i != 7).Order(StringComparer.Ordinal),
            done.Order(StringComparer.Ordinal)
        );
        Assert.Equal(("op 299", most - 103), (ClientUnderTest.Text(outcomes[299]), outcomes[3].Result.Data.Length));
    }

    /// <summary>A full batch cuts its last request anywhere, which says nothing about the cost of the calls.</summary>
    [Theory]
    [InlineData(1, false)]
    [InlineData(int.MaxValue, true)]
    public async Task Requests_shrink_only_if_the_replicas_cut_them_repeatedly(int cuts, bool shrinks)
    {
        const int Executed = 2;
        var blocking = await FourUnansweredAsync();
        var calls = Enumerable.Range(0, 300).Select(i => Submit($"op {i}")).ToArray();
        var sizes = new System.Collections.Concurrent.ConcurrentDictionary<long, int>();
        var first = blocking[^1].Request.Number + 1; // requests are signed concurrently, and arrive in any order
        _test.Transport.Answer = sent =>
        {
            sizes[sent.Request.Number] = sent.Operations.Length;
            var (isCut, done) = (sent.Request.Number - first < cuts, 0);
            var results = Execute(sent, _ => done++, mayRun: () => !isCut || done < Executed);
            return Enumerable
                .Range(0, 2)
                .Select(i => _test.Replicas.Sign(i, sent.Request, ReplyStatus.Executed, results));
        };

        foreach (var sent in blocking)
            Answer(sent);
        await Task.WhenAll(calls).InTime();

        var early = sizes.OrderBy(static sent => sent.Key).Take(25).Select(static sent => sent.Value).ToArray();
        Assert.True(
            shrinks == early.Any(size => size < _test.Replicas.Options.MaxOperationsPerRequest),
            string.Join(' ', early)
        );
    }

    [Fact]
    public async Task Calls_share_a_request_only_as_far_as_they_fit()
    {
        var first = await TwoUnansweredAsync();
        for (var i = 0; i < 3; i++)
            _ = Submit(new string('x', _test.Replicas.Options.MaxRequestBytes / 3));

        Answer(first);

        Assert.Equal(2, (await _test.Transport.NextAsync()).Operations.Length);
    }

    [Fact]
    public async Task Requests_go_to_all_replicas_while_the_connection_to_the_primary_is_lost()
    {
        var (_, first) = await _test.SubmitNextAsync();

        _test.Transport.Lose(0);
        var again = await _test.Transport.NextAsync();
        Answer(again);
        var (_, next) = await _test.SubmitNextAsync();
        Answer(next);
        _test.Transport.Connect(ReplicaSet.Empty.With(new(0)));
        var (_, last) = await _test.SubmitNextAsync();

        Assert.Equal((first.Request, 4, 4, 1), (again.Request, again.To.Count, next.To.Count, last.To.Count));
    }

    [Fact]
    public async Task The_users_of_a_key_take_turns_in_a_request()
    {
        var first = await TwoUnansweredAsync();
        foreach (var user in "aabc")
            _ = Submit(CallOf(user));

        Answer(first);

        Assert.Equal("abca".Select(CallOf), (await _test.Transport.NextAsync()).Operations);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_user_with_slow_or_failing_calls_is_throttled_while_other_users_continue(bool fails)
    {
        var slow = TimeLimits.Turn;
        await CallAsync('a', TimeSpan.Zero);
        for (var call = 0; call < 2; call++)
            await CallAsync('s', fails ? TimeSpan.Zero : slow, fails);

        var paused = Submit(CallOf('s'));
        _test.Time.Advance(1.5 * slow);
        await CallAsync('a', TimeSpan.Zero);
        _test.Time.Advance(0.5 * slow);
        Answer(await _test.Transport.NextAsync());
        await paused.InTime();

        _test.Time.Advance(10 * slow); // ends the probation
        await CallAsync('s', slow);
        await CallAsync('s', slow);
    }

    [Fact]
    public async Task One_stall_of_two_requests_does_not_throttle_their_user()
    {
        await CallAsync('a', TimeSpan.Zero);
        var stalled = Task.WhenAll(Submit(CallOf('s')), Submit(CallOf('s')));
        Sent[] requests = [await _test.Transport.NextAsync(), await _test.Transport.NextAsync()];
        _test.Time.Advance(TimeLimits.Turn);
        Array.ForEach(requests, Answer);
        await stalled.InTime();

        _ = Submit(CallOf('s'));
        _ = Submit(CallOf('s'));

        Assert.True(_test.Transport.TryNext(out _));
        Assert.True(_test.Transport.TryNext(out _));
    }

    [Fact]
    public async Task A_slow_user_is_never_throttled_without_other_users()
    {
        await CallAsync('s', TimeSpan.Zero);
        for (var call = 0; call < 5; call++)
            await CallAsync('s', TimeLimits.Turn);
    }

    [Fact]
    public async Task Reads_do_not_pile_up_behind_reads_that_time_out()
    {
        for (var query = 0; query < 2 + (3 * NearlyFull); query++)
            _ = Query("report");
        for (var read = 0; read < 4; read++)
            Assert.True((await _test.Transport.NextAsync()).IsRead);

        _test.Time.Advance(new PbftClientOptions().RetransmitAfter);

        Assert.False((await _test.Transport.NextAsync()).IsRead);
        while (_test.Transport.TryNext(out var sent))
            Assert.False(sent!.IsRead);
    }

    [Fact]
    public void Signed_calls_are_queued_fairly_by_signer()
    {
        using ECDsa first = ECDsa.Create(ECCurve.NamedCurves.nistP256),
            second = ECDsa.Create(ECCurve.NamedCurves.nistP256);

        Assert.Equal(UserOf(first, "1"), UserOf(first, "2"));
        Assert.NotEqual(UserOf(first, "1"), UserOf(second, "1"));
        Assert.Null(GrainCall.HashUser("e.no token"u8));

        static int? UserOf(ECDsa key, string id) =>
            GrainCall.HashUser(
                ClientUnderTest.Bytes(new CallSigner(key).Sign(new("", "", id, 1, false, GrainCall.WhoAmI)))
            );
    }

    private static string CallOf(char user) =>
        Encoding.UTF8.GetString((GrainCall.WhoAmI with { User = new($"{user}", []) }).Encode());

    /// <summary>Makes a user's call, which must leave at once and alone.</summary>
    private async Task CallAsync(char user, TimeSpan takes, bool fails = false)
    {
        var call = Submit(CallOf(user));
        Assert.True(_test.Transport.TryNext(out var sent));
        Assert.Equal([CallOf(user)], sent!.Operations);
        _test.Time.Advance(takes);
        var results = new OperationResultsBuilder(_test.Replicas.Options);
        results.Start(1);
        results.Add(fails ? ExecutionStatus.NotFinished : ExecutionStatus.Done, []);
        _test.Reply(sent, ReplyStatus.Executed, [0, 1], results.ToArray());
        await call.InTime();
    }

    private Task<OperationAnswer> Submit(string operation) => _test.Submit(operation);

    /// <summary>Sends two requests that stay unanswered, and returns the first.</summary>
    /// <summary>Submits an operation, and returns its request. Skips retransmissions of earlier requests.</summary>
    private async Task<(Task Call, Sent Sent)> SubmitAloneAsync(string operation)
    {
        var call = Submit(operation);
        while (true)
        {
            var sent = await _test.Transport.NextAsync();
            if (sent.Operations[0] == operation)
                return (call, sent);
        }
    }

    /// <summary>Lets the client measure a latency.</summary>
    private async Task AnswerAfterAsync(TimeSpan latency)
    {
        for (var i = 0; i < 20; i++)
        {
            var (call, sent) = await SubmitAloneAsync($"{i}");
            _test.Time.Advance(latency);
            Answer(sent);
            await call.InTime();
        }
    }

    private async Task<Sent> TwoUnansweredAsync()
    {
        var (_, first) = await _test.SubmitNextAsync();
        await _test.SubmitNextAsync();
        return first;
    }

    private async Task<List<Sent>> FourUnansweredAsync()
    {
        List<Sent> unanswered = [];
        foreach (var calls in (int[])[1, 1, NearlyFull, NearlyFull])
        {
            for (var i = 0; i < calls; i++)
                _ = Submit("a");
            unanswered.Add(await _test.Transport.NextAsync());
        }

        return unanswered;
    }

    private async Task<Sent> TwoUnansweredReadsAsync()
    {
        var (_, first) = await _test.QueryAsync();
        await _test.QueryAsync();
        return first;
    }

    private Task<OperationAnswer> Query(string operation) =>
        _test.Client.QueryAsync(ClientUnderTest.Bytes(operation), TestContext.Current.CancellationToken);

    private void AnswerRead(Sent sent)
    {
        for (var replica = 0; replica < 3; replica++)
            _test.Transport.Deliver(
                _test.Replicas.SignRead(
                    replica,
                    sent.Request.Client,
                    sent.Request.Number,
                    Execute(sent, static _ => { })
                )
            );
    }

    private void Answer(Sent sent) => _test.Reply(sent, ReplyStatus.Executed, [0, 1], Execute(sent, static _ => { }));

    /// <summary>
    /// Makes results within the replicas' limits. Each operation is echoed as its result, except that "#5" yields five
    /// bytes, and an operation with "!" is rejected.
    /// </summary>
    private byte[] Execute(Sent sent, Action<string> onDone, Func<bool>? mayRun = null)
    {
        var results = new OperationResultsBuilder(_test.Replicas.Options);
        results.Start(sent.Operations.Length);
        foreach (var operation in sent.Operations)
        {
            results.StartResult();
            try
            {
                if (results.IsFull || mayRun?.Invoke() == false)
                    throw new NotExecutedException();
                var result =
                    operation[0] == '#'
                        ? new byte[int.Parse(operation[1..], CultureInfo.InvariantCulture)]
                        : ClientUnderTest.Bytes(operation);
                System.Buffers.BuffersExtensions.Write(results, result);
                results.EndResult(operation[0] == '!' ? ExecutionStatus.Rejected : ExecutionStatus.Done);
                onDone(operation);
            }
            catch (Exception failure) when (failure is ResultTooLargeException or NotExecutedException)
            {
                results.EndResult(OperationRunner.ResultOf(failure, _test.Replicas.Options).Status, []);
            }
        }

        return results.ToArray();
    }
}
