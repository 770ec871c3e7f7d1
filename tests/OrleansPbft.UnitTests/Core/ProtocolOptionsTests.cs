namespace OrleansPbft.Core.Tests;

/// <summary>
/// Each invalid option, or contradiction between options, is reported in a sentence that names it. Values at the limits
/// are valid.
/// </summary>
public sealed class ProtocolOptionsTests
{
    private const int Mebi = 1 << 20;

    private static readonly ProtocolOptions Default = new() { Cluster = new(4) };

    /// <summary>
    /// For each option: which other options are set, how it is set, and its smallest and largest valid value.
    /// </summary>
    private static readonly (
        string Name,
        ProtocolOptions With,
        Func<ProtocolOptions, long, ProtocolOptions> Set,
        long? Least,
        long? Most
    )[] Rows =
    [
        // CheckpointInterval has no maximum of its own, because LogWindow limits it.
        ("CheckpointInterval", Default, static (o, v) => o with { CheckpointInterval = (int)v }, 1, null),
        (
            "LogWindow",
            Default with
            {
                CheckpointInterval = 8,
            },
            static (o, v) => o with { LogWindow = (int)v },
            16,
            16_384
        ),
        ("MaxBatchSize", Default, static (o, v) => o with { MaxBatchSize = (int)v }, 1, 65_535),
        ("Pipeline", Default, static (o, v) => o with { Pipeline = (int)v }, 1, 256),
        ("MaxSessions", Default, static (o, v) => o with { MaxSessions = (int)v }, 1, 1_000_000),
        ("SessionWindow", Default, static (o, v) => o with { SessionWindow = (int)v }, 1, 1024),
        (
            "MaxOperationsPerRequest",
            Default with
            {
                MaxResultBytes = Mebi,
                MaxSessionReplyBytes = 2 * Mebi,
            },
            static (o, v) => o with { MaxOperationsPerRequest = (int)v },
            1,
            65_535
        ),
        (
            "MaxRequestBytes",
            Default with
            {
                MaxBatchBytes = 128 * Mebi,
                MaxPendingBytes = 128 * Mebi,
            },
            static (o, v) => o with { MaxRequestBytes = (int)v },
            1024,
            64 * Mebi
        ),
        (
            "MaxResultBytes",
            Default with
            {
                MaxOperationsPerRequest = 1,
                MaxSessionReplyBytes = 256 * Mebi,
            },
            static (o, v) => o with { MaxResultBytes = (int)v },
            1024,
            64 * Mebi
        ),
        (
            "MaxResultBytes",
            Default with
            {
                MaxSessionReplyBytes = 256 * Mebi,
            },
            static (o, v) => o with { MaxResultBytes = (int)v },
            OperationResults.MinBytes(1024),
            64 * Mebi
        ),
        (
            "MaxBatchBytes",
            Default with
            {
                MaxRequestBytes = 5000,
            },
            static (o, v) => o with { MaxBatchBytes = (int)v },
            5000,
            128 * Mebi
        ),
        (
            "MaxSessionReplyBytes",
            Default with
            {
                MaxResultBytes = 100_000,
            },
            static (o, v) => o with { MaxSessionReplyBytes = (int)v },
            200_000,
            256 * Mebi
        ),
        ("MaxPendingRequests", Default, static (o, v) => o with { MaxPendingRequests = (int)v }, 1, 1_000_000),
        (
            "MaxPendingBytes",
            Default with
            {
                MaxRequestBytes = 5000,
            },
            static (o, v) => o with { MaxPendingBytes = (int)v },
            5000,
            null
        ),
        ("MaxBatchDelay", Default, static (o, v) => o with { MaxBatchDelay = new(v) }, 0, null),
        (
            "MaxBatchDelay",
            Default with
            {
                RequestTimeout = Seconds(9),
            },
            static (o, v) => o with { MaxBatchDelay = new(v) },
            0,
            Seconds(1).Ticks
        ),
        ("BusyRetryAfter", Default, static (o, v) => o with { BusyRetryAfter = new(v) }, 1, Seconds(60).Ticks),
        ("RequestTimeout", Default, static (o, v) => o with { RequestTimeout = new(v) }, null, Seconds(3600).Ticks),
        (
            "StatusInterval",
            Default with
            {
                HeartbeatInterval = Seconds(90),
            },
            static (o, v) => o with { StatusInterval = new(v) },
            1,
            Seconds(60).Ticks
        ),
        (
            "HeartbeatInterval",
            Default with
            {
                StatusInterval = Seconds(1),
            },
            static (o, v) => o with { HeartbeatInterval = new(v) },
            Seconds(1).Ticks,
            Seconds(3600).Ticks
        ),
        (
            "ViewChangeTimeout",
            Default with
            {
                MaxViewChangeTimeout = Seconds(7),
            },
            static (o, v) => o with { ViewChangeTimeout = new(v) },
            1,
            Seconds(7).Ticks
        ),
        (
            "MaxViewChangeTimeout",
            Default,
            static (o, v) => o with { MaxViewChangeTimeout = new(v) },
            null,
            Seconds(3600).Ticks
        ),
        (
            "PrimaryTerm",
            Default,
            static (o, v) => o with { PrimaryTerm = new(v) },
            Seconds(0.1).Ticks,
            TimeSpan.TicksPerDay
        ),
        (
            "SilenceTimeout",
            Default,
            static (o, v) => o with { SilenceTimeout = new(v) },
            Seconds(0.03).Ticks,
            Seconds(3600).Ticks
        ),
        ("MaxTimestampSkew", Default, static (o, v) => o with { MaxTimestampSkew = new(v) }, 1, Seconds(3600).Ticks),
    ];

