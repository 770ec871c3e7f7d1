namespace OrleansPbft.GrainStore;

/// <summary>Splits sequences of grain keys into pages, and charges the current call for them.</summary>
internal static class KeyPages
{
    private const int MaxKeys = 1000;
    private const int MaxChars = 16_000; // so that a page fits into a result, even if every character is escaped

    /// <summary>Lists the keys that follow a prefix in the state.</summary>
    /// <remarks>
    /// The cursor is the last key of the previous page. With <see cref="GrainFormat.GuardsCursors"/>, an empty cursor means the first
    /// page, although a key may be empty. So a key that has only spaces, or nothing, takes one more space as a cursor.
    /// </remarks>
    /// <inheritdoc cref="Take" path="/exception"/>
    public static KeyPage List(
        ServiceState state,
        GrainFormat format,
        string prefix,
        string? after,
        int limit,
        Func<string, bool>? accept = null
    )
    {
        var last = after is not null && IsPadded(after) ? (after is "" ? null : after[1..]) : after;
        var page = Take(
            state.Keys(prefix, last is null ? "" : last + '\0').Select(static key => (key, key)),
            limit,
            accept
        );
        return page.Next is { } next && IsPadded(next) ? new(page.Keys, next + ' ') : page;

        bool IsPadded(string text) => format.GuardsCursors && !text.AsSpan().ContainsAnyExcept(' ');
    }

    /// <param name="accept">Gets each key, and may end the page before any key but the first.</param>
    /// <returns>A page whose <see cref="KeyPage.Next"/> is the row of its last key, so it shows nothing of a later grain.</returns>
    /// <exception cref="OperationRejectedException">The limit is out of range.</exception>
    public static KeyPage Take(
        IEnumerable<(string Key, string Row)> found,
        int limit,
        Func<string, bool>? accept = null
    )
    {
        if (limit is < 1 or > MaxKeys)
            throw new OperationRejectedException($"A page has 1 to {MaxKeys} keys, not {limit}.");

        List<string> keys = [];
        var chars = 0;
        string? last = null;
        foreach (var (key, row) in found)
        {
            if (keys.Count == limit || chars > MaxChars || accept?.Invoke(key) == false)
                return new(keys, last);

            CallBudget.Current?.Charge(GrainPrices.StepsPerLookup + row.Length);
            keys.Add(key);
            chars += key.Length + 1;
            last = row;
        }

        return new(keys, next: null);
    }
}
