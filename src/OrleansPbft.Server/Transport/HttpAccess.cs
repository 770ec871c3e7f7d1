namespace OrleansPbft.Server;

/// <summary>How a silo recognises its operator and its application. Without these settings, every local user is an operator.</summary>
internal sealed record HttpAccess
{
    /// <summary>
    /// The token that an operator's requests must have as <c>Authorization: Bearer</c>, even on this machine. If empty,
    /// all users of this machine are operators, and nobody else is.
    /// </summary>
    public string Token { get; init; } = "";

    /// <summary>The token of a <see cref="CallerKind.Application"/>; empty for none.</summary>
    public string ApplicationToken { get; init; } = "";

    /// <summary>
    /// The host names by which the silo may be addressed, besides <c>localhost</c>. IP addresses are always allowed,
    /// because DNS rebinding needs a host name.
    /// </summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];
}
