namespace OrleansPbft.Tests;

internal static class TheoryRows
{
    /// <summary>Leaves a row of a theory to eng/nightly, unless it represents the other rows in CI.</summary>
    public static TRow NightlyUnless<TRow>(this TRow row, bool runsInCi)
        where TRow : TheoryDataRowBase
    {
        if (!runsInCi)
            row.Traits["Category"] = ["Nightly"];
        return row;
    }
}
