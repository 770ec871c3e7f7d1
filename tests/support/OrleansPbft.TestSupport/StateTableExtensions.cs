using OrleansPbft.Core;

namespace OrleansPbft.Tests;

internal static class StateTableExtensions
{
    /// <summary>Returns a table with the same header and rows, such as another replica would restore.</summary>
    public static StateTable Copy(this StateTable table)
    {
        var copy = new StateTable { DerivesListings = table.DerivesListings };
        copy.SetHeader(table.Header);
        foreach (var row in table.Rows)
            copy.Apply(row);
        return copy;
    }
}
