namespace OrleansPbft.ReplicatedGrains;

/// <summary>Limits the slices of the <see cref="GrainScan"/>s that only read grains.</summary>
internal static class ScanSlice
{
    private const int OutcomeBytesPerChar = 16; // three bytes in each of two rows, and room for the rest of the outcome

    /// <summary>Visits grains until the slice has used its steps, or would no longer fit into an outcome.</summary>
    /// <param name="prefixes">What precedes each grain's key in the rows that are scanned.</param>
    /// <param name="visit">Returns how many characters it stores for a key, and how many steps the slice has taken.</param>
    /// <returns>The next slice, which the caller must schedule; null if this one is the last.</returns>
    public static GrainScan? VisitSlice(
        this GrainScan scan,
        RunningCall call,
        string[] prefixes,
        Func<string, (int Chars, long Steps)> visit
    )
    {
        var keys = prefixes
            .SelectMany(prefix => call.State.Keys(prefix, scan.Key, scan.Last + '\0').Take(scan.MaxGrains + 1))
            .Distinct()
            .Order(ServiceState.KeyOrder)
            .ToArray();
        var (charsLeft, steps) = (call.Runner.Options.MaxOutcomeBytes / OutcomeBytesPerChar, 0L);
        foreach (var (visited, key) in keys.Index())
        {
            if (visited == scan.MaxGrains || charsLeft < 0 || steps > GrainPrices.MaxPageSteps)
                return scan.ContinueAt(key, call.Ordered!.Context.Timestamp);
            (var chars, steps) = visit(key);
            charsLeft -= chars;
        }

        return null;
    }
}
