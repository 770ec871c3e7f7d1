namespace OrleansPbft.Server;

/// <summary>How a silo recognises its operator and its application. Without these settings, every local user is an operator.</summary>
internal sealed class HttpAccess(string tokens = "")
{
    private volatile OperatorToken[] _operators = OperatorToken.Parse(tokens);

    /// <summary>
    /// True if an operator must send a token, even on this machine. Otherwise all users of this machine are operators,
    /// and nobody else is. It stays true when the last token is withdrawn.
    /// </summary>
    public bool NeedsToken { get; } = tokens.Length > 0;

    public OperatorToken[] Operators => _operators;

    /// <summary>The token of a <see cref="CallerKind.Application"/>; empty for none.</summary>
    public string ApplicationToken { get; init; } = "";

    /// <summary>
    /// The host names by which the silo may be addressed, besides <c>localhost</c>. IP addresses are always allowed,
    /// because DNS rebinding needs a host name.
    /// </summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];

    /// <summary>Replaces the operators' tokens, and ends the open requests of those that are gone.</summary>
    public async Task ReplaceAsync(OperatorToken[] next)
    {
        var old = _operators;
        _operators = Array.ConvertAll(next, token =>
            Array.Find(old, kept => (kept.Name, kept.Secret) == (token.Name, token.Secret)) ?? token
        );
        foreach (var withdrawn in old.Except(_operators))
            await withdrawn.Withdrawal.CancelAsync();
    }
}
