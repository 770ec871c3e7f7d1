using static OrleansPbft.Core.ReplyStatus;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A request is executed at most once. No session is removed before its expiry, and nothing executes in it afterwards.
/// </summary>
/// <remarks>Times are in seconds after noon. The table has room for 64 sessions, so 2 count as nearly empty.</remarks>
public sealed class SessionTableTests
{
    private static readonly ProtocolOptions Options = new()
    {
        Cluster = new(4),
        MaxSessions = 64,
        SessionWindow = 4,
        MaxOperationsPerRequest = 1,
        MaxResultBytes = 1024,
        MaxSessionReplyBytes = 1024,
    };

    private readonly RecordingService _service = new();
    private ReplicatedState _state;

    public SessionTableTests() => _state = new(Options, new(42), _service);

    [Fact]
    public void The_first_executed_request_creates_the_session_whatever_its_number()
    {
        Assert.Equal([AboveWindow], Run(0, Ask(expiry: 120, number: 5)));
        Assert.Equal(0, _state.Sessions);

        Assert.Equal([Executed, Executed], Run(0, Ask(expiry: 120, number: 4), Ask(expiry: 120, number: 1)));
        Assert.Equal(1, _state.Sessions);
    }

    [Fact]
    public void An_expiry_beyond_ten_minutes_is_refused_until_that_time_comes()
    {
        Assert.Equal([Executed, ExpiryTooFar], Run(0, Ask(expiry: 600), Ask(expiry: 601)));
        Assert.Null(Answer(Ask(expiry: 601)));

        Assert.Equal([Executed], Run(1, Ask(expiry: 601)));
    }

    [Fact]
    public void An_expired_session_executes_nothing_but_still_returns_cached_results()
    {
        Assert.Equal([Executed], Run(119.999, Ask(expiry: 120)));

        Assert.Equal(
            [Executed, SessionExpired, SessionExpired],
            Run(120, Ask(expiry: 120), Ask(expiry: 120, number: 2), Ask(expiry: 120, client: 2))
        );
        Assert.Equal([SessionExpired], Run(100, Ask(expiry: 120, number: 2))); // the next primary's clock is behind
        Assert.Single(_service.Applied);
    }

    [Fact]
    public void An_expired_session_is_remembered_for_five_minutes_and_a_replay_never_executes()
    {
        Run(0, Ask(expiry: 120), Ask(expiry: 600, client: 2), Ask(expiry: 600, client: 3));
        Assert.Equal([Executed], Run(419, Ask(expiry: 120)));

        // The second session expired less than five minutes ago, so the table would still know it if it had ever been
        // used.
        Assert.Equal([SessionUnknown, SessionExpired], Run(420, Ask(expiry: 120), Ask(expiry: 121)));
        Assert.Equal((2, 3), (_state.Sessions, _service.Applied.Count));
    }

    [Fact]
    public void After_an_outage_of_a_day_a_nearly_empty_table_still_knows_the_outcomes()
    {
        Run(0, Ask(expiry: 100), Ask(expiry: 110), Ask(expiry: 120));

        Assert.Equal(
            [SessionUnknown, Executed, Executed, SessionExpired, SessionExpired],
            Run(
                86_400,
                Ask(expiry: 100),
                Ask(expiry: 110),
                Ask(expiry: 120),
                Ask(expiry: 120, number: 2),
                Ask(expiry: 200)
            )
        );
        Assert.Equal(3, _service.Applied.Count);
    }

    [Fact]
    public void A_client_may_have_a_quarter_of_the_sessions()
    {
        Assert.Equal(
            [.. Enumerable.Repeat(Executed, 16), Busy],
            Run(0, [.. Enumerable.Range(100, 17).Select(static expiry => Ask(expiry))])
        );
        Assert.Null(Answer(Ask(expiry: 116)));
        Assert.Equal(
            [Executed, Executed, Busy],
            Run(99, Ask(expiry: 100, number: 2), Ask(expiry: 116, client: 2), Ask(expiry: 116))
        );

        Assert.Equal([Busy], Run(399, Ask(expiry: 500)));
        Assert.Equal([Executed, Busy], Run(400, Ask(expiry: 500), Ask(expiry: 501)));
    }

