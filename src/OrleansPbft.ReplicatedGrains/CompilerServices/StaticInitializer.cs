using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Surrounds a static constructor whose fields grains use. It runs once in a process, in a call or in the host. Either
/// way it gets the same limits and the same culture, and costs the call nothing.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class StaticInitializer
{
    /// <summary>Sets a new budget and the invariant culture, when the constructor begins.</summary>
    /// <returns>What <see cref="End"/> restores.</returns>
    public static object Begin()
    {
        var outer = new Ambient(GrainMeter.Current, CultureInfo.CurrentCulture, CultureInfo.CurrentUICulture);
        Apply(
            new(
                new() { MaxDepth = GrainMeter.MaxDepthWhilePaused },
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
