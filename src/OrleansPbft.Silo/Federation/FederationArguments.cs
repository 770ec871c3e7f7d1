namespace OrleansPbft.Silo.Federation;

/// <summary>The part of the command line that is about a federation. The rest are settings.</summary>
/// <param name="Folder">The folder of the organisation, from <c>--config</c>; null for a local cluster.</param>
/// <param name="Settings">All other arguments.</param>
internal sealed record FederationArguments(string? Folder, string[] Settings)
{
    private const string FolderOption = "--config";

    /// <summary>Takes the option out of the arguments. The value is the next argument, or follows an equals sign.</summary>
    /// <param name="arguments">The command line.</param>
    /// <param name="problems">Receives a sentence for each problem.</param>
    public static FederationArguments Parse(IReadOnlyList<string> arguments, List<string> problems)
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

        return new(folder, [.. settings]);
    }
}
