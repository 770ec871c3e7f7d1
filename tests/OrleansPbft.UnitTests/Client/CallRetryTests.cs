namespace OrleansPbft.Client.Tests;

/// <summary>A call with an id ends with the outcome of that id, or says that the outcome is unknown.</summary>
public sealed class CallRetryTests
{
    private readonly SkippingTime _time = new();
    private int _attempts;

    /// <summary>The code of a failure, and how many attempts a call gets if each ends with it.</summary>
    public static TheoryData<string, int> Causes =>
        new()
        {
            { "no-quorum", 4 },
            { "busy", 4 },
            { "unreachable", 4 },
            { "session-lost", 4 },
            { "result-dropped", 4 },
            { "not-executed", 4 },
            { "not-listed", 1 },
            { "not-agreed", 1 },
            { "not-finished", 1 },
            { "rejected", 1 },
            { "failed", 1 },
            { "index-not-ready", 1 },
            { "migration-pending", 1 },
        };

    private static PbftException[] Failures =>
        [
            new PbftTimeoutException("", mayHaveExecuted: false),
            new PbftBusyException("", TimeSpan.Zero, mayHaveExecuted: false),
            new PbftConnectionException("", mayHaveExecuted: false),
            new PbftSessionLostException(""),
            new PbftResultDroppedException(new(7)),
            new PbftNotListedException(new ClientId(1), mayHaveExecuted: false),
            new PbftIndexNotReadyException(""),
            new PbftMigrationPendingException(""),
            .. Enum.GetValues<ExecutionStatus>().Select(static status => new PbftOperationException(status, "")),
        ];

    [Theory, MemberData(nameof(Causes))]
    public async Task The_failure_of_an_attempt_leaves_the_outcome_unknown(string code, int attempts)
    {
        var cause = Failures.First(failure => failure.Code == code);

        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => RunAsync("a", () => throw cause));

        Assert.Equal(("a", true, cause), (unknown.CallId, unknown.MayHaveExecuted, unknown.InnerException));
        Assert.Equal(attempts, _attempts);
    }

    [Fact]
    public async Task A_final_failure_ends_the_attempts()
    {
        var declined = new PbftOperationException(ExecutionStatus.Rejected, "") { IsFinal = true };

        var thrown = await Assert.ThrowsAsync<PbftOperationException>(() =>
            RunAsync("a", () => throw (_attempts == 1 ? Failures[0] : declined))
        );

        Assert.Equal((declined, 2), (thrown, _attempts));
    }

    [Fact]
    public async Task No_attempt_begins_after_the_shortest_retention()
    {
        await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => RunAsync("a", () =>
            {
                _time.Elapsed += new PbftClientOptions().RequestTimeout;
                throw Failures[0];
            }));

        Assert.Equal(3, _attempts);
    }

    [Fact]
    public async Task A_call_without_an_id_is_not_repeated()
    {
        await Assert.ThrowsAsync<PbftTimeoutException>(() => RunAsync(id: null, static () => throw Failures[0]));

        Assert.Equal(1, _attempts);
    }

    private Task<int> RunAsync(string? id, Func<int> attempt) =>
        CallRetry.RunAsync(
            id,
            () =>
            {
                _attempts++;
                return Task.FromResult(attempt());
            },
            _time,
            TestContext.Current.CancellationToken
        );

    private sealed class SkippingTime : TimeProvider
    {
        public TimeSpan Elapsed { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Elapsed.Ticks;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Elapsed += dueTime;
            return base.CreateTimer(callback, state, TimeSpan.Zero, period);
        }
    }
}
