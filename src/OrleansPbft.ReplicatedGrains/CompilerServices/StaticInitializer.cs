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
    /// <summary>At the beginning of the constructor.</summary>
    /// <returns>What <see cref="End"/> restores.</returns>
    public static object Begin()
    {
        var outer = new Surroundings(GrainMeter.Current, CultureInfo.CurrentCulture, CultureInfo.CurrentUICulture);
        Apply(
            new(
                new() { MaxDepth = GrainMeter.MaxDepthOfPaused },
                CultureInfo.InvariantCulture,
                CultureInfo.InvariantCulture
            )
        );
        return outer;
    }

    /// <summary>At its end, also after an exception.</summary>
    public static void End(object outer) => Apply((Surroundings)outer);

    private static void Apply(Surroundings surroundings)
    {
        GrainMeter.Use(surroundings.Count);
        CultureInfo.CurrentCulture = surroundings.Culture;
        CultureInfo.CurrentUICulture = surroundings.UICulture;
    }

    private sealed record Surroundings(GrainCount? Count, CultureInfo Culture, CultureInfo UICulture);
}
