using System.Globalization;
using OrleansPbft.GrainStore;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Runs woven code as a replica does: counted, and under the invariant culture.</summary>
internal static class Metered
{
    public static (T Result, CallBudget Count) Run<T>(Func<T> work)
    {
        var (count, culture) = (new CallBudget(), CultureInfo.CurrentCulture);
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        GrainMeter.Use(count);
        try
        {
            return (work(), count);
        }
        finally
        {
            GrainMeter.Use(null);
            CultureInfo.CurrentCulture = culture;
        }
    }

    public static CallBudget Count(Action work) =>
        Run(() =>
        {
            work();
            return 0;
        }).Count;
}
