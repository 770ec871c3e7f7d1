using System.Net.Security;

namespace OrleansPbft.Client;

/// <summary>Opens the stream beneath TLS to a member's silo, in place of a plain TCP connection to its address.</summary>
internal delegate ValueTask<Stream> MemberDial(Member member, CancellationToken cancellationToken);

/// <summary>
/// Configures TLS to one replica with a pinned key. The replica's certificate must have the identity key that the
/// cluster's configuration lists for its member. Certificate authorities and host names are ignored.
/// </summary>
/// <param name="pin">
/// The replica's identity key. Null accepts any key, which is safe only if the caller verifies the response itself.
/// </param>
/// <param name="holder">The replica's name in error messages, such as <c>replica 2</c>.</param>
/// <param name="own">The client certificate to present, or null.</param>
internal sealed class PinnedTls(PublicKey? pin, string holder, X509Certificate2? own = null)
{
    private readonly SslStreamCertificateContext? _own = own is null ? null : TlsPolicy.CreateContext(own);
    private volatile string? _problem;
    private volatile bool _hasSeenCertificate;

    /// <summary>Why the server's certificate was rejected in the last handshake. Null if no certificate was rejected.</summary>
    public string? Problem => _problem;

    /// <summary>Opens the stream beneath TLS; null to dial the request's address.</summary>
    public Func<CancellationToken, ValueTask<Stream>>? Dial { get; private init; }

    /// <summary>Configures TLS to a member, over a stream from <paramref name="dial"/> if that is given.</summary>
    public static PinnedTls Of(Member member, PublicKey? pin, string holder, X509Certificate2? own, MemberDial? dial) =>
        new(pin, holder, own) { Dial = dial is null ? null : token => dial(member, token) };

    /// <summary>Creates an HTTP handler for one connection. The caller disposes it.</summary>
    public SocketsHttpHandler CreateHandler(TimeSpan connectTimeout)
    {
        var handler = TlsPolicy.CreatePinnedHandler(CreateOptions(host: null), connectTimeout);
        if (Dial is null)
            return Dialer.Configure(handler, connectTimeout);
        handler.UseProxy = false; // the stream leads to the member itself
        handler.ConnectCallback = (_, token) => Dial(token);
        return handler;
    }

    /// <summary>Creates the options of one handshake.</summary>
    /// <param name="host">The server name to send, for proxies that route by it.</param>
    public SslClientAuthenticationOptions CreateOptions(string? host)
    {
        (_problem, _hasSeenCertificate) = (null, false);
        return TlsPolicy.CreateClientOptions(host, _own, Accepts);
    }

    /// <summary>Explains in full sentences why the last attempt to connect has failed.</summary>
    public string Describe(Exception failure)
    {
        var text = $"{holder} cannot be reached: {failure.GetBaseException().Message.TrimEnd('.')}.";
        var isUnanswered =
            !_hasSeenCertificate
            && failure
                is IOException
                    or HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError };
        const string Advice =
            " Its address accepts connections, but no silo answers the TLS handshake. A load balancer needs a running silo behind it, "
            + "and must not send the PROXY protocol: see 'pbft docs hosting networks'.";
        return _problem ?? (isUnanswered ? text + Advice : text);
    }

    private bool Accepts(X509Certificate2? certificate)
    {
        _hasSeenCertificate = true;
        return (_problem = pin is { } key ? TlsCertificate.FindProblem(certificate, key, holder) : null) is null;
    }
}
