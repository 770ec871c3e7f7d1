using FsCheck;
using FsCheck.Fluent;
using Microsoft.FSharp.Core;

namespace OrleansPbft.Tests;

/// <summary>Checks properties over generated input. The seed is fixed, so every run is the same everywhere.</summary>
/// <remarks>
/// PBFT_PROPERTY_SEED sets another seed, and PBFT_PROPERTY_TESTS the number of tests. A failure names the seed that
/// reproduces it.
/// </remarks>
internal static class PropertyCheck
{
    private static readonly ulong Seed = ulong.Parse(
        Environment.GetEnvironmentVariable("PBFT_PROPERTY_SEED") ?? "20260826"
    );
    private static readonly string? Tests = Environment.GetEnvironmentVariable("PBFT_PROPERTY_TESTS");

    /// <summary>
    /// Whether the test runs at least as often as usual. If PBFT_PROPERTY_TESTS asks for less, a test must not expect
    /// to see every possible case.
    /// </summary>
    public static bool IsThorough(int usual = 300) => Rounds(usual) == usual;

    /// <summary>
    /// How many rounds a test with its own random input runs: <paramref name="usual"/>, or fewer if PBFT_PROPERTY_TESTS
    /// asks for fewer.
    /// </summary>
    public static int Rounds(int usual) => Tests is null ? usual : Math.Clamp(int.Parse(Tests), 1, usual);

    /// <summary>
    /// All cases of an exhaustive test. If PBFT_PROPERTY_TESTS asks for less than usual, an evenly spread part of them.
    /// </summary>
    public static IEnumerable<T> Cases<T>(IEnumerable<T> all) =>
        IsThorough() ? all : all.Where((_, i) => i % (300 / Rounds(300)) == 0);

    /// <summary>
    /// Checks that <paramref name="holds"/> does not throw for any input that <paramref name="input"/> generates.
    /// </summary>
    public static void Holds<T>(Gen<T> input, Action<T> holds, int tests = 300) =>
        Check(input.ToArbitrary(), holds, tests);

    /// <summary>
    /// Checks a property over generated sequences of steps. A failing sequence is shrunk by removing steps.
    /// </summary>
    public static void HoldsForSteps<T>(Gen<T> step, Action<T[]> holds, int tests = 300) =>
        Check(
            Arb.From(Gen.ArrayOf(step), static steps =>
                steps.Select((_, left) => steps.Where((_, i) => i != left).ToArray())
            ),
            holds,
            tests
        );

    private static void Check<T>(Arbitrary<T> input, Action<T> holds, int tests)
    {
        var replay = FSharpOption<Replay>.Some(new Replay(new Rnd(Seed, 1UL), FSharpOption<int>.None));
        var ran = 0;
        try
        {
            FsCheck.Check.One(
                Config.QuickThrowOnFailure.WithMaxTest(Tests is null ? tests : int.Parse(Tests)).WithReplay(replay),
                Prop.ForAll(input, value =>
                {
                    ran++;
                    holds(value);
                })
            );
        }
        catch (Exception failure)
        {
            throw new InvalidOperationException(
                $"PBFT_PROPERTY_SEED={Seed} shows this again: {failure.Message}",
                failure
            );
        }

        Assert.True(ran >= (Tests is null ? tests : 1), "Nothing was checked.");
    }
}
