using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Wraps a static constructor whose fields grains use. The constructor runs once in a process, and either a grain call
/// or the host may trigger it. In both cases the constructor gets the same limits and culture, and its work is not
/// charged to any call's budget (<see cref="GrainMeter"/>). Otherwise a call's result could depend on whether a replica
/// has already run the constructor.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class StaticInitializer
{
    /// <summary>Sets a new budget and the invariant culture, when the constructor begins.</summary>
    /// <returns>What <see cref="End"/> restores.</returns>
    public static object Begin()
    {
        var outer = new Ambient(CallBudget.Current, CultureInfo.CurrentCulture, CultureInfo.CurrentUICulture);
        Apply(
            new(
                new() { MaxDepth = GrainPrices.MaxDepthWhilePaused },
                CultureInfo.InvariantCulture,
                CultureInfo.InvariantCulture
            )
        );
        return outer;
    }

    /// <summary>Restores budget and culture when the constructor ends, also by an exception.</summary>
    public static void End(object outer) => Apply((Ambient)outer);

    private static void Apply(Ambient state)
    {
        GrainMeter.Use(state.Budget);
        CultureInfo.CurrentCulture = state.Culture;
        CultureInfo.CurrentUICulture = state.UICulture;
    }

    private sealed record Ambient(CallBudget? Budget, CultureInfo Culture, CultureInfo UICulture);
}
