using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator.Tests;

/// <summary>Many runs with epochs. One failing run fails the sweep, and the message names its seed.</summary>
[Trait("Category", "Nightly")]
[Trait("Category", "Sweep")]
public sealed class EpochSweepTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 40;

    /// <summary>
    /// The most seeds to run while some case is still uncovered. The default number can miss a rare case by chance.
    /// </summary>
    private const int MaxSeedsForCoverage = 400;

    [Fact]
    public void Many_seeds_keep_every_property_and_cover_every_case()
    {
        var seeds = NewSeeds.Count("PBFT_SIM_EPOCH_SEEDS", SeedsByDefault);
        output.WriteLine($"From seed {NewSeeds.First} on; PBFT_SIM_BASE={NewSeeds.First} runs the same again.");
        var total = new EpochReport();

        var mustCover = seeds >= SeedsByDefault; // a few seeds need not cover everything

        Run(0, seeds);
        for (var next = seeds; mustCover && total.Missing.Count > 0 && next < MaxSeedsForCoverage; next += 10)
            Run(next, 10);

        output.WriteLine(total.ToString());
        if (mustCover)
            Assert.Empty(total.Missing);

        void Run(int first, int count)
        {
            foreach (
                var report in ParallelEnumerable
                    .Range(first, count)
                    .WithCancellation(TestContext.Current.CancellationToken)
                    .Select(static i => EpochRun.Execute(EpochPlan.Draw(NewSeeds.First + (ulong)i)))
            )
                total.Add(report);
        }
    }

    /// <summary>All members crash at the same write: those that stay, join, leave or get a new key.</summary>
    [Theory]
    [InlineData(nameof(EpochChange.RenewKey))]
    [InlineData(nameof(EpochChange.ReplaceMember))]
    [InlineData(nameof(EpochChange.LoseDisk))]
    public void Every_member_survives_every_kind_of_crash_at_each_write_of_a_handover(string change)
    {
        foreach (var outcome in Enum.GetValues<CrashOutcome>())
        {
            var crashes = CrashUntilHandoverEnds(write =>
                new(Seed: (ulong)outcome, [Enum.Parse<EpochChange>(change)]) { Crash = (_, _) => new(write, outcome) }
            );

            Assert.InRange(crashes, 4 * 25, 5 * 100);
        }
    }

    /// <summary>Runs plans 0, 1, 2 and so on, until one has its crashes after the end of the handover.</summary>
    /// <returns>How many crashes there were.</returns>
    internal static long CrashUntilHandoverEnds(Func<int, EpochPlan> plan) =>
        Enumerable
            .Range(0, int.MaxValue)
            .Select(run => EpochRun.Execute(plan(run))[EpochWitness.CrashesInHandover])
            .TakeWhile(static crashes => crashes > 0)
            .Sum();
}
