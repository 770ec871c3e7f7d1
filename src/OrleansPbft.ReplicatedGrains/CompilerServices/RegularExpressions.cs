using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Charges the regular expressions in grain code to the call's work budget, by the length of their input. See
/// <see cref="Costs"/>. Backtracking is counted only in a <c>[GeneratedRegex]</c>, whose matching code is woven like
/// the application's own.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class RegularExpressions
{
    /// <summary>Charges for parsing a pattern. .NET caches only 15 patterns, so the price assumes a cache miss.</summary>
    public static void ParsePattern(long size) => GrainMeter.Charge(GrainPrices.StepsPerRegexPatternChar * size);

    /// <summary>Charges for a vectorized search through the rest of the input, in a generated regular expression.</summary>
    public static void SearchAhead(long size) => Costs.Pairs(size, 1);

    /// <summary>Charges for finding one match in an input of this length.</summary>
    public static void MatchOnce(long size) =>
        GrainMeter.Charge(GrainPrices.StepsPerRegexSearch + (GrainPrices.StepsPerRegexInputChar * size));

    /// <summary>
    /// Charges for finding all matches. The cost is quadratic, because each search may read to the end of the input.
    /// </summary>
    public static void MatchAll(long size)
    {
        MatchOnce(size);
        Costs.Pairs(size, size);
        Costs.Copy(size, GrainPrices.BytesPerRegexMatch);
    }

    /// <summary>
    /// Charges for replacing all matches. The substitutions for the text before the match, the text after the match and
    /// the whole input can each copy the entire input.
    /// </summary>
    public static void Substitute(long size, string? replacement)
    {
        var copiesInput = replacement is not null && ((string[])["$`", "$'", "$_"]).Any(replacement.Contains);
        GrainMeter.Allocate((size + 1.0) * (replacement?.Length ?? 0) * (copiesInput ? size : 1) * sizeof(char));
    }

    /// <summary>Charges for the text that replaces each match.</summary>
    public static MatchEvaluator? Evaluate(MatchEvaluator? evaluator) =>
        evaluator is null || CallBudget.Current is null ? evaluator : match => TextCosts.PrintResult(evaluator(match))!;
}
