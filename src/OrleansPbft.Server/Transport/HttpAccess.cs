namespace OrleansPbft.Server;

/// <summary>How a silo recognises its operators, its application and its clients.</summary>
internal sealed class HttpAccess
{
    private volatile OperatorToken[] _operators;

    /// <param name="tokens">The lines of <c>Pbft:Http:Token</c>. Without any, the silo makes a token.</param>
    /// <param name="hasClientPort">False in a federation, whose clients prove their keys at another port.</param>
    public HttpAccess(string tokens = "", OpenAccess open = OpenAccess.None, bool hasClientPort = true)
    {
        NeedsToken = tokens.Length > 0 || !open.HasFlag(OpenAccess.HttpApi);
        Own = NeedsToken && tokens.Length == 0 ? new("(own account)", OperatorToken.NewSecret()) : null;
        _operators = Own is null ? OperatorToken.Parse(tokens) : [Own];
        IsClientPortOpen = open.HasFlag(OpenAccess.ClientPort);
        OwnClientToken = hasClientPort && !IsClientPortOpen ? OperatorToken.NewSecret() : null;
    }

    /// <summary>
    /// False if all programs on this machine are operators, and nobody else is. It stays true when the last token is
    /// withdrawn.
    /// </summary>
    public bool NeedsToken { get; }

    public bool IsClientPortOpen { get; }

    public OperatorToken[] Operators => _operators;

    /// <summary>The operator's token that the silo has made at its start; null if it needed to make none.</summary>
    public OperatorToken? Own { get; }

    /// <summary>The client port's token for the programs of the silo's own account; null if they need none.</summary>
    public string? OwnClientToken { get; }

    /// <summary>The tokens of <see cref="CallerKind.TokenClient"/>s, with the silo's own.</summary>
    public IEnumerable<string> ClientTokens
    {
        get => field.Append(OwnClientToken ?? "");
        init;
    } = [];

    /// <summary>Completes when the silo's own tokens can be found, which is a moment after it has begun to listen.</summary>
    public Task Published { get; set; } = Task.CompletedTask;

    /// <summary>Everything that must not get into a log. Some entries may be empty.</summary>
    public IEnumerable<string> Secrets =>
        _operators
            .SelectMany(static token => new[] { token.Secret, token.Session })
            .Concat(ClientTokens)
            .Append(ApplicationToken);

    /// <summary>The token of a <see cref="CallerKind.Application"/>; empty for none.</summary>
    public string ApplicationToken { get; init; } = "";

    /// <summary>True if a token that is not the silo's may be a provider's. Its holder is then never a local operator.</summary>
    public bool HasProvider { get; init; }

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
