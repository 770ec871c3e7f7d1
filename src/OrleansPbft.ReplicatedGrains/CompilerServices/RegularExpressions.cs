using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Text.RegularExpressions;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Makes the regular expressions in grain code run in linear time, and charges them to the call's work budget. See
/// <see cref="Costs"/>.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class RegularExpressions
{
    private const int StepsPerSearch = 50;
    private const int StepsPerChar = 2;
    private const int BytesPerMatch = 128; // each character of the input may be a match

    // Caches the non-backtracking version of each expression. The build allows only constant patterns, so the cache
    // stays small.
    private static readonly ConcurrentDictionary<(string Pattern, RegexOptions Options), Regex?> Twins = new();

    /// <summary>Gets the same expression without backtracking and without a time-out.</summary>
    public static Regex? Linear(Regex? regex)
    {
        if (regex is null || !GrainMeter.IsReplicated)
            return regex;
        var twin = Twins.GetOrAdd((regex.ToString(), Linear(regex.Options)), TryCreate);
        if (twin is null)
            GrainMeter.Refuse(
                $"The regular expression {regex} cannot run in linear time. Leave out backreferences, lookarounds, atomic groups and RightToLeft."
            );
        return twin;
    }

    /// <summary>Turns backtracking off.</summary>
    public static RegexOptions Linear(RegexOptions options) =>
        GrainMeter.IsReplicated
            ? (options & ~RegexOptions.Compiled) | RegexOptions.NonBacktracking | RegexOptions.CultureInvariant
            : options;

    /// <summary>Drops a time-out, which would depend on the machine's speed.</summary>
    public static TimeSpan NoTimeout(TimeSpan timeout) =>
        GrainMeter.IsReplicated ? Regex.InfiniteMatchTimeout : timeout;

    /// <summary>Charges for finding one match in an input of this length.</summary>
    public static void MatchOnce(long size) => GrainMeter.Charge(StepsPerSearch + (StepsPerChar * size));

    /// <summary>
    /// Charges for finding all matches. The cost is quadratic, because each search may read to the end of the input.
    /// </summary>
    public static void MatchAll(long size)
    {
        MatchOnce(size);
        Costs.Pairs(size, size);
        Costs.Copy(size, BytesPerMatch);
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
        evaluator is null || GrainMeter.Current is null ? evaluator : match => TextCosts.PrintResult(evaluator(match))!;

    private static Regex? TryCreate((string Pattern, RegexOptions Options) key)
    {
        try
        {
            return new(key.Pattern, key.Options, Regex.InfiniteMatchTimeout);
        }
        catch (Exception problem) when (problem is NotSupportedException or ArgumentException)
        {
            return null;
        }
    }
}
