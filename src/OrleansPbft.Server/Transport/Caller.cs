namespace OrleansPbft.Server;

/// <summary>Identifies the caller of an HTTP request. Endpoints base their access decisions on this class.</summary>
/// <remarks>
/// Trust comes from the connection: its addresses, the port at which it arrived, and the key that TLS has proven.
/// Request headers, such as the host or a forwarded address, can only reduce trust, because another site's web page or
/// a proxy may be sending from the operator's machine. The only exceptions are the silo's tokens.
/// </remarks>
internal sealed class Caller
{
    private const string TokenScheme = "Bearer ";

    // ASP.NET renames the headers that it has already applied to X-Original-*.
    private static readonly string[] ProxyHeaders =
    [
        "Forwarded",
        "Via",
        "X-Forwarded-For",
        "X-Forwarded-Host",
        "X-Forwarded-Proto",
        "X-Original-For",
        "X-Original-Host",
        "X-Original-Proto",
        "X-Real-IP",
    ];

    private Caller(ConnectionIdentity connection, CallerKind kind) => (Connection, Kind) = (connection, kind);

    /// <summary>The kind of caller, as far as it is proven.</summary>
    public CallerKind Kind { get; }

    /// <summary>True if the caller may do everything that the silo's operator may.</summary>
    public bool IsOperator => Kind is CallerKind.LocalOperator or CallerKind.Operator;

    /// <inheritdoc cref="CallerKind.Application"/>
    public bool IsApplication => Kind == CallerKind.Application;

    /// <summary>True if the connection came in by the TLS port for peers and clients. That port serves nothing to operators.</summary>
    public bool IsOverTls => Connection.IsOverTls;

    /// <summary>The address of the connection. Headers that a proxy adds do not change it.</summary>
    public IPAddress Address => Connection.Address;

    /// <summary>
    /// The client whose key the connection has proven; null if none. The client may still not be allowed to use this
    /// cluster.
    /// </summary>
    public ClientId? Client => Connection.Client;

    /// <summary>
    /// True if the request addresses the silo by an unknown host name. This detects DNS rebinding, where another site
    /// points its own name at the silo so that the browser treats the silo as part of that site.
    /// </summary>
    public bool AsksByForeignName { get; private init; }

    /// <summary>True if a browser says that the request comes from another site's page. Other programs send no such headers.</summary>
    public bool IsForeignPage { get; private init; }

    /// <summary>True if the request has a token, but none of the silo's.</summary>
    public bool HasWrongToken { get; private init; }

    /// <summary>The operator's token that the request presents; null if it presents none.</summary>
    public OperatorToken? Token { get; private init; }

    internal ConnectionIdentity Connection { get; }

    /// <summary>Identifies the caller of a request. The answer is kept with the request.</summary>
    public static Caller Of(HttpContext context)
    {
        if (context.Features.Get<Caller>() is { } known)
            return known;
        var connection = context.Features.Get<ConnectionIdentity>() ?? ConnectionIdentity.Unknown;
        var caller = Identify(context.Request, connection, context.RequestServices.GetService<HttpAccess>() ?? new());
        caller.Connection.Place?.Use(
            isProven: caller.Kind is CallerKind.Operator or CallerKind.Application or CallerKind.TokenClient
        );
        context.Features.Set(caller);
        return caller;
    }

    /// <summary>
    /// True if this connection may send a client's messages and receive that client's replies. A TLS connection must
    /// have proven the client's key.
    /// </summary>
    /// <remarks>
    /// A faulty replica has the signed requests of all clients. Without this check, it could connect as a client,
    /// replay those requests, and read the replies. An old request could also reopen its session. The faulty replica
    /// cannot do that over its connection as a peer, because replicas are stricter with forwarded requests.
    /// </remarks>
    internal bool MaySpeakFor(ClientId client) => !IsOverTls || Client == client;

    /// <summary>Gets the secret in the header <c>Authorization</c>; null if there is none.</summary>
    internal static string? BearerOf(HttpRequest request) =>
        request.Headers.Authorization.ToString() is var header
        && header.StartsWith(TokenScheme, StringComparison.OrdinalIgnoreCase)
            ? header[TokenScheme.Length..].Trim()
            : null;

    private static Caller Identify(HttpRequest request, ConnectionIdentity connection, HttpAccess access)
    {
        var host = request.Host.Host;
        var isLocalName = host.Length == 0 || IsLocalName(host); // only non-browser callers omit the host
        var token = BearerOf(request);
        var named = Array.Find(access.Operators, known =>
            IsToken(token, known.Secret) || IsToken(token, known.Session)
        );
        CallerKind? holder =
            IsToken(token, access.ApplicationToken) ? CallerKind.Application
            : named is not null ? CallerKind.Operator
            : access.ClientTokens.Any(known => IsToken(token, known)) ? CallerKind.TokenClient
            : null;
        var isLocal =
            connection.IsLocal
            && isLocalName
            && !access.NeedsToken
            && !(access.HasProvider && request.Headers.Authorization.Count > 0)
            && !Array.Exists(ProxyHeaders, request.Headers.ContainsKey);
        var kind = connection.IsOverTls
            ? connection.Kind
            : holder ?? (isLocal ? CallerKind.LocalOperator : CallerKind.Stranger);
        return new(connection, kind)
        {
            AsksByForeignName =
                !isLocalName
                && !IPAddress.TryParse(host, out _)
                && !access.Hosts.Contains(host, StringComparer.OrdinalIgnoreCase),
            IsForeignPage = IsOfAnotherSite(request),
            HasWrongToken = token is not null && holder is null,
            Token = named,
        };
    }

    private static bool IsOfAnotherSite(HttpRequest request)
    {
        var site = request.Headers["Sec-Fetch-Site"];
        if (site.Count > 0 && site != "same-origin" && site != "none")
            return true;
        var origin = request.Headers.Origin;
        return origin.Count > 0
            && !(
                Uri.TryCreate(origin.ToString(), UriKind.Absolute, out var uri)
                && string.Equals(uri.Authority, request.Host.Value, StringComparison.OrdinalIgnoreCase)
            );
    }

    private static bool IsLocalName(string host)
    {
        var name = host.TrimEnd('.');
        return name.Equals("localhost", StringComparison.OrdinalIgnoreCase)
            || name.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase)
            || (IPAddress.TryParse(name.Trim('[', ']'), out var address) && IPAddress.IsLoopback(address));
    }

    internal static bool IsToken(string? sent, string expected) =>
        sent is not null
        && expected.Length > 0
        && CryptographicOperations.FixedTimeEquals(HashOf(sent), HashOf(expected));

    // Tokens are compared by their hashes, so that the comparison takes the same time whatever the token's length.
    private static byte[] HashOf(string token) => SHA256.HashData(Encoding.UTF8.GetBytes(token));
}

/// <summary>What a silo knows about the other end of a connection.</summary>
internal enum CallerKind
{
    /// <summary>Nothing is proven.</summary>
    Stranger,

    /// <summary>A client of this cluster: the connection has proven its key.</summary>
    Client,

    /// <summary>A replica of this cluster: the connection has proven its key.</summary>
    Replica,

    /// <summary>A program with the application's token, which reaches only grains, under their rules of access.</summary>
    Application,

    /// <summary>A program with a token for the client port, where it must sign its requests with its own key.</summary>
    TokenClient,

    /// <summary>Any program on the silo's machine, if the owner has opened the HTTP API.</summary>
    LocalOperator,

    /// <summary>The silo's operator, on any machine: the request has the token.</summary>
    Operator,
}
