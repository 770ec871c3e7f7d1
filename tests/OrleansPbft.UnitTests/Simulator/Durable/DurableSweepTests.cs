namespace OrleansPbft.Simulator.Tests.Durable;

/// <summary>
/// Checks every property again with the journal that a silo uses, on disks that crash in the middle of their work.
/// </summary>
[Trait("Category", "Sweep")]
public sealed class DurableSweepTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 24;

    /// <summary>A shorter sweep, such as CI's, need not cover every case.</summary>
    private const int SeedsForCoverage = 60;

    private static readonly PlanChanges Durable = new() { IsDurable = true };

    [Fact]
    [Trait("Category", "Long")]
    public void Many_seeds_with_journals_keep_every_property()
    {
        var seeds = NewSeeds.Count("PBFT_SIM_DURABLE_SEEDS", SeedsByDefault);

        var mustCover = seeds >= SeedsForCoverage;
        var total = NewSeeds.Run(output, seeds, Durable, report =>
            mustCover && report.Missing.Any(static occurrence => occurrence >= Occurrence.DurableRuns)
        );

        if (mustCover)
            Assert.DoesNotContain(total.Missing, static occurrence => occurrence >= Occurrence.DurableRuns);
    }

    /// <summary>Two runs of a seed have the same deliveries, and leave the same bytes on every disk.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(5)]
    [InlineData(11)]
    [InlineData(12)]
    public void The_same_seed_gives_the_same_run_with_journals(ulong seed) =>
        Assert.Equal(
            SimulationRun.Execute(SimulationPlan.Draw(seed, Durable)),
            SimulationRun.Execute(SimulationPlan.Draw(seed, Durable))
        );

    [Fact]
    public void Journals_do_not_change_the_options_and_events_that_a_seed_draws()
    {
        for (var seed = 0UL; seed < 50; seed++)
        {
            var plain = SimulationPlan.Draw(seed);
            var durable = SimulationPlan.Draw(seed, Durable);

            Assert.Null(plain.Disks);
            Assert.NotNull(durable.Disks);
            Assert.Equal($"{plain.Options}", $"{durable.Options}");
            Assert.Equal(
                plain.Incidents,
                durable.Incidents.Where(static entry => entry.Incident is not (PowerLost or CrashAfterReport))
            );
            Assert.Contains(durable.Incidents, static entry => entry.Incident is PowerLost);
            Assert.InRange(
                durable.Faults.Count,
                plain.Faults.Count,
                Math.Max(plain.Faults.Count, plain.Options.Cluster.MaxFaulty)
            );
            Assert.Equal(durable.ToString(), SimulationPlan.Parse(durable.Argument).ToString());
        }
    }
}
