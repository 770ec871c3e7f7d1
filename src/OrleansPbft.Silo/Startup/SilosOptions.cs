namespace OrleansPbft.Silo;

/// <summary>
/// The section <c>Pbft:Silos</c>: several silos on this machine that are one Orleans cluster (shape S2).
/// </summary>
internal sealed class SilosOptions
{
    /// <summary>The section's name under <c>Pbft</c>.</summary>
    public const string Section = "Silos";

    /// <summary>The file that lists the silos of the cluster. All of them must name the same one.</summary>
    /// <value>
    /// Empty by default: this silo is an Orleans cluster by itself. Relative to the folder of the silo's replica.
    /// </value>
    public string File { get; set; } = "";

    /// <summary>
    /// How far the port for Orleans clients is above the one where the silo listens for the other silos. The cluster
    /// file has that one.
    /// </summary>
    /// <value>1,000 by default; 1 to 65,534.</value>
    public int GatewayPortOffset { get; set; } = 1000;

    /// <summary>
    /// Lists everything that is wrong with these options, as sentences for people. Empty if nothing is.
    /// </summary>
    public IReadOnlyList<string> Problems() =>
        GatewayPortOffset is >= 1 and <= 65_534
            ? []
            : [$"Silos:GatewayPortOffset ({GatewayPortOffset}) must be 1 to 65534."];
}
