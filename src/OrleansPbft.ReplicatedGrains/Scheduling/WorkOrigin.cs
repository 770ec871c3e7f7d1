namespace OrleansPbft.ReplicatedGrains;

/// <summary>The parts of a <see cref="ScheduledWork.Origin"/>, which is stored as <c>client</c> or <c>client/user</c>.</summary>
/// <param name="User">Null if the client has called for itself.</param>
internal readonly record struct WorkOrigin(ClientId Client, string? User)
{
    /// <summary>Returns null if the text is missing or malformed.</summary>
    public static WorkOrigin? Parse(string? text) =>
        text?.Split('/', 2) is { } parts && ClientId.TryParse(parts[0], out var client)
            ? new(client, parts is [_, var user] ? user : null)
            : null;

    public override string ToString() => User is null ? $"{Client}" : $"{Client}/{User}";
}
