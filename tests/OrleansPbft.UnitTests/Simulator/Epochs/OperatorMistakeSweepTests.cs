using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Tests;

/// <summary>Whatever honest operators get wrong, nothing acknowledged is lost, and the cluster goes on.</summary>
[Trait("Category", "Nightly")]
[Trait("Category", "Sweep")]
public sealed class OperatorMistakeSweepTests(ITestOutputHelper output)
{
    private const int MaxSeeds = 400;

    [Fact]
    public void Settings_that_silos_cannot_run_and_wrong_directories_do_no_harm()
    {
        var total = new EpochReport();
        // Few random values pass the cluster's validation and are still impossible to run.
        var newerFormat = new KeyValuePair<string, string?>(
            Setting.Option + nameof(ProtocolOptions.FormatVersion),
            $"{FormatVersions.Newest + 1}"
        );

        for (
            var seed = 1002UL;
            !total.Mistakes.ContainsKey(OperatorMistake.ValueNotReady)
                || !total.Mistakes.ContainsKey(OperatorMistake.OthersDirectory);
            seed++
        )
        {
            Assert.True(seed < 1010, "These mistakes do not occur.");
            var plan = EpochPlan.DrawOperatorMistakes(seed) with { CrashOfAllPerMille = 0, WrongSetting = newerFormat };
            total.Add(EpochRun.Execute(plan));
        }
    }

    [Fact]
    public void Thousands_of_operator_mistakes_of_every_kind_keep_every_property()
    {
        var (seeds, total) = (NewSeeds.Count("PBFT_SIM_EPOCH_SEEDS", 40) / 4, new EpochReport());
        output.WriteLine($"From seed {NewSeeds.First} on; PBFT_SIM_BASE={NewSeeds.First} runs the same again.");

        for (var next = 0; next < seeds || (next < MaxSeeds && !IsCovered()); next += 4)
        {
            foreach (
                var report in ParallelEnumerable
                    .Range(next, 4)
                    .WithCancellation(TestContext.Current.CancellationToken)
                    .Select(static i => EpochRun.Execute(EpochPlan.DrawOperatorMistakes(NewSeeds.First + (ulong)i)))
            )
                total.Add(report);
            output.WriteLine(
                $"{next + 4} seeds: {string.Join(", ", total.Mistakes.Select(static count => $"{count.Value} {count.Key}"))}"
            );
        }

        Assert.True(IsCovered());

        bool IsCovered() =>
            total.Mistakes.Values.Sum() >= 2000 && Enum.GetValues<OperatorMistake>().All(total.Mistakes.ContainsKey);
    }
}
