namespace OrleansPbft.Services;

/// <summary>Compares two programs. Each program is given as settings that map its parts to digests or versions.</summary>
internal static class ProgramDifference
{
    /// <summary>Says which parts differ ("Bank.Grains has changed, Bank.Fees is new"); null if none does.</summary>
    public static string? Describe(
        IReadOnlyDictionary<string, string> before,
        IReadOnlyDictionary<string, string> after
    )
    {
        var differences = ConfigurationChanges
            .Between(before, after)
            .Values.Select(change =>
                $"{change.Key.Split(':', 3)[^1]} {Describe(before.GetValueOrDefault(change.Key), change.Value)}"
            );
        return string.Join(", ", differences) is { Length: > 0 } text ? text : null;
    }

    private static string Describe(string? before, string? after) =>
        before is null ? "is new"
        : after is null ? "is gone"
        : Digest.TryParse(after, out _) ? "has changed"
        : $"is {after} instead of {before}";
}
