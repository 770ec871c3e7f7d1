using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Text.RegularExpressions;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>Makes regular expressions run in linear time, and charges for them. See <see cref="Costs"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class RegularExpressions
{
    private const int StepsPerSearch = 50;
    private const int StepsPerChar = 2;
    private const int BytesPerMatch = 128; // each character may become one

    // The build allows only constant patterns, so they are few.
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

    /// <summary>Looks for one match.</summary>
    public static void MatchOnce(long size) => GrainMeter.Charge(StepsPerSearch + (StepsPerChar * size));

    /// <summary>Finds all matches. Each search may read to the end.</summary>
    public static void MatchAll(long size)
    {
        MatchOnce(size);
        Costs.Pairs(size, size);
        Costs.Copy(size, BytesPerMatch);
    }

    /// <summary>Replaces all matches. Three substitutions stand for text outside of the match.</summary>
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
