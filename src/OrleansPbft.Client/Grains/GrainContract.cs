namespace OrleansPbft.Client;

/// <summary>Describes the interface of a replicated grain to callers that do not have its assembly.</summary>
/// <param name="KeyType">String, Int64 or Guid, followed by <c>+String</c> for a compound key.</param>
/// <param name="Types">The types of the grain's states, and the members of all records and enums that the grain uses.</param>
internal sealed record GrainContract(
    string Name,
    string KeyType,
    MethodContract[] Methods,
    string[] Types,
    IndexContract[] Indexes
)
{
    public bool KeepsHistory { get; init; }

    public CollectionContract[] Collections { get; init; } = [];
}

/// <summary>One method of a grain.</summary>
/// <param name="Result">The type of the result; empty if there is none.</param>
/// <param name="IsReadOnly">True if the method only reads, so that its calls need not be ordered.</param>
internal sealed record MethodContract(string Name, ParameterContract[] Parameters, string Result, bool IsReadOnly)
{
    /// <summary>True if an argument can contain a sealed value. Clients of 1.0.0 refuse the member, so false is left out.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool TakesSealed { get; init; }

    public override string ToString() =>
        $"{Name.Split('(')[0]}({string.Join(", ", Parameters.Select(static parameter => $"{parameter.Type} {parameter.Name}"))}){(Result.Length > 0 ? ": " + Result : "")}";
}

internal sealed record ParameterContract(string Name, string Type, bool IsOptional);

/// <summary>One index of a grain type.</summary>
internal sealed record IndexContract(string Name, PartContract[] Parts)
{
    public override string ToString() =>
        $"{Name}({string.Join(", ", Parts.Select(static part => $"{part.Type} {part.Name}"))})";
}

/// <summary>One durable collection of a grain type.</summary>
/// <param name="Parts">The parts of the keys of a dictionary or a set; otherwise empty.</param>
internal sealed record CollectionContract(string Name, bool IsDictionary, PartContract[] Parts);

/// <summary>One part of an indexed value, or of a collection's key.</summary>
internal sealed record PartContract(string Name, string Type);
