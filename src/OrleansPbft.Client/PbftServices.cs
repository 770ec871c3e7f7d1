namespace OrleansPbft;

/// <summary>The names of the services that a cluster can replicate for an application.</summary>
public static class PbftServices
{
    /// <summary>All replicated grains of the application.</summary>
    public const string Grains = "Grains";

    /// <summary>The store that <see cref="KeyValueClient"/> calls.</summary>
    public const string KeyValueStore = "KeyValueStore";

    /// <summary>Checks the names of a cluster's services, with commas; null if each is known, and there once.</summary>
    /// <param name="known">The services of a silo; null for all that an application can have.</param>
    internal static string? FindProblem(string services, string[]? known = null)
    {
        known ??= [Grains, KeyValueStore];
        var chosen = services.Split(',');
        return chosen.Intersect(known).Count() == chosen.Length
            ? null
            : $"Service ('{services}') must be one of {string.Join(", ", known)}, or several with commas.";
    }
}
