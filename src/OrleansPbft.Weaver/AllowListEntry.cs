namespace OrleansPbft.Weaver;

/// <summary>One entry of AllowList.txt.</summary>
/// <param name="types">Patterns for the full names of types.</param>
/// <param name="words">The terms and the rule, as the list has them.</param>
internal sealed class AllowListEntry(IReadOnlyList<string> types, string[] words)
{
    public IReadOnlyList<string> Types => types;

    /// <summary>Patterns for members of those types.</summary>
    public List<string> Members { get; init; } = [];

    public IReadOnlyList<AllowListTerm> Terms { get; } =
    [.. words.Where(static word => !IsRule(word)).Select(static word => new AllowListTerm(word))];

    /// <summary>The id of the error for code that may not use the members.</summary>
    public string? Rule { get; } = words.FirstOrDefault(IsRule);

    /// <summary>What a grain should do instead; null if the rule's own advice fits.</summary>
    public string? Advice { get; set; }

    public bool IsAllowed => Members.Count > 0 && Terms.Count > 0;

    public bool Has(string term) => Terms.Any(candidate => candidate.Name == term);

    private static bool IsRule(string word) => word.StartsWith("PBFT", StringComparison.Ordinal);
}

/// <summary>A term such as "constant" or "pairs(this,value)".</summary>
internal sealed class AllowListTerm(string text)
{
    private readonly string[] _parts = text.Split(['(', ',', ')'], StringSplitOptions.RemoveEmptyEntries);

    public string Name => _parts[0];

    public IReadOnlyList<string> Arguments => [.. _parts.Skip(1)];

    /// <summary>True if the term names a method to call before the member.</summary>
    public bool IsHook => Name != "use" && text.Contains('(');

    public override string ToString() => text;
}
