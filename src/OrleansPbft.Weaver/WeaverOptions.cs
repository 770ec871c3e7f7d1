namespace OrleansPbft.Weaver;

/// <summary>What the build tells the weaver about a project.</summary>
/// <param name="Assembly">The compiled assembly, which is changed in place.</param>
/// <param name="References">The assemblies that it may use. Of several with one name, the first counts.</param>
internal sealed record WeaverOptions(string Assembly, IReadOnlyList<string> References)
{
    public IReadOnlyList<string> Sources { get; init; } = [];

    /// <summary>The ids of errors that the project has turned off.</summary>
    public IReadOnlyList<string> NoWarn { get; init; } = [];

    /// <summary>The file with the key that signs the assembly, if any.</summary>
    public string? KeyFile { get; init; }

    /// <summary>True if the project has said that grains of other projects call its code.</summary>
    public bool IsGrainLibrary { get; init; }

    /// <summary>Reads lines of the form name=value.</summary>
    public static WeaverOptions Parse(IEnumerable<string> lines)
    {
        var values = lines
            .Select(static line => line.Split('=', 2))
            .Where(static parts => parts is [_, { Length: > 0 }])
            .ToLookup(static parts => parts[0], static parts => parts[1]);
        return new(values["assembly"].Single(), [.. values["reference"]])
        {
            Sources = [.. values["source"]],
            NoWarn = [.. values["nowarn"].SelectMany(static ids => ids.Split(',', ' '))],
            KeyFile = values["key"].SingleOrDefault(),
            IsGrainLibrary = values["weave"].Contains("true", StringComparer.OrdinalIgnoreCase),
        };
    }
}
