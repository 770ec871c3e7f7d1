using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Security;

namespace OrleansPbft.Client;

/// <summary>
/// TLS 1.3 to one replica. Its certificate must have the key that the cluster file gives for it. Authorities and host
/// names do not matter.
/// </summary>
/// <param name="pin">The replica's identity key; null to accept any, for answers that prove themselves.</param>
/// <param name="holder">The replica's name in messages, such as <c>replica 2</c>.</param>
/// <param name="own">The certificate to show; null for none.</param>
internal sealed class PinnedTls(PublicKey? pin, string holder, X509Certificate2? own = null)
{
    private readonly SslStreamCertificateContext? _own = own is null ? null : TlsPolicy.CreateContext(own);
    private volatile string? _problem;

    /// <summary>Why the last certificate was not accepted; null if it was, or if there was none.</summary>
    public string? Problem => _problem;

    /// <summary>Makes an HTTP handler for one connection. The caller disposes it.</summary>
    public SocketsHttpHandler CreateHandler(TimeSpan connectTimeout) =>
        TlsPolicy.CreatePinnedHandler(CreateOptions(host: null), connectTimeout);

    /// <summary>Makes the options of one handshake.</summary>
    /// <param name="host">The server name to send, for proxies that route by it.</param>
    public SslClientAuthenticationOptions CreateOptions(string? host)
    {
        _problem = null;
        return TlsPolicy.CreateClientOptions(host, _own, Accepts);
    }

    private bool Accepts(X509Certificate2? certificate) =>
        (_problem = pin is { } key ? TlsCertificate.FindProblem(certificate, key, holder) : null) is null;
}
