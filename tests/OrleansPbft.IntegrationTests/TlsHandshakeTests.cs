using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.IntegrationTests;

/// <summary>Handshakes with a side that has only TLS 1.2, as macOS and Windows 10 have.</summary>
public sealed class TlsHandshakeTests
{
    private static readonly KeyPair ServerKey = TestMembers.Key("a/identity");
    private static readonly KeyPair ClientKey = TestMembers.Key("b/identity");

    private readonly SslServerAuthenticationOptions _server = TlsPolicy.CreateServerOptions(
        TlsPolicy.CreateContext(ServerKey.Certificate)
    );
    private readonly SslClientAuthenticationOptions _client = new PinnedTls(
        ServerKey.PublicKey,
        "the server",
        ClientKey.Certificate
    ).CreateOptions("silo");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Both_sides_prove_their_keys(bool isServerOlder)
    {
        if (isServerOlder)
            _server.EnabledSslProtocols = SslProtocols.Tls12;
        else
            _client.EnabledSslProtocols = SslProtocols.Tls12;

        Assert.Contains("ECDHE_ECDSA", $"{await ShakeHandsAsync(_client)}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_server_with_another_key_is_refused()
    {
        _server.EnabledSslProtocols = SslProtocols.Tls12;
        var pinned = new PinnedTls(ClientKey.PublicKey, "the server", ClientKey.Certificate);

        await Assert.ThrowsAsync<AuthenticationException>(() => ShakeHandsAsync(pinned.CreateOptions("silo")));

        Assert.Contains($"has the key {ServerKey.PublicKey.Fingerprint}", pinned.Problem, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [UnsupportedOSPlatform("windows")]
    public async Task A_cipher_suite_without_authenticated_encryption_is_refused(bool isServerOlder)
    {
        Requires.Unix("a choice of cipher suites");
        const TlsCipherSuite Cbc = TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256;
        _server.EnabledSslProtocols = _client.EnabledSslProtocols = SslProtocols.Tls12;
        if (isServerOlder)
            _server.CipherSuitesPolicy = new([Cbc]);
        else
            _client.CipherSuitesPolicy = new([Cbc]);

        var refusal = await Record.ExceptionAsync(() => ShakeHandsAsync(_client));

        Assert.True(refusal is AuthenticationException or IOException, $"{refusal}");
        _server.CipherSuitesPolicy = _client.CipherSuitesPolicy = new([Cbc]);
        Assert.Equal(Cbc, await ShakeHandsAsync(_client)); // so the system itself would have accepted it
    }

    /// <summary>Returns the cipher suite that was agreed. If both sides fail, throws the client's exception.</summary>
    private async Task<TlsCipherSuite> ShakeHandsAsync(SslClientAuthenticationOptions options)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        await using var client = new SslStream(
            await Dialer.ConnectAsync(new("127.0.0.1", port), SafetyNet.Limit, Cancelled)
        );
        var serving = ServeAsync(await listener.AcceptSocketAsync(Cancelled));
        await client.AuthenticateAsClientAsync(options, Cancelled).InTime();
        await serving.InTime();
        return client.NegotiatedCipherSuite;
    }

    private async Task ServeAsync(Socket socket)
    {
        await using var server = new SslStream(new NetworkStream(socket, ownsSocket: true));
        await server.AuthenticateAsServerAsync(_server, Cancelled);
        Assert.Null(
            TlsCertificate.FindProblem(server.RemoteCertificate as X509Certificate2, ClientKey.PublicKey, "the client")
        );
    }
}