    [Fact]
    public void A_full_table_evicts_a_session_five_minutes_after_its_expiry()
    {
        Request[] all = [.. Enumerable.Range(1, 64).Select(static client => Ask(expiry: 100 + client, client))];
        Run(0, all);
        Assert.Equal([Busy], Run(400, Ask(expiry: 600, client: 99)));

        Assert.Equal([Executed, Busy], Run(401, Ask(expiry: 600, client: 99), Ask(expiry: 600, client: 98)));
        Assert.Equal([SessionUnknown, .. Enumerable.Repeat(Executed, 63)], Run(401, all));
        Assert.Equal((64, 65), (_state.Sessions, _service.Applied.Count));
    }

    [Fact]
    public void Short_sessions_of_others_do_not_shorten_the_retention()
    {
        Run(0, Ask(expiry: 10));

        for (var now = 1; now < 300; now++)
            Run(now, [.. Enumerable.Range(2, 8).Select(client => Ask(expiry: now + 1, client))]);

        Assert.Equal([Executed, SessionExpired], Run(309, Ask(expiry: 10), Ask(expiry: 10, number: 2)));
    }

    [Fact]
    public void When_results_exceed_those_of_32_full_sessions_the_oldest_large_ones_are_dropped()
    {
        _state = new(
            Options with
            {
                MaxSessions = 4096,
                MaxSessionReplyBytes = 32 << 10,
                CheckpointInterval = 1,
            },
            new(42),
            _service
        );
        var small = Ask(expiry: 99);
        Request[] large =
        [
            .. Enumerable
                .Range(1, 1100)
                .Select(static client => Ask(expiry: 100 + (client / 10), client, operation: "say 1000")),
        ];
        Run(0, [small, .. large[..1000]]);
        Assert.All(large[..1000], request => Assert.Equal(Executed, Answer(request)));
        var copy = Restored();

        Execute(copy, Make.Batch(At(1), large[1000..]));
        Run(1, large[1000..]);

        var dropped = large.TakeWhile(request => Answer(request) == ResultDropped).Count();
        Assert.Equal(63, dropped); // no more than necessary
        Assert.All([small, .. large[dropped..]], request => Assert.Equal(Executed, Answer(request)));
        Assert.Equal(copy.ComputeDigest(), _state.ComputeDigest());
        Assert.Equal([ResultDropped], Run(2, large[0]));
        Assert.Equal(1101, _service.Applied.Count);
    }

    [Fact]
    public void The_client_with_the_most_results_loses_them_first()
    {
        _state = new(Options with { MaxSessions = 8192, MaxSessionReplyBytes = 4096 }, new(42), _service);
        var honest = Ask(expiry: 99, client: 1, operation: "say 1000");
        Run(0, honest);

        Request[] greedy =
        [
            .. Enumerable
                .Range(0, 1100)
                .Select(static i => Ask(expiry: 100 + (i / 3), client: 2 + (i % 3), operation: "say 1000")),
        ];
        Run(0, greedy[..1000]);
        Run(1, greedy[1000..]);

        Assert.Equal(Executed, Answer(honest));
        Assert.Contains(greedy, request => Answer(request) == ResultDropped);
    }

    /// <summary>
    /// One replica restores itself from a snapshot again and again. It must rebuild all that is not in the table, such
    /// as the quotas.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_restored_table_makes_the_same_decisions_and_no_replay_executes_twice()
    {
        HashSet<ReplyStatus> seen = [];
        for (var seed = 0; seed < 10; seed++)
        {
            var (random, service, now) = (new Random(seed), new RecordingService(), 0);
            _state = new(Options with { CheckpointInterval = 1 }, new(42), service);
            var copy = Restored();
            List<Request> sent = [];
            for (var step = 0; step < 300; step++)
            {
                now += random.Next(50) == 0 ? 400 : random.Next(4);
                for (var i = 0; i < 3; i++)
                    sent.Add(
                        Ask(
                            (now / 10 * 10) + (10 * random.Next(-2, 64)),
                            1 + random.Next(1 + (seed % 6)),
                            1 + random.Next(5)
                        )
                    );
                var batch = Make.Batch(At(now - random.Next(5)), [.. sent[^3..], sent[random.Next(sent.Count)]]);

                ReplyStatus[] statuses = [.. Execute(_state, batch).Select(static reply => reply.Status)];

                Assert.Equal(statuses, Execute(copy, batch).Select(static reply => reply.Status));
                Assert.Equal(_state.ComputeDigest(), copy.ComputeDigest());
                seen.UnionWith(statuses);
                if (random.Next(10) == 0)
                    copy = Restored();
            }

            Assert.Distinct(service.Applied);
        }

        Assert.Superset(
            new HashSet<ReplyStatus> { Executed, SessionExpired, SessionUnknown, ExpiryTooFar, Busy, AboveWindow },
            seen
        );
    }

