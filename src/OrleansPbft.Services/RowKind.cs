namespace OrleansPbft.Services;

/// <summary>What an import does with an exported row. It ignores the repetition of a row that it has stored.</summary>
internal enum OnImport
{
    /// <summary>Stores the value as it is, and checks it when all rows are there.</summary>
    Copy,

    /// <summary>Lets the owner read the value, and store it together with the rows that derive from it.</summary>
    Convert,

    /// <summary>Like <see cref="Convert"/>, but the owner also gets a repeated key, whose values may differ.</summary>
    Merge,

    /// <summary>Ignores the row, because the new cluster derives it again.</summary>
    Rebuild,

    /// <summary>Ignores the row, and counts it in the report.</summary>
    LeaveOut,

    /// <summary>Fails, because the row is work that was under way.</summary>
    Refuse,
}

/// <summary>How a row counts when a full state decides whether a call is a deletion, and so may run.</summary>
internal enum InQuota
{
    Counted,

    /// <summary>The row may grow in a deletion, because it only records that deletion.</summary>
    Ignored,

    /// <summary>Writing the row is a deletion, whose space a later batch frees.</summary>
    Deletion,
}

/// <summary>What a disaster recovery does with a row.</summary>
internal enum OnRecovery
{
    Keep,

    /// <summary>Also lists the row for the operator. Its prefix is in <see cref="ReportedRows"/>.</summary>
    Report,
}

/// <summary>A kind of the rows that the runtime of grains stores beside the grains' records.</summary>
/// <param name="Prefix">Begins with a tilde. Without a slash at its end, it is the key of the only row.</param>
internal sealed record RowKind(
    string Prefix,
    OnImport Import,
    InQuota Quota = InQuota.Counted,
    OnRecovery Recovery = OnRecovery.Keep
)
{
    /// <summary>True for rows that all members write and that are deleted together. They count for no member.</summary>
    public bool IsCommon { get; init; }

    /// <summary>True if a grain type's name follows the prefix, up to a slash or the end. Such rows go with their type.</summary>
    public bool IsByType { get; init; }

    /// <summary>The first FormatVersion that writes such rows.</summary>
    public int FormatVersion { get; init; } = 1;

    public bool Includes(string key) =>
        Prefix.EndsWith('/') ? key.StartsWith(Prefix, StringComparison.Ordinal) : key == Prefix;
}

/// <summary>The prefixes that a recovery needs. It runs in the console, which does not have the runtime of grains.</summary>
internal static class ReportedRows
{
    public const string Clients = "~client/";
    public const string Outbox = "~outbox/";
    public const string Scheduled = "~due/";
}
