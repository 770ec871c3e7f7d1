namespace OrleansPbft.Services;

/// <summary>Compares two programs, each given by the settings that name its parts.</summary>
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
            .Values.Select(one =>
                $"{one.Key.Split(':', 3)[^1]} {Describe(before.GetValueOrDefault(one.Key), one.Value)}"
            );
        return string.Join(", ", differences) is { Length: > 0 } text ? text : null;
    }

    private static string Describe(string? before, string? after) =>
        before is null ? "is new"
        : after is null ? "is gone"
        : Digest.TryParse(after, out _) ? "has changed"
        : $"is {after} instead of {before}";
}
