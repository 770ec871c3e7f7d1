using OrleansPbft.Simulator.Retries;

namespace OrleansPbft.Simulator.Tests;

/// <summary>Checks that what a caller is told about a call id is what has happened.</summary>
public sealed class RetrySweepTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Category", "Long")]
    public void The_books_of_retrying_users_match_the_state_in_a_few_fixed_seeds() => Sweep(first: 1, seeds: 12);

    [Fact]
    [Trait("Category", "Long")]
    public void A_seed_gives_the_same_run_again() => Assert.Equal(RetryRun.Execute(1), RetryRun.Execute(1));

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void The_books_of_retrying_users_match_the_state_in_many_seeds()
    {
        output.WriteLine($"PBFT_SIM_BASE={NewSeeds.First} runs the same seeds again.");
        Sweep(NewSeeds.First, seeds: 500);
    }

    private static void Sweep(ulong first, int seeds)
    {
        var covered = Enumerable.Range(0, seeds).SelectMany(index => RetryRun.Execute(first + (ulong)index).Keys);

        Assert.Empty(Enum.GetValues<RetryWitness>().Except(covered));
    }
}
