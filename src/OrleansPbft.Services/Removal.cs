namespace OrleansPbft.Services;

/// <summary>
/// Stored data that a new build hides or deletes on purpose, and that therefore needs consent
/// (docs/internals/values.md#removals).
/// </summary>
/// <param name="Name">Such as <c>field:Account.0</c>. It follows from the new classes, so all members compute the same.</param>
/// <param name="Description">What goes, with its count in the checked state.</param>
/// <param name="TouchesData">False if the grain type has stored nothing yet, so that only later calls could be affected.</param>
internal sealed record Removal(string Name, string Description, bool TouchesData = true)
{
    /// <summary>The kind of the removal of a whole grain type.</summary>
    public const string Type = "type";

    public const string Manual = "See 'pbft docs upgrades remove-data'.";

    /// <summary>True if a migration reads the value, so that the members must also make a <see cref="PastChoice"/>.</summary>
    public bool IsMigrated { get; init; }

    /// <summary>Makes a name that fits a setting and a list with commas.</summary>
    public static string NameOf(string kind, string subject) =>
        $"{kind}:{string.Concat(subject.EnumerateRunes().Select(static sign => sign.Value is > ' ' and <= '~' and not (',' or '%') ? $"{sign}" : Uri.EscapeDataString($"{sign}")))}";

    /// <summary>True if a write of the class would delete the data. Without consent, such a class cannot be called.</summary>
    public static bool BlocksCalls(string name) => name.Split(':')[0] is "field" or "member" or "state";

    public static string DescribeCount(long count, string noun, string? example = null) =>
        FormattableString.Invariant(
            $"{count:N0} {noun}{(count == 1 ? "" : "s")}{(example is null ? "" : $", such as in {example}")}"
        );

    /// <param name="remedy">The sentence that says how to consent.</param>
    public static string Refuse(IEnumerable<Removal> removals, string remedy) =>
        $"These removals need consent:{string.Concat(removals.Select(static removal => $"\n  * {removal}"))}\n{remedy} {Manual}";

    public override string ToString() => $"{Name} {Description}";
}

/// <summary>The names of the <see cref="Removal"/>s that replicas may carry out. An asterisk stands for all.</summary>
internal sealed class RemovalConsent(IEnumerable<string> names)
{
    public static RemovalConsent None { get; } = new([]);

    public static RemovalConsent All { get; } = new(["*"]);

    public ImmutableHashSet<string> Names { get; } = [.. names];

    /// <summary>Reads names with commas between them.</summary>
    public static RemovalConsent Parse(string list) =>
        new(list.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries));

    public bool Allows(string name) => Names.Contains("*") || Names.Contains(name);

    public Removal[] FindMissing(IEnumerable<Removal> removals) => [.. removals.Where(one => !Allows(one.Name))];
}
