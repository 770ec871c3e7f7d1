namespace OrleansPbft.Client;

/// <summary>What others need to know of a replicated grain to call it.</summary>
/// <param name="KeyType">String, Int64 or Guid, and <c>+String</c> after it for a compound key.</param>
/// <param name="Types">The types of its states, and the members of all records and enums that it uses.</param>
internal sealed record GrainContract(string Name, string KeyType, MethodContract[] Methods, string[] Types);

/// <summary>One method of a grain.</summary>
/// <param name="Result">The type of the result; empty if there is none.</param>
/// <param name="IsReadOnly">True if calls need no order.</param>
internal sealed record MethodContract(string Name, ParameterContract[] Parameters, string Result, bool IsReadOnly)
{
    public override string ToString() =>
        $"{Name.Split('(')[0]}({string.Join(", ", Parameters.Select(static one => $"{one.Type} {one.Name}"))}){(Result.Length > 0 ? ": " + Result : "")}";
}

internal sealed record ParameterContract(string Name, string Type, bool IsOptional);
