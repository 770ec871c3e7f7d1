using System.Collections.Concurrent;
using System.Diagnostics;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>
/// Streams, observers, reminders, the outbox and projections keep their promises through the events of a cluster's life.
/// A seed chooses the order of the events, the members that they hit, and the calls. It does not repeat the timing.
/// </summary>
public sealed class LifecycleTests(ITestOutputHelper output)
{
    private const string SeedVariable = "PBFT_LIFECYCLE_SEED";

    private static int? GivenSeed =>
        Environment.GetEnvironmentVariable(SeedVariable) is { Length: > 0 } seed ? int.Parse(seed) : null;

    [Fact]
    [Trait("Category", "Long")]
    public Task Pending_work_survives_each_kind_of_event() =>
        RunAsync(
            GivenSeed ?? 1,
            calls: 4,
            [
                LifeEvent.Upgrade,
                LifeEvent.KillOfAll,
                LifeEvent.Replacement,
                LifeEvent.RecoveryFromBackup,
                LifeEvent.Import,
            ]
        );

    [Fact]
    [Trait("Category", "Nightly")]
    public Task Pending_work_survives_a_long_series_of_events()
    {
        var all = Enum.GetValues<LifeEvent>();
        return RunAsync(GivenSeed ?? Random.Shared.Next(), calls: 40, [.. all, .. all.Except([LifeEvent.Upgrade])]);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("a b", false, false)]
    [InlineData("b a", true, false)]
    [InlineData("a", true, true)]
    [InlineData("a b b", true, true)]
    [InlineData("a c", true, true)]
    public void The_comparison_finds_losses_duplicates_and_violations_of_a_promised_order(
        string received,
        bool isWrongForObserver,
        bool isWrongForReminder
    )
    {
        Assert.Equal(isWrongForObserver, Differs(Feature.Observer));
        Assert.Equal(isWrongForReminder, Differs(Feature.Reminder));

        bool Differs(Feature feature) =>
            new Model()
                .Deliver(feature, "holder", "a")
                .Deliver(feature, "holder", "b")
                .CompareWith(received.Split(' ').Select(text => new Fact(feature, "holder", text)))
                .Exists(difference => difference.Fact.Feature == feature);
    }

    private async Task RunAsync(int seed, int calls, LifeEvent[] events)
    {
        var random = new Random(seed);
        random.Shuffle(events);
        output.WriteLine($"{SeedVariable}={seed} repeats this run: {string.Join(", ", events)}");

        // A silo's thread may still log when the test has ended, and xUnit's output would then throw.
        var log = new ConcurrentQueue<string>();
        var clock = Stopwatch.StartNew();
        try
        {
            await using var run = new LifecycleRun(random, calls, Log);
            await run.RunAsync(events);
        }
        finally
        {
            output.WriteLine(string.Join('\n', log));
        }

        void Log(string line) => log.Enqueue($"{clock.Elapsed.TotalSeconds:F2} {line}");
    }
}
