namespace OrleansPbft.Server;

/// <summary>
/// Names a version of the application code that replicas execute: a line with name and digest for each assembly and
/// injected service.
/// </summary>
internal sealed class ProgramIdentity
{
    private readonly SortedDictionary<string, string> _digests = new(StringComparer.Ordinal);

    public ProgramIdentity(IEnumerable<(string Name, string Digest)> assemblies)
    {
        foreach (var (name, digest) in assemblies)
            _digests[name] = digest;
    }

    /// <summary>True if the replicas run only services that come with the library.</summary>
    public bool IsEmpty => _digests.Count == 0;

    /// <summary>The properties of this process on which the results of application code depend.</summary>
    private (string Name, string Value)[] Runtime =>
        IsEmpty
            ? []
            :
            [
                ("runtime", $".NET {Environment.Version.Major}"),
                (
                    "globalization",
                    CultureInfo.InvariantCulture.CompareInfo.Compare("a", "B") > 0 ? "invariant" : "cultures"
                ),
            ];

    /// <summary>Reads what <see cref="ToString"/> has written, and skips other lines.</summary>
    public static ProgramIdentity Parse(string text) =>
        new(
            text.Split('\n')
                .Select(static line => line.Split(' ', 2))
                .Where(static words => words.Length == 2)
                .Select(static words => (words[1], words[0]))
        );

    /// <summary>Says which assemblies differ, such as "Bank.Grains has changed, Bank.Fees is new".</summary>
    /// <param name="earlier">The text of another identity.</param>
    public string DescribeChangeFrom(string earlier)
    {
        var before = Parse(earlier)._digests;
        var changes = _digests
            .Keys.Union(before.Keys)
            .Where(name => _digests.GetValueOrDefault(name) != before.GetValueOrDefault(name))
            .Select(name =>
                $"{name} {(!before.ContainsKey(name) ? "is new" : _digests.ContainsKey(name) ? "has changed" : "is gone")}"
            );
        return string.Join(", ", changes.DefaultIfEmpty("its file 'program' was edited"));
    }

    /// <summary>
    /// Converts the identity into settings of a cluster's configuration. If there is application code, the settings
    /// also name the .NET version and globalization mode, on which that code's results depend.
    /// </summary>
    public Dictionary<string, string> ToSettings()
    {
        var settings = new Dictionary<string, string>(ClusterConfiguration.BuiltInProgram);
        foreach (var (name, value) in Runtime)
            settings[Setting.Program + name] = value;
        foreach (var (name, digest) in _digests)
            settings[$"{Setting.Program}code:{(Ascii.IsValid(name) ? name : Uri.EscapeDataString(name))}"] = digest;
        return settings;
    }

    /// <summary>The text that the journal of a local cluster keeps.</summary>
    public override string ToString() => string.Concat(_digests.Select(static entry => $"{entry.Value} {entry.Key}\n"));
}
