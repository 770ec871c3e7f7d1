namespace OrleansPbft.GrainStore;

/// <summary>The parts of a <see cref="ScheduledWork.Origin"/>, which is stored as <c>client[@member][/user]</c>.</summary>
/// <param name="User">Null if the client has called for itself.</param>
/// <param name="Member">Is charged for the work's state growth, even if the client is removed; or null.</param>
internal readonly record struct WorkOrigin(ClientId Client, string? User, string? Member)
{
    /// <summary>Returns null if the text is missing or malformed.</summary>
    public static WorkOrigin? Parse(string? text) =>
        text?.Split('/', 2) is { } parts
        && parts[0].Split('@', 2) is var key
        && ClientId.TryParse(key[0], out var client)
        && (key.Length == 1 || IClientList.IsName(key[1]))
            ? new(client, parts.ElementAtOrDefault(1), key.ElementAtOrDefault(1))
            : null;

    public override string ToString() =>
        $"{Client}{(Member is null ? "" : "@")}{Member}{(User is null ? "" : "/")}{User}";
}
