namespace OrleansPbft.Services;

/// <summary>What an upgrade to this build would do to a state.</summary>
/// <param name="Losses">A sentence for each kind of data that the build cannot read. Each forbids the upgrade.</param>
/// <param name="Work">
/// A sentence for each migration and each fill of an index that the upgrade begins, and for each change that endangers
/// work under way.
/// </param>
internal sealed record UpgradePreview(string[] Losses, Removal[] Removals, string[] Work)
{
    /// <summary>For the removals of earlier migrations, whether their past is readable.</summary>
    public Dictionary<string, bool> Pasts { get; init; } = [];
}

/// <summary>A service whose new build can remove stored data on purpose.</summary>
internal interface IUpgradePreview
{
    /// <summary>Reads all of a saved table, as if all removals were approved. Nothing changes.</summary>
    UpgradePreview Preview(StateTable saved);
}