    [Theory]
    [InlineData(1, SessionUnknown)]
    [InlineData(500, SessionExpired)]
    [InlineData(5000, ExpiryTooFar)]
    internal void A_refused_session_is_told_the_agreed_time_rounded_down_to_ten_seconds(int expiry, ReplyStatus status)
    {
        Run(0, Ask(expiry: 1), Ask(expiry: 2), Ask(expiry: 3));

        var reply = Assert.Single(Execute(_state, Make.Batch(At(1009.9), Ask(expiry))));

        Assert.Equal((status, At(1000)), (reply.Status, AgreedTimeEncoding.Decode(reply)));
    }

    /// <summary>
    /// Programs that share one key come and go, more of them than the table holds. Some pause for up to an hour.
    /// </summary>
    [Fact]
    public void Clients_that_join_leave_and_pause_never_get_an_unknown_outcome_or_wait()
    {
        _state = new(Options with { MaxSessions = 768 }, new(42), _service);
        var random = new Random(1);
        List<(SessionIdSource Ids, SessionId Session, int Client, int Skew)> programs = [];
        var (calls, expired) = (0, 0);
        for (var now = 0; now < 3600; now += 2)
        {
            // One key with a right clock, and many whose clocks are up to five minutes wrong.
            programs.Add(
                now % 4 == 0
                    ? (new(Options.MaxSessionLifetime), SessionId.None, 1, 0)
                    : (new(Options.MaxSessionLifetime), SessionId.None, now, random.Next(-300, 301))
            );
            Call(programs.Count - 1, now);
            if (now % 4 == 0)
                Call(random.Next(programs.Count), now);
        }

        Assert.Equal(calls, _service.Applied.Count);
        Assert.InRange(expired, 100, calls);

        void Call(int index, int now)
        {
            var (ids, session, client, skew) = programs[index];
            var wallTime = At(now + skew);
            var isNew = ids.IsAboutToExpire(session, wallTime);
            if (isNew)
                session = ids.Next(wallTime, ++calls);
            else
                calls++;
            var reply = Send(isNew ? 1 : 2);
            if (reply.Status == SessionExpired)
            {
                expired++;
                ids.Learn(reply, wallTime);
                session = ids.Next(wallTime, calls);
                reply = Send(1);
            }

            Assert.Equal(Executed, reply.Status);
            programs[index] = (ids, isNew ? session : SessionId.None, client, skew);

            Reply Send(int number) =>
                Execute(
                    _state,
                    Make.Batch(At(now), new Request(new(Make.Client(client), session, number), [new byte[1]], default))
                )[0];
        }
    }

    private static Instant At(double seconds) => Make.Noon.Plus(TimeSpan.FromSeconds(seconds));

    private static Request Ask(int expiry, int client = 1, int number = 1, string? operation = null) =>
        new(
            new(Make.Client(client), SessionId.Create(At(expiry), random: 0), number),
            [Make.Bytes(operation ?? $"{client}/{expiry}/{number}")],
            default
        );

    private static Reply[] Execute(ReplicatedState state, Batch batch)
    {
        var output = new EffectBuffer();
        state.Execute(state.LastExecuted.Next, batch, View.Initial, new(0), output);
        return [.. output.Effects.ToArray().Select(static effect => effect.ReplyMessage)];
    }

    private ReplyStatus[] Run(double now, params Request[] requests) =>
        [.. Execute(_state, Make.Batch(At(now), requests)).Select(static reply => reply.Status)];

    /// <summary>What a replica answers without ordering the request.</summary>
    private ReplyStatus? Answer(Request request) => _state.Answer(request, View.Initial, new(0))?.Status;

    private ReplicatedState Restored()
    {
        var copy = new ReplicatedState(_state.Options, new(42), new RecordingService());
        Assert.True(copy.Restore(_state.TakeSnapshot()));
        return copy;
    }
}
