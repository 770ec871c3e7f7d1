namespace OrleansPbft.Server;

/// <summary>A silo's command line.</summary>
/// <param name="Folder">
/// The folder with the silo's keys and configuration, from <c>--config</c>; null for a local cluster.
/// </param>
/// <param name="IsNewCluster">True if the silo may found a local cluster.</param>
internal sealed record SiloArguments(string? Folder, bool IsNewCluster, string[] Settings)
{
    private const string FolderOption = "--config";
    private const string NewClusterOption = "--new-cluster";

    /// <summary>Reads <c>--new-cluster</c>, and <c>--config FOLDER</c> or <c>--config=FOLDER</c>.</summary>
    public static SiloArguments Parse(IReadOnlyList<string> arguments, List<string> problems)
    {
        var settings = new List<string>();
        string? folder = null;
        for (var i = 0; i < arguments.Count; i++)
        {
            if (arguments[i].StartsWith(FolderOption + "=", StringComparison.Ordinal))
                folder = arguments[i][(FolderOption.Length + 1)..];
            else if (arguments[i] != FolderOption)
                settings.Add(arguments[i]);
            else if (i + 1 < arguments.Count && !arguments[i + 1].StartsWith("--", StringComparison.Ordinal))
                folder = arguments[++i];
            else
                problems.Add($"{FolderOption} has no value. Write: --config cluster/replica-2");
        }

        var isNewCluster = settings.RemoveAll(static argument => argument == NewClusterOption) > 0;
        if (isNewCluster && folder is not null)
            problems.Add($"{NewClusterOption} founds a local cluster. With {FolderOption}, leave it out.");
        return new(folder, isNewCluster, [.. settings]);
    }
}
