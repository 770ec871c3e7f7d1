using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// Runs real grains with liars, crashes, view changes and epochs. Each run compares the grains with a model, and checks
/// the promises in docs/internals/endorsement.md#from-draft-to-outcome.
/// </summary>
public sealed class GrainSweepTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 40;

    /// <summary>The most seeds to run while some case is still uncovered.</summary>
    private const int MaxSeedsForCoverage = 400;

    /// <summary>The cases that a few runs may lack.</summary>
    private static readonly GrainWitness[] Rare =
    [
        GrainWitness.AssetsRolledBack,
        GrainWitness.CallsSentAgain,
        GrainWitness.DisputedWorkOvertaken,
        GrainWitness.EndlessLoopsStopped,
        GrainWitness.OutboxEndedByRemoval,
    ];

    private static readonly Lazy<EpochReport> Seed4 = new(static () => EpochRun.Execute(EpochPlan.DrawGrains(4)));

    [Fact]
    [Trait("Category", "Long")]
    public void Seed_4_keeps_every_property_and_gives_the_same_run_again()
    {
        var first = Seed4.Value;
        var second = EpochRun.Execute(EpochPlan.DrawGrains(4));

        Assert.Contains(GrainWitness.RanStreamItem, first.Grains.Keys);
        Assert.Equal(first.ToString(), second.ToString());
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_few_fixed_seeds_keep_every_property_and_cover_the_main_cases()
    {
        Enum[] main =
        [
            EndorsementWitness.SlowCallsAccepted,
            EndorsementWitness.DisputedCallsAccepted,
            EndorsementWitness.DisputedCallsFailed,
            EndorsementWitness.AbandonedCallsFailed,
            EndorsementWitness.ForgedOutcomes,
            EndorsementWitness.FalseEndorsements,
            EndorsementWitness.UnprovenProposalsRejected,
            .. Enum.GetValues<GrainWitness>().Except(Rare),
        ];
        var total = new EpochReport();

        total.Add(Seed4.Value);

        // Any change of the protocol changes what a seed covers, so further seeds run until nothing is missing. These
        // seeds have four founders, which is cheapest.
        for (var seed = 8UL; seed < 80 && Missing(total).Intersect(main).Any(); seed += 4)
            Run(total, seed, count: 1);

        output.WriteLine(total.ToString());
        Assert.Empty(Missing(total).Intersect(main));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void Many_seeds_keep_every_property_and_cover_every_case()
    {
        var seeds = NewSeeds.Count("PBFT_SIM_GRAIN_SEEDS", SeedsByDefault);
        output.WriteLine($"PBFT_SIM_BASE={NewSeeds.First} runs the same seeds again.");
        var total = new EpochReport();

        Run(total, NewSeeds.First, seeds);
        for (; seeds is >= SeedsByDefault and < MaxSeedsForCoverage && Missing(total) is not []; seeds += 4)
            Run(total, NewSeeds.First + (ulong)seeds, count: 4);

        output.WriteLine($"{seeds} seeds, {total}");
        if (seeds >= SeedsByDefault)
            Assert.Empty(Missing(total));
    }

    private static Enum[] Missing(EpochReport report) =>
        [
            .. Enum.GetValues<EndorsementWitness>().Except(report.Endorsements.Keys),
            .. Enum.GetValues<GrainWitness>().Except(report.Grains.Keys),
        ];

    private static void Run(EpochReport total, ulong first, int count) =>
        ParallelEnumerable
            .Range(0, count)
            .WithCancellation(TestContext.Current.CancellationToken)
            .Select(index => EpochRun.Execute(EpochPlan.DrawGrains(first + (ulong)index)))
            .ToList()
            .ForEach(total.Add);
}
