namespace OrleansPbft;

/// <summary>The names of the services that a cluster can replicate for an application.</summary>
public static class PbftServices
{
    /// <summary>All replicated grains of the application.</summary>
    public const string Grains = "Grains";

    /// <summary>The store that <see cref="KeyValueClient"/> calls.</summary>
    public const string KeyValueStore = "KeyValueStore";
}
