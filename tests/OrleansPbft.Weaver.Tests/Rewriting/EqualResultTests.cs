using System.Collections.Immutable;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using OrleansPbft.Tests;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Calls that would depend on ICU, the time zone, the processor or the log level give one result.</summary>
public sealed partial class EqualResultTests
{
    private static readonly string[] People = ["alice", "Bob"];
    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;

    // ICU puts alice first, and ignores a soft hyphen.
    private static readonly Dictionary<string, (object Expected, Func<object?> Work)> Cases = new()
    {
        ["tuple key"] = ("Bob", static () => People.OrderBy(static name => (1, name)).First()),
        ["second key"] = ("Bob", static () => People.OrderBy(static _ => 1).ThenBy(static name => name).First()),
        ["selected minimum"] = ("Bob", static () => People.Min(static name => name)),
        ["maximum"] = ("alice", static () => People.Max()),
        ["default comparer"] = ("Bob", static () => People.Order(Comparer<string>.Default).First()),
        ["type argument"] = ("Bob", static () => Sorted(People)[0]),
        ["constraint"] = ("Bob", static () => Smaller(People[0], People[1])),
        ["sorted set"] = ("Bob", static () => new SortedSet<string>(People).Min),
        ["immutable set"] = ("Bob", static () => ImmutableSortedSet.Create("alice", "Bob").Min),
        ["CompareTo"] = (1, static () => People[0].CompareTo(People[1])),
        ["StartsWith"] = (false, static () => "\u00ADa".StartsWith(People[0][..1])),
        ["comparison"] = (-1, static () => "a\u00ADb".IndexOf("ab", StringComparison.InvariantCulture)),
        ["NaN"] = ("000000000000F8FF", static () =>
            Convert.ToHexString(BitConverter.GetBytes(double.CopySign(double.NaN, 1)))
        ),
        ["single NaN"] = ("0000C0FF", static () =>
            Convert.ToHexString(BitConverter.GetBytes(float.CopySign(float.NaN, 1)))
        ),
        ["message"] = ("a\nb", static () => new InvalidOperationException("a\r\nb").Message),
        ["local time of the host"] = (DateTime.UnixEpoch, static () =>
            DateTime.UnixEpoch.ToLocalTime().ToUniversalTime()
        ),
        ["line"] = ("a1\n", static () => new StringBuilder().AppendLine($"a{People.Length - 1}").ToString()),
        ["parsed offset"] = (TimeSpan.Zero, static () =>
            DateTimeOffset.ParseExact("2030-03-01", "yyyy-MM-dd", Invariant).Offset
        ),
        ["adjusted offset"] = (0, static () =>
            DateTimeOffset.Parse("2030-03-01", Invariant, DateTimeStyles.AdjustToUniversal).Hour
        ),
        ["parsed time"] = ("2030-03-01T08:00:00.0000000Z", static () =>
            DateTime.Parse("2030-03-01T10:00+02:00").ToString("o")
        ),
        ["no year"] = (false, static () => DateTimeOffset.TryParse("03-01", out _)),
        ["universal time"] = (0, static () => new DateTime(2030, 3, 1).ToUniversalTime().Hour),
        ["local kind"] = (DateTimeKind.Utc, static () => new DateTime(1, DateTimeKind.Local).Kind),
        ["sum"] = (0, static () =>
            Enumerable.Range(0, 256).Select(static i => 200_000_000 * (1 - (i % 2 * 2))).ToList().Sum()
        ),
    };

    private static readonly Dictionary<string, Func<object>> Refused = new()
    {
        ["without a year"] = static () => DateOnly.ParseExact("03-01", "MM-dd"),
        ["time zone"] = static () => $"{new DateTime(2030, 3, 1):zzz}",
        ["stack trace"] = static () => $"{new InvalidOperationException()}",
        ["has not completed"] = static () =>
            Task.Delay(60_000).ContinueWith(static _ => 1, TaskScheduler.Default).Result,
    };

    // A machine in UTC would give the expected times without the weaver. Windows ignores this variable.
    static EqualResultTests()
    {
        Environment.SetEnvironmentVariable("TZ", "Europe/Berlin");
        TimeZoneInfo.ClearCachedData();
    }

    public static TheoryData<string> Names => [.. Cases.Keys];

