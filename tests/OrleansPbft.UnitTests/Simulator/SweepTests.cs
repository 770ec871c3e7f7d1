using System.Globalization;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// Checks agreement, validity, at-most-once, linearizability and limited memory, whatever the network and up to f
/// faulty replicas do. Checks liveness once the network works (PBFT 3). One failing seed fails the sweep, and the
/// message says how to replay it.
/// </summary>
[Trait("Category", "Sweep")]
public sealed class SweepTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 64;

    /// <summary>A shorter sweep, such as CI's, need not cover every case.</summary>
    private const int SeedsForCoverage = 200;

    [Fact]
    [Trait("Category", "Long")]
    public void Many_seeds_keep_every_property_and_cover_every_case()
    {
        var seeds = NewSeeds.Count("PBFT_SIM_SEEDS", SeedsByDefault);

        var mustCover = seeds >= SeedsForCoverage;
        var total = NewSeeds.Run(output, seeds, PlanChanges.None, report => mustCover && report.Missing.Count > 0);

        if (mustCover)
            Assert.Empty(total.Missing);
    }

    /// <summary>A replica that loses its disk votes again at once, as one of the f faulty replicas.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public void The_cluster_survives_replicas_that_lose_their_disks()
    {
        var seeds = NewSeeds.Count("PBFT_SIM_SEEDS", SeedsForCoverage) / 4;

        var total = NewSeeds.Run(output, seeds, new() { LosesDisk = true }, static report =>
            report[Occurrence.DisksLost] == 0
        );

        // In most plans no disk is lost, because f replicas are faulty already or the window is too large.
        Assert.True(total[Occurrence.DisksLost] >= seeds / 20, $"{total[Occurrence.DisksLost]} of {seeds}");
    }

    /// <summary>No false alarms: the run fails if a correct replica leaves the first view.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void No_single_backup_or_client_can_get_a_healthy_primary_replaced()
    {
        var seeds = NewSeeds.Count("PBFT_SIM_SEEDS", SeedsByDefault) / 2;
        Occurrence[] tried =
        [
            Occurrence.ClientAskedBackupsOnly,
            Occurrence.ProcessesPaused,
            Occurrence.ClientRetransmissions,
            Occurrence.LaterViewsClaimed,
        ];

        var total = NewSeeds.Run(output, seeds, new() { IsCalm = true }, report =>
            tried.Any(occurrence => report[occurrence] == 0)
        );

        Assert.All(tried, occurrence => Assert.NotEqual(0, total[occurrence]));
    }

    /// <summary>The same seed gives the same run, event for event, so a printed failure can be replayed.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public void The_same_seed_gives_the_same_run(ulong seed)
    {
        var first = SimulationRun.Execute(seed);
        var second = SimulationRun.Execute(seed);

        Assert.Equal(first, second);
        Assert.NotEqual(first.TraceHash, SimulationRun.Execute(seed + 1000).TraceHash);
    }

    /// <summary>Real signatures differ from run to run, but no event depends on them.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public void The_same_seed_gives_the_same_run_with_real_signatures()
    {
        var seed = Enumerable
            .Range(0, 1000)
            .Select(static i => (ulong)i)
            .First(static i => SimulationPlan.Draw(i).IsSigned);

        Assert.Equal(SimulationRun.Execute(seed), SimulationRun.Execute(seed));
    }

    /// <summary>Whatever goes wrong, the message names the seed and says how to replay it.</summary>
    [Fact]
    public void A_failure_says_how_to_replay_it()
    {
        var failure = SimulationRun.Failure(SimulationPlan.Draw(7), new InvalidOperationException("n5 before n4"));

        Assert.Contains("n5 before n4", failure.Message, StringComparison.Ordinal);
        Assert.Contains(
            "Replay: dotnet run --project tests/support/OrleansPbft.Simulator -- simulate --plan seed=7\n",
            failure.Message + "\n",
            StringComparison.Ordinal
        );
        Assert.Contains(SimulationPlan.Draw(7).ToString(), failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Replay()
    {
        var seed = ulong.Parse(Environment.GetEnvironmentVariable("PBFT_SEED") ?? "1", CultureInfo.InvariantCulture);
        output.WriteLine(SimulationPlan.Draw(seed).ToString());

        var report = SimulationRun.Execute(seed);

        output.WriteLine(report.ToString());
        Assert.True(report[Occurrence.BatchesExecuted] > 0);
    }
}
