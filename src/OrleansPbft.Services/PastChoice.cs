namespace OrleansPbft.Services;

/// <summary>
/// A consent that says whether the past of a migrated value stays readable in histories and the ledger. It is a prefix and
/// the name of the value's <see cref="Removal"/>. Without one the past is hidden, because a migration may anonymize.
/// </summary>
internal static class PastChoice
{
    public const string Keep = "keep-past:";
    public const string Hide = "hide-past:";

    /// <summary>Answers the check for each new removal without a choice. It changes no earlier choice.</summary>
    public const string HideOthers = Hide + "*";

    public const string Manual = "See 'pbft docs upgrades keep-or-hide-the-past'.";

    public static bool IsChoice(string consent) => FindRemoval(consent) is not null;

    /// <summary>True if the past must be readable, false if it must be hidden, and null without a choice.</summary>
    public static bool? KeepsPast(this RemovalConsent consent, string removal) =>
        consent.Names.Contains(Hide + removal) ? false
        : consent.Names.Contains(Keep + removal) ? true
        : null;

    /// <summary>Lists the migrated values for which a choice is missing.</summary>
    public static Removal[] FindUnchosen(this RemovalConsent consent, IEnumerable<Removal> removals) =>
        consent.Names.Contains(HideOthers)
            ? []
            : [.. removals.Where(removal => removal.IsMigrated && consent.KeepsPast(removal.Name) is null)];

    /// <summary>Describes a choice that has another subject than these removals, or contradicts another; null for none.</summary>
    public static string? FindWrongChoice(this RemovalConsent consent, IEnumerable<string> migrated)
    {
        string[] known = [.. migrated.Distinct().Order(StringComparer.Ordinal)];
        foreach (var name in ChoicesIn(consent).Select(FindRemoval).Order(StringComparer.Ordinal))
        {
            if (!known.Contains(name))
                return known is []
                    ? $"No past can be chosen for {name}. That needs a migrated value, and FormatVersion 3. {Manual}"
                    : $"{name} is no migrated value. These are: {string.Join(", ", known)}.";
            if (consent.Names.Contains(Keep + name) && consent.Names.Contains(Hide + name))
                return $"The past of {name} cannot be both kept and hidden.";
        }

        return null;
    }

    /// <summary>Checks the choices among some consents, and returns them by name.</summary>
    /// <param name="earlier">The removals of earlier migrations, whose choices can be changed.</param>
    /// <param name="remedy">The sentence that says how to choose.</param>
    /// <exception cref="InvalidDataException">A choice is missing, has another subject, or contradicts another.</exception>
    public static string[] Resolve(RemovalConsent given, Removal[] removals, IEnumerable<string> earlier, string remedy)
    {
        var migrated = removals.Where(static one => one.IsMigrated).Select(static one => one.Name).ToArray();
        if (given.FindWrongChoice(migrated.Union(earlier)) is { } wrong)
            throw new InvalidDataException(wrong);
        if (given.FindUnchosen(removals) is [_, ..] open)
            throw new InvalidDataException(
                $"Choose whether the past of these migrated values stays readable in histories and the ledger:{string.Concat(open.Select(static removal => $"\n  * {removal}"))}\n{remedy} {Manual}"
            );
        var others = migrated.Where(name => given.KeepsPast(name) is null).Select(static name => Hide + name);
        return [.. ChoicesIn(given).Concat(others).Order(StringComparer.Ordinal)];
    }

    /// <summary>Says what becomes of the past of each migrated value.</summary>
    /// <param name="earlier">For the removals of earlier migrations, whether their past is readable now.</param>
    public static IEnumerable<string> Describe(string[] choices, IReadOnlyDictionary<string, bool> earlier) =>
        from name in choices.Select(FindRemoval).OfType<string>().Union(earlier.Keys).Order(StringComparer.Ordinal)
        let isKept = new RemovalConsent(choices).KeepsPast(name) ?? earlier[name]
        let verb = earlier.GetValueOrDefault(name, true) == isKept ? "stays" : "becomes"
        select $"The past of {name} {verb} {(isKept ? "readable" : "hidden")}.";

    private static IEnumerable<string> ChoicesIn(RemovalConsent consent) =>
        consent.Names.Where(static name => name != HideOthers && IsChoice(name));

    private static string? FindRemoval(string consent) =>
        consent.StartsWith(Keep, StringComparison.Ordinal) ? consent[Keep.Length..]
        : consent.StartsWith(Hide, StringComparison.Ordinal) ? consent[Hide.Length..]
        : null;
}