    public static TheoryData<string> Reasons => [.. Refused.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void The_result_is_the_same_on_every_machine(string name) =>
        Assert.Equal(Cases[name].Expected, Metered.Run(Cases[name].Work).Result);

    [Theory]
    [MemberData(nameof(Reasons))]
    public void Unsafe_arguments_fail_the_call_at_run_time(string reason) =>
        Assert.Contains(reason, Assert.Throws<OperationRejectedException>(() => Metered.Run(Refused[reason])).Message);

    [Fact]
    public void Outside_of_a_call_woven_code_behaves_like_ordinary_code() =>
        Assert.Equal(
            [DateTimeKind.Local, "a\r\nb", true],
            [Cases["local kind"].Work(), Cases["message"].Work(), Cases["no year"].Work()]
        );

    /// <summary>
    /// Shows that ICU and the time zone are in effect in this process. Otherwise the other test cases would pass
    /// without the weaver.
    /// </summary>
    [Fact]
    public void Outside_of_a_call_ICU_and_the_time_zone_decide()
    {
        Requires.Unix("the variable TZ");
        if (!TimeZoneInfo.TryFindSystemTimeZoneById("Europe/Berlin", out _))
            Requires.Missing("tzdata", "Install that package.");
        if (CultureInfo.GetCultures(CultureTypes.SpecificCultures).Length <= 1)
            Requires.Missing("icu", "Install ICU, and unset DOTNET_SYSTEM_GLOBALIZATION_INVARIANT.");

        Assert.Equal(["alice", TimeSpan.FromHours(1)], [Cases["tuple key"].Work(), Cases["parsed offset"].Work()]);
    }

    [Fact]
    public void Continuations_stay_in_the_call()
    {
        var (source, context, outer) = (new TaskCompletionSource<int>(), new Context(), SynchronizationContext.Current);
        var ran = new List<string>();

        SynchronizationContext.SetSynchronizationContext(context);
        Metered.Count(() =>
        {
            Task plain = source.Task;
            _ = plain.ContinueWith(_ =>
            {
                Note("action");
            });
            _ = plain.ContinueWith(_ => Note("function"));
            _ = source.Task.ContinueWith(task =>
            {
                Note(task.Exception!.InnerException!.Message);
            });
            _ = source.Task.ContinueWith(_ => Note("typed function"));
            _ = AwaitAsync();
            source.SetException(new InvalidOperationException("failure"));
        });
        SynchronizationContext.SetSynchronizationContext(outer);

        Assert.Equal(["action", "await", "failure", "function", "typed function"], ran.Order());

        int Note(string name)
        {
            ran.Add(GrainMeter.IsReplicated ? name : "outside");
            return 0;
        }

        async Task AwaitAsync()
        {
            await source.Task.ContinueWith(static _ => { }).ConfigureAwait(false);
            Note("await");
        }
    }

    [Fact]
    public void A_sink_that_fails_is_traced_and_does_not_fail_the_call()
    {
        using var traced = new StringWriter();
        using var listener = new TextWriterTraceListener(traced);
        Trace.Listeners.Add(listener);

        Metered.Count(static () => LogBid(new Logger(LogLevel.Debug) { IsBroken = true }, new(5)));
        Trace.Listeners.Remove(listener);

        Assert.Contains("The disk is full.", traced.ToString());
    }

    [Fact]
    public void The_log_level_changes_neither_results_nor_steps()
    {
        var (quiet, verbose) = (new Logger(LogLevel.Information), new Logger(LogLevel.Debug));

        var (first, second) = (Metered.Run(() => Log(quiet)), Metered.Run(() => Log(verbose)));

        Assert.Equal(("alice3,Bob4", first.Count.Steps), (second.Result, second.Count.Steps));
        Assert.Equal(second.Result, first.Result);
        Assert.Empty(quiet.Lines);
        Assert.Equal(["alice1, Bob2", "Bid { Cents = 5 }"], verbose.Lines);

        static string Log(ILogger logger)
        {
            var calls = 0;
            var ids = People.Select(name => name + ++calls);
            logger.LogDebug("{Ids}", ids);
            LogBid(logger, new(5));
            return string.Join(',', ids);
        }
    }

    [Fact]
    public void The_first_access_to_options_costs_as_much_as_later_accesses()
    {
        var options = new OptionsManager<StringBuilder>(
            new OptionsFactory<StringBuilder>(
                [new ConfigureOptions<StringBuilder>(static text => text.Append('x', 1000))],
                []
            )
        );

        Assert.Equal(Steps(options), Steps(options));

        static int Steps(IOptions<StringBuilder> options) => Metered.Run(() => options.Value).Count.Steps;
    }

    [LoggerMessage(LogLevel.Debug, "{Bid}")]
    private static partial void LogBid(ILogger logger, Bid bid);

    private static List<T> Sorted<T>(IEnumerable<T> all) => [.. all.Order()];

    private static T Smaller<T>(T left, T right)
        where T : IComparable<T> => left.CompareTo(right) <= 0 ? left : right;

    private sealed record Bid(long Cents);

    private sealed class Context : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => d(state);
    }

    private sealed class Logger(LogLevel minimum) : ILogger
    {
        public bool IsBroken { get; init; }

        public List<string> Lines { get; } = [];

        public bool IsEnabled(LogLevel logLevel) => logLevel >= minimum;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (IsBroken)
                throw new IOException("The disk is full.");
            if (IsEnabled(logLevel))
                Lines.Add(formatter(state, exception));
        }
    }
}
