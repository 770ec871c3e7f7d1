namespace OrleansPbft.Weaver;

/// <summary>One entry of AllowList.txt: some members of .NET or Orleans, and what the build does when grain code uses them.</summary>
/// <param name="types">Patterns for the full names of types.</param>
/// <param name="words">
/// The words before the entry's colon: terms, which allow the members, and the id of a diagnostic, which reports them.
/// </param>
internal sealed class AllowListEntry(IReadOnlyList<string> types, string[] words)
{
    public IReadOnlyList<string> Types => types;

    /// <summary>Patterns for the members of <see cref="Types"/> that the entry applies to.</summary>
    public List<string> Members { get; init; } = [];

    public IReadOnlyList<AllowListTerm> Terms { get; } =
    [.. words.Where(static word => !IsRule(word)).Select(static word => new AllowListTerm(word))];

    /// <summary>The id of the error or warning that a use of the members causes, such as "PBFT001"; null for none.</summary>
    public string? Rule { get; } = words.FirstOrDefault(IsRule);

    /// <summary>What a grain should do instead; null to give the default advice of <see cref="Rule"/>.</summary>
    public string? Advice { get; set; }

    public bool IsAllowed => Members.Count > 0 && Terms.Count > 0;

    public bool Has(string term) => Terms.Any(candidate => candidate.Name == term);

    public AllowListEntry Without(string term) =>
        new(types, [.. Terms.Where(other => other.Name != term).Select(static other => $"{other}")]);

    private static bool IsRule(string word) => word.StartsWith("PBFT", StringComparison.Ordinal);
}

/// <summary>
/// One instruction in an entry. For example, "constant" allows a member without a charge, and "pairs(this,value)"
/// charges for the product of the sizes of two arguments.
/// </summary>
internal sealed class AllowListTerm(string text)
{
    private readonly string[] _parts = text.Split(['(', ',', ')'], StringSplitOptions.RemoveEmptyEntries);

    public string Name => _parts[0];

    public IReadOnlyList<string> Arguments => [.. _parts.Skip(1)];

    /// <summary>True if the term names a method that the rewritten code must call before the listed member.</summary>
    public bool IsHook => Name != "use" && text.Contains('(');

    public override string ToString() => text;
}
