using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// Runs with calls that differ between replicas, are slow or hang, together with liars, crashes, view changes and
/// epochs. Each run checks the promises of ADR 0063 by itself.
/// </summary>
/// <remarks>If a change of the product makes the fixed seeds miss one of their cases, choose other seeds.</remarks>
public sealed class EndorsementSweepTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 40;

    /// <summary>The most seeds to run while some case is still uncovered.</summary>
    private const int MaxSeedsForCoverage = 400;

    [Fact]
    [Trait("Category", "Long")]
    public void Four_and_seven_members_keep_the_promises()
    {
        var total = new EpochReport();

        Run(total, first: 3, count: 2);

        output.WriteLine(total.ToString());
        Assert.Empty(
            Missing(total)
                .Intersect([
                    EndorsementWitness.SlowCallsAccepted,
                    EndorsementWitness.DisputedCallsAccepted,
                    EndorsementWitness.DisputedCallsFailed,
                    EndorsementWitness.AbandonedCallsFailed,
                    EndorsementWitness.ForgedOutcomes,
                    EndorsementWitness.FalseEndorsements,
                    EndorsementWitness.UnprovenProposalsRejected,
                ])
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void Many_seeds_keep_the_promises_and_cover_every_case()
    {
        var seeds = NewSeeds.Count("PBFT_SIM_ENDORSEMENT_SEEDS", SeedsByDefault);
        output.WriteLine($"PBFT_SIM_BASE={NewSeeds.First} runs the same seeds again.");
        var total = new EpochReport();

        Run(total, NewSeeds.First, seeds);
        for (; seeds is >= SeedsByDefault and < MaxSeedsForCoverage && Missing(total).Any(); seeds += 4)
            Run(total, NewSeeds.First + (ulong)seeds, count: 4);

        output.WriteLine($"{seeds} seeds, {total}");
        if (seeds >= SeedsByDefault)
            Assert.Empty(Missing(total));
    }

    private static IEnumerable<EndorsementWitness> Missing(EpochReport report) =>
        Enum.GetValues<EndorsementWitness>().Except(report.Endorsements.Keys);

    private static void Run(EpochReport total, ulong first, int count) =>
        ParallelEnumerable
            .Range(0, count)
            .WithCancellation(TestContext.Current.CancellationToken)
            .Select(index => EpochRun.Execute(EpochPlan.DrawEndorsed(first + (ulong)index)))
            .ToList()
            .ForEach(total.Add);
}
