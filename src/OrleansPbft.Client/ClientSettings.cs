namespace OrleansPbft.Client;

/// <summary>
/// The names in the section <c>Pbft:Client</c>. The silo, the console and applications each read some of them, and may
/// share a file or an environment. So each accepts all of these names, and refuses any other.
/// </summary>
internal static class ClientSettings
{
    public const string Section = "Pbft:Client";

    private static readonly string[] Names =
    [
        "Endpoint", // of the console
        "Config",
        "OpenAccess", // of the silo
        nameof(PbftClientOptions.Endpoints),
        .. ValuesOf(typeof(PbftClientOptions)),
        .. ValuesOf(typeof(WebSocketTransportOptions))
            .Select(static name => $"{nameof(PbftClientOptions.Transport)}:{name}"),
    ];

    /// <summary>Returns a sentence for each misspelt setting. It quotes no value, which may be a secret.</summary>
    /// <param name="settings">All settings of a program, by their whole keys. A section has no value.</param>
    public static IEnumerable<string> FindProblems(IEnumerable<KeyValuePair<string, string?>> settings) =>
        settings
            .Where(static setting => setting.Value is not null)
            .Select(static setting => FindProblem(setting.Key))
            .OfType<string>()
            .Order(StringComparer.Ordinal);

    private static string? FindProblem(string key)
    {
        if (key.Split(':', 3) is not [var root, var section, var name])
            return null;
        var isKnown = Names.Contains(name, StringComparer.OrdinalIgnoreCase) || IsEndpoint(name);
        var distance = Spelling.Distance($"{root}:{section}", Section);
        if (distance > 0)
            return isKnown && distance <= 2 ? $"{key} is not a setting. Did you mean {Section}:{name}?" : null;
        return isKnown ? null
            : Spelling.Nearest(name, Names) is { } near ? $"{key} is not a setting. Did you mean {near}?"
            : $"{key} is not a setting. Remove it, or look up its name in 'pbft docs options'.";
    }

    private static bool IsEndpoint(string name) =>
        name.Split(':') is [var list, _]
        && list.Equals(nameof(PbftClientOptions.Endpoints), StringComparison.OrdinalIgnoreCase);

    private static IEnumerable<string> ValuesOf(Type options) =>
        options
            .GetProperties()
            .Where(static property => property.PropertyType.IsValueType || property.PropertyType == typeof(string))
            .Select(static property => property.Name);
}
