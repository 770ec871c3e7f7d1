using System.Globalization;

namespace OrleansPbft.Simulator.Commands;

/// <summary>The options of simulations.</summary>
/// <param name="First">The first seed.</param>
/// <param name="Last">The last seed.</param>
/// <param name="Changes">Settings that replace the random ones of each seed.</param>
/// <param name="Jobs">How many simulations run at the same time.</param>
/// <param name="Trace">Whether to write everything that happens. This works only with one seed.</param>
/// <param name="Filter">Words that a line of the trace must all have to be written. <c>a|b</c> means either.</param>
/// <param name="ShrinkRuns">The most runs for making a failing plan smaller; 0 to leave it as it is.</param>
internal sealed record SimulateOptions(
    ulong First,
    ulong Last,
    PlanChanges Changes,
    int Jobs,
    bool Trace,
    IReadOnlyList<string> Filter,
    int ShrinkRuns
)
{
    /// <summary>Reads a seed or a range, such as <c>7</c> or <c>1..2000</c>.</summary>
    /// <exception cref="UsageException">The text is neither.</exception>
    public static (ulong First, ulong Last) ReadSeeds(string text)
    {
        var dots = text.IndexOf("..", StringComparison.Ordinal);
        var first = dots < 0 ? text : text[..dots];
        var last = dots < 0 ? text : text[(dots + 2)..];
        return TryRead(first, out var from) && TryRead(last, out var to) && from <= to && to - from < int.MaxValue
            ? (from, to)
            : throw new UsageException($"'{text}' is not a range of seeds. Write it as 1..2000.");

        static bool TryRead(string word, out ulong seed) =>
            ulong.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out seed);
    }

    /// <summary>Makes a range of seeds that begins with a random one, for <see cref="ReadSeeds"/>.</summary>
    /// <exception cref="UsageException">The number is below 1.</exception>
    public static string DrawSeeds(int count)
    {
        if (count < 1)
            throw new UsageException("--new must be 1 or more.");
        var first = Random.Shared.NextInt64(1_000_000_000, 1_000_000_000_000);
        return string.Create(CultureInfo.InvariantCulture, $"{first}..{first + count - 1}");
    }

    /// <summary>True if the filter lets a line of the trace through.</summary>
    public bool Shows(string line) =>
        Filter.All(word => word.Split('|').Any(part => line.Contains(part, StringComparison.OrdinalIgnoreCase)));
}
