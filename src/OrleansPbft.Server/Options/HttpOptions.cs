namespace OrleansPbft.Server;

/// <summary>The section <c>Pbft:Http</c>: limits and access for the silo's port and its HTTP API.</summary>
internal sealed class HttpOptions
{
    public const string Section = "Http";

    /// <summary>The most connections at each address. A low limit of open files lowers it.</summary>
    /// <remarks>At the limit, a new connection evicts an idle connection.</remarks>
    public int MaxConnections { get; set; } = 2048;

    /// <summary>The most concurrent operations of the HTTP API, including reads of grains.</summary>
    /// <remarks>Further requests get status 429.</remarks>
    public int MaxOperationsInFlight { get; set; } = 512;

    /// <summary>How long a connection may be open without a request.</summary>
    public TimeSpan KeepAliveTimeout { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>The most concurrent subscribers to <c>/v1/events</c>.</summary>
    /// <remarks>Further listeners get status 429.</remarks>
    public int MaxEventStreams { get; set; } = 16;

    /// <summary>
    /// The operators' bearer tokens, one on each line (see <c>pbft docs http-security</c>). A token has 16 to 256
    /// visible characters, optionally after a name of up to 15 and a space. <c>#</c> begins a comment line. By default
    /// the member's file <c>token</c>, or else a token that the silo makes for its own account.
    /// </summary>
    public string Token { get; set; } = "";

    /// <summary>The bearer token that reaches only grains. By default the member's file <c>application-token</c>.</summary>
    public string ApplicationToken
    {
        get;
        set => field = value.TrimEnd('\r', '\n');
    } = "";

    /// <summary>
    /// The bearer tokens that reach only the client port, one on each line. By default the member's file
    /// <c>client-token</c>.
    /// </summary>
    public string ClientToken { get; set; } = "";

    /// <summary>The host names, besides <c>localhost</c>, by which requests may address the silo, separated by ';'.</summary>
    public string Hosts { get; set; } = "";

    public OpenIdOptions OpenId { get; } = new();

    internal string[] HostNames =>
        Hosts.Split(';', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    internal string[] ClientTokens => Array.ConvertAll(OperatorToken.Parse(ClientToken), static token => token.Secret);

    public IEnumerable<string> Problems()
    {
        if (MaxConnections is < 16 or > 65_536)
            yield return $"Http:MaxConnections ({MaxConnections}) must be 16 to 65536.";
        if (MaxOperationsInFlight is < 1 or > 65_536)
            yield return $"Http:MaxOperationsInFlight ({MaxOperationsInFlight}) must be 1 to 65536.";
        if (MaxEventStreams is < 1 or > 1024)
            yield return $"Http:MaxEventStreams ({MaxEventStreams}) must be 1 to 1024.";
        if (KeepAliveTimeout <= TimeSpan.Zero || KeepAliveTimeout > TimeSpan.FromHours(1))
            yield return $"Http:KeepAliveTimeout ({KeepAliveTimeout}) must be above 0, and at most 1 h.";
        // The messages never quote a token.
        const string Form =
            "must be 16 to 256 visible ASCII characters without spaces. To make one: openssl rand -hex 24";
        var operators = OperatorToken.Parse(Token);
        if ((Token.Length > 0 && Token.Trim() is "") || !operators.All(static token => IsToken(token.Secret)))
            yield return $"Http:Token {Form}";
        if (ApplicationToken.Length > 0 && !IsToken(ApplicationToken))
            yield return $"Http:ApplicationToken {Form}";
        // A name is shorter than any token. So a name alone admits nobody, and no token is logged as a name.
        if (!operators.All(static token => token.Name.Length < 16 && token.Name.All(IsVisible)))
            yield return "A name in Http:Token must be at most 15 visible ASCII characters. Write the name first, and then its token.";
        if (operators.DistinctBy(static token => token.Secret).Count() < operators.Length)
            yield return "Http:Token has one token on two lines. Give each operator a token of their own.";
        if (!ClientTokens.All(IsToken))
            yield return $"Http:ClientToken {Form}";
        if (ClientTokens.Intersect(operators.Select(static token => token.Secret).Append(ApplicationToken)).Any())
            yield return "Http:ClientToken must differ from Http:Token and Http:ApplicationToken, which give more rights.";
        if (operators.Any(token => token.Secret == ApplicationToken))
            yield return "Http:ApplicationToken must differ from Http:Token, which is the operator's.";
        foreach (var problem in OpenId.Problems())
            yield return problem;
        foreach (var host in HostNames.Where(static host => Uri.CheckHostName(host) == UriHostNameType.Unknown))
            yield return $"Http:Hosts ('{host}') must be host names without ports, separated by ';'.";
    }

    internal static bool IsToken(string text) => text.Length is >= 16 and <= 256 && text.All(IsVisible);

    private static bool IsVisible(char letter) => letter is > ' ' and <= '~';
}
