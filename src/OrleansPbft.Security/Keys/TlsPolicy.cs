using System.Net.Security;
using System.Security.Authentication;

namespace OrleansPbft.Security;

/// <summary>Makes all TLS options and HTTP handlers. None of them downloads a certificate or checks for revocation.</summary>
/// <remarks>
/// .NET builds the chain of the other side's certificate before it asks our callback, and by default it may use the
/// network for that. A certificate that nobody has accepted yet must not cause requests or keep a thread waiting.
/// <c>TlsPolicyTests</c> fails if other code creates such options.
/// </remarks>
internal static class TlsPolicy
{
    /// <summary>
    /// Windows has TLS 1.3 from Server 2022 and Windows 11 on. On macOS, .NET has it only for clients, as an option.
    /// </summary>
    private static readonly bool HasTls13 =
        !PortableNetwork.IsForced
        && (OperatingSystem.IsLinux() || OperatingSystem.IsWindowsVersionAtLeast(10, 0, 20348));

    /// <summary>
    /// Every system accepts TLS 1.2, because the other side may have nothing newer.
    /// docs/internals/hosts.md#the-links-of-a-federation explains why one key can safely sign both these handshakes and
    /// our own messages.
    /// </summary>
    private static readonly SslProtocols PinnedProtocols = HasTls13
        ? SslProtocols.Tls12 | SslProtocols.Tls13
        : SslProtocols.Tls12;

    private static readonly CipherSuitesPolicy? PinnedCipherSuites = CreateCipherSuites();

    /// <summary>Prepares this side's certificate for handshakes. That takes a millisecond, so cache the result.</summary>
    public static SslStreamCertificateContext CreateContext(X509Certificate2 own) =>
        SslStreamCertificateContext.Create(own, additionalCertificates: null, offline: true);

    /// <summary>Makes the options of a replica's port, which asks for a certificate, and accepts any or none.</summary>
    [SuppressMessage(
        "Security",
        "CA5359:Do not disable certificate validation",
        Justification = "The handshake proves the key. ConnectionIdentity says whose it is."
    )]
    public static SslServerAuthenticationOptions CreateServerOptions(SslStreamCertificateContext own)
    {
        var options = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = own,
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = static (_, _, _, _) => true,
        };
        ApplyPinned(options);
        return options;
    }

    /// <summary>Creates the options of a connection to a replica's port.</summary>
    /// <param name="host">The server name to send, for proxies that route by it.</param>
    /// <param name="own">The certificate to show; null for none.</param>
    /// <param name="accepts">Decides whether to accept the server's certificate. No other validation applies.</param>
    public static SslClientAuthenticationOptions CreateClientOptions(
        string? host,
        SslStreamCertificateContext? own,
        Func<X509Certificate2?, bool> accepts
    )
    {
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = host,
            ClientCertificateContext = own,
            RemoteCertificateValidationCallback = (_, certificate, _, _) => accepts(certificate as X509Certificate2),
        };
        ApplyPinned(options);
        return options;
    }

    /// <summary>Configures a connection whose peer is authenticated by a pinned key instead of a certificate authority.</summary>
    public static void ApplyPinned(SslServerAuthenticationOptions options)
    {
        options.EnabledSslProtocols = PinnedProtocols;
        options.CipherSuitesPolicy = PinnedCipherSuites;
        options.CertificateChainPolicy = CreateOfflinePolicy(X509ChainTrustMode.CustomRootTrust);
        options.CertificateRevocationCheckMode = X509RevocationMode.NoCheck;
        options.AllowRenegotiation = false;
        options.AllowTlsResume = false; // so that every connection shows its certificate
    }

    /// <inheritdoc cref="ApplyPinned(SslServerAuthenticationOptions)"/>
    public static void ApplyPinned(SslClientAuthenticationOptions options)
    {
        options.EnabledSslProtocols = PinnedProtocols;
        options.CipherSuitesPolicy = PinnedCipherSuites;
        options.CertificateChainPolicy = CreateOfflinePolicy(X509ChainTrustMode.CustomRootTrust);
        options.CertificateRevocationCheckMode = X509RevocationMode.NoCheck;
        options.AllowRenegotiation = false;
        options.AllowTlsResume = false;
    }

    /// <summary>True if a port verifies its callers' certificates against its own authorities, and not the system's.</summary>
    public static bool TrustsOnlyOwnRoots(SslServerAuthenticationOptions options) =>
        options.CertificateChainPolicy?.TrustMode == X509ChainTrustMode.CustomRootTrust;

    /// <summary>Builds a certificate's chain, without trusting any authority. The caller disposes it.</summary>
    public static X509Chain BuildChain(X509Certificate2 certificate)
    {
        var chain = new X509Chain { ChainPolicy = CreateOfflinePolicy(X509ChainTrustMode.CustomRootTrust) };
        chain.Build(certificate);
        return chain;
    }

    /// <summary>Creates an HTTP handler for a replica's port. The caller disposes it.</summary>
    /// <param name="options">A result of <see cref="CreateClientOptions"/>.</param>
    public static SocketsHttpHandler CreatePinnedHandler(
        SslClientAuthenticationOptions options,
        TimeSpan connectTimeout
    ) =>
        new()
        {
            UseCookies = false,
            AllowAutoRedirect = false,
            ConnectTimeout = connectTimeout,
            SslOptions = options,
        };

    /// <summary>Creates an HTTP handler for a silo's HTTP API. The caller disposes it.</summary>
    /// <remarks>
    /// An https address is that of a reverse proxy. Its certificate needs the right name and an authority that the
    /// system trusts, and the reverse proxy must send the intermediate certificates itself.
    /// </remarks>
    public static SocketsHttpHandler CreateApiHandler() =>
        new()
        {
            SslOptions = new()
            {
                CertificateChainPolicy = CreateOfflinePolicy(X509ChainTrustMode.System),
                CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            },
        };

    /// <summary>
    /// Allows only cipher suites with forward secrecy and authenticated encryption. Returns null on Windows, where only
    /// the machine's administrator can choose them.
    /// </summary>
    private static CipherSuitesPolicy? CreateCipherSuites()
    {
        if (!OperatingSystem.IsLinux() && !OperatingSystem.IsMacOS())
            return null;
        TlsCipherSuite[] tls12 =
        [
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
            TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        ];
        TlsCipherSuite[] tls13 = [TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_AES_128_GCM_SHA256];
        return new(HasTls13 ? [.. tls13, .. tls12] : tls12);
    }

    private static X509ChainPolicy CreateOfflinePolicy(X509ChainTrustMode trust) =>
        new()
        {
            DisableCertificateDownloads = true,
            RevocationMode = X509RevocationMode.NoCheck,
            TrustMode = trust,
        };
}
