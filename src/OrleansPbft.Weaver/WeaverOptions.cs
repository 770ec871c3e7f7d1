namespace OrleansPbft.Weaver;

/// <summary>What the build tells the weaver about a project.</summary>
/// <param name="Assembly">The compiled assembly, which is changed in place.</param>
/// <param name="References">The paths of the referenced assemblies. If names repeat, the first path counts.</param>
internal sealed record WeaverOptions(string Assembly, IReadOnlyList<string> References)
{
    public IReadOnlyList<string> Sources { get; init; } = [];

    /// <summary>The ids of errors and warnings that the project has turned off.</summary>
    public IReadOnlyList<string> NoWarn { get; init; } = [];

    public bool TreatWarningsAsErrors { get; init; }

    public IReadOnlyList<string> WarningsAsErrors { get; init; } = [];

    public IReadOnlyList<string> WarningsNotAsErrors { get; init; } = [];

    /// <summary>The file with the key that signs the assembly, if any.</summary>
    public string? KeyFile { get; init; }

    /// <summary>True if the project sets PbftWeave, because grains of other projects call its code.</summary>
    public bool IsGrainLibrary { get; init; }

    /// <summary>Compiles the assembly again, as <see cref="CompilerCommand.Repeat"/> does; null if that is not possible.</summary>
    public Action<IReadOnlyDictionary<string, string>>? Recompile { get; init; }

    /// <summary>True if the project's settings for compiler warnings turn this warning into an error.</summary>
    public bool TreatsAsError(string rule) =>
        (TreatWarningsAsErrors || WarningsAsErrors.Contains(rule)) && !WarningsNotAsErrors.Contains(rule);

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
            NoWarn = Ids("nowarn"),
            TreatWarningsAsErrors = IsSet("strict"),
            WarningsAsErrors = Ids("error"),
            WarningsNotAsErrors = Ids("warning"),
            KeyFile = values["key"].SingleOrDefault(),
            IsGrainLibrary = IsSet("weave"),
            Recompile = values["arguments"].SingleOrDefault() is { } arguments
                ? new CompilerCommand(values["compiler"].Single(), arguments).Repeat
                : null,
        };

        string[] Ids(string name) => [.. values[name].SelectMany(static ids => ids.Split(',', ' '))];

        bool IsSet(string name) => values[name].Contains("true", StringComparer.OrdinalIgnoreCase);
    }
}
