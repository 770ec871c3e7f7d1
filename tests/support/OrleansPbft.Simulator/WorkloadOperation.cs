namespace OrleansPbft.Simulator;

/// <summary>One operation of the workload, not encoded.</summary>
internal sealed record WorkloadOperation(
    WorkloadOperationKind Kind,
    string Key = "",
    string Value = "",
    long By = 0,
    long? IfVersion = null
)
{
    /// <summary>Shortens a value for messages.</summary>
    public static string Shorten(string value) =>
        value.Length <= 40 ? value : $"{value[..20]}... ({value.Length} letters)";

    /// <summary>Describes the operation in a few words, for example "put k1 'x' if v3".</summary>
    public string Describe() =>
        Kind switch
        {
            WorkloadOperationKind.Nonsense => "nonsense",
            WorkloadOperationKind.Put =>
                $"put {Key} '{Shorten(Value)}'{(IfVersion is { } version ? $" if v{version}" : "")}",
            WorkloadOperationKind.Increment => $"increment {Key} by {By}",
            _ => $"{Kind.ToString().ToLowerInvariant()} {Key}",
        };
}

/// <summary>The kinds of operations in the workload. The numbers are those of docs/reference/wire-format.md.</summary>
internal enum WorkloadOperationKind
{
    /// <summary>Something that no service understands.</summary>
    Nonsense = 0,

    /// <summary>Reads an entry.</summary>
    Get = 1,

    /// <summary>Writes an entry, sometimes with a condition.</summary>
    Put = 2,

    /// <summary>Deletes an entry.</summary>
    Delete = 3,

    /// <summary>Adds to an entry.</summary>
    Increment = 4,
}
