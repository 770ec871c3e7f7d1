namespace OrleansPbft.Client;

/// <summary>The minimum result size for pages of histories, collections, keys and the change feed.</summary>
/// <remarks>Pages cannot be smaller, because a page must hold at least one whole entry and its cursor.</remarks>
internal static class GrainPages
{
    /// <summary>Every page fits into a result of this size.</summary>
    public const int MinResultBytes = 128 << 10;

    /// <summary>Returns why a cluster could not answer with a page; null if it can, or has no grains.</summary>
    /// <param name="services">The names of the cluster's services, with commas.</param>
    public static string? FindProblem(string services, ProtocolOptions options) =>
        options.MaxResultBytes < MinResultBytes
        && services.Split(',').Contains(GrainCall.Service, StringComparer.Ordinal)
            ? $"MaxResultBytes ({options.MaxResultBytes}) must be at least {MinResultBytes} in a cluster with grains, so that a page of their data fits."
            : null;
}
