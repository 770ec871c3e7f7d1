using System.Text.RegularExpressions;
using OrleansPbft.GrainStore;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// Regular expressions use the engine that the code asks for. The build weaves the generated ones of this class.
/// </summary>
public sealed partial class RegexTests
{
    [Fact]
    public void A_generated_expression_has_the_groups_of_the_usual_engine() =>
        Assert.Equal("2026", Metered.Run(static () => Number().Match("IN2026").Groups[2].Value).Result);

    [Fact]
    public void Backtracking_costs_steps_and_the_same_steps_each_time()
    {
        var first = Steps("aaaaaaaaaa!");

        Assert.InRange(first, 1 << 10, 1 << 14);
        Assert.InRange(Steps("aaaaaaaaaaa"), 1, 200);
        Assert.Equal(first, Steps("aaaaaaaaaa!"));

        static int Steps(string text) => Metered.Run(() => Words().IsMatch(text)).Count.Steps;
    }

    [Fact]
    public void An_expression_still_works_after_its_call_was_stopped_in_a_match()
    {
        Assert.Throws<OperationRejectedException>(static () =>
            Metered.Run(static () =>
            {
                GrainMeter.Charge(GrainPrices.MaxSteps - 500);
                return Words().IsMatch("aaaaaaaaaa!");
            })
        );

        Assert.Equal("b", Metered.Run(static () => Words().Match("a b").Groups[1].Value).Result);
    }

    [Fact]
    public void A_static_call_pays_for_parsing_its_pattern_even_if_that_is_cached()
    {
        const int Chars = 100;
        const int Parsing = Chars * GrainPrices.StepsPerRegexPatternChar;
        const int MaxSearchSteps = 200;
        var pattern = new string('a', Chars);

        Assert.All([Steps(), Steps()], static steps => Assert.InRange(steps, Parsing, Parsing + MaxSearchSteps));

        int Steps() => Metered.Run(() => Regex.IsMatch("b", pattern)).Count.Steps;
    }

    [GeneratedRegex(@"^(INV-|.+?)(\d+)$")]
    private static partial Regex Number();

    [GeneratedRegex(@"^(\w+ ?)+$")]
    private static partial Regex Words();
}