    [Fact]
    public void The_default_options_are_valid() => Assert.Empty(Default.Problems());

    [Fact]
    public void The_smallest_and_largest_values_are_valid_and_none_beyond_them()
    {
        foreach (var (name, with, set, least, most) in Rows)
        {
            if (least is { } low)
            {
                Assert.True(
                    set(with, low).Problems().Count == 0,
                    $"{name} = {low}: {string.Join(" ", set(with, low).Problems())}"
                );
                ExpectProblem(name, set(with, low - 1));
            }

            if (most is { } high)
            {
                Assert.True(
                    set(with, high).Problems().Count == 0,
                    $"{name} = {high}: {string.Join(" ", set(with, high).Problems())}"
                );
                ExpectProblem(name, set(with, high + 1));
            }
        }
    }

    /// <summary>Values outside an option's own range, apart from contradictions with other options.</summary>
    [Fact]
    public void Each_option_has_its_own_range()
    {
        ExpectProblem("CheckpointInterval", Default with { CheckpointInterval = 65_537 });
        ExpectNone("CheckpointInterval", Default with { CheckpointInterval = 65_536 });
        ExpectProblem("RequestTimeout", Default with { RequestTimeout = Default.MaxBatchDelay });
        ExpectNone("RequestTimeout", Default with { RequestTimeout = Default.MaxBatchDelay + new TimeSpan(1) });
    }

    [Fact]
    public void All_problems_are_reported_at_once()
    {
        var problems = (Default with { MaxBatchSize = 0, Pipeline = 0, MaxPendingRequests = 0 }).Problems();

        Assert.Equal(
            ["MaxBatchSize", "Pipeline", "MaxPendingRequests"],
            problems.Select(static problem => problem.Split(' ')[0])
        );
    }

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    private static void ExpectProblem(string name, ProtocolOptions options) =>
        Assert.True(Names(options, name), $"{name}: {string.Join(" ", options.Problems())}");

    private static void ExpectNone(string name, ProtocolOptions options) =>
        Assert.False(Names(options, name), $"{name}: {string.Join(" ", options.Problems())}");

    private static bool Names(ProtocolOptions options, string name) =>
        options.Problems().Any(problem => problem.StartsWith($"{name} (", StringComparison.Ordinal));
}
