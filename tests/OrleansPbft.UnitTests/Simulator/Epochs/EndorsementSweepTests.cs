using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// Runs with calls that differ between replicas, are slow or hang, together with liars, crashes, view changes and
/// epochs. Each run checks the promises of ADR 0063 by itself.
/// </summary>
public sealed class EndorsementSweepTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 40;

    /// <summary>The most seeds to run while some case is still uncovered.</summary>
    private const int MaxSeedsForCoverage = 400;

    [Fact]
    [Trait("Category", "Long")]
    public void A_few_fixed_seeds_keep_the_promises_and_cover_the_main_cases()
    {
        EndorsementWitness[] main =
        [
            EndorsementWitness.SlowCallsAccepted,
            EndorsementWitness.DisputedCallsAccepted,
            EndorsementWitness.DisputedCallsFailed,
            EndorsementWitness.AbandonedCallsFailed,
            EndorsementWitness.ForgedOutcomes,
            EndorsementWitness.FalseEndorsements,
            EndorsementWitness.UnprovenProposalsRejected,
        ];
        var total = new EpochReport();

        // Any change of the protocol changes what a seed covers, so further seeds run until nothing is missing.
        for (var seed = 3UL; seed < 20 && Missing(total).Intersect(main).Any(); seed += 2)
            Run(total, seed, count: 2);

        output.WriteLine(total.ToString());
        Assert.Empty(Missing(total).Intersect(main));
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
