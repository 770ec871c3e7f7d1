using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Mono.Cecil;
using Orleans.Connections.Security;
using OrleansPbft.Client;
using OrleansPbft.Gateway;
using OrleansPbft.Security;

namespace OrleansPbft.IntegrationTests;

/// <summary>All TLS options forbid downloads and revocation checks, and no code gets around them or the check of keys.</summary>
public sealed class TlsPolicyTests
{
    private static readonly Lazy<(string Caller, string Method)[]> Calls = new(() =>
        [
            .. LayerTests
                .Projects.Select(static (TheoryDataRow<string> row) => row.Data)
                .Append("ClientConsole")
                .SelectMany(ReadCalls),
        ]
    );

    [Fact]
    public void Pinned_connections_stay_offline_and_trust_no_authority()
    {
        using var keys = KeyPair.Create();
        using var certificate = TlsCertificate.Create(keys);
        var pinned = new PinnedTls(keys.PublicKey, "replica 0", certificate);
        using var handler = pinned.CreateHandler(Timeout.InfiniteTimeSpan);
        var orleans = SiloTls.CreateOptions(() => certificate, static _ => true);
        var (inbound, outbound) = (new TlsServerAuthenticationOptions(), new TlsClientAuthenticationOptions());
        orleans.OnAuthenticateAsServer!(null!, inbound);
        orleans.OnAuthenticateAsClient!(null!, outbound);

        Assert.All(
            [
                TlsPolicy.CreateServerOptions(TlsPolicy.CreateContext(certificate)),
                (SslServerAuthenticationOptions)inbound.SslServerAuthenticationOptions,
            ],
            static server =>
                AssertPinned(
                    server.CertificateChainPolicy,
                    server.CertificateRevocationCheckMode,
                    server.EnabledSslProtocols,
                    server.AllowRenegotiation || server.AllowTlsResume
                )
        );
        Assert.All(
            [
                pinned.CreateOptions("host"),
                handler.SslOptions,
                (SslClientAuthenticationOptions)outbound.SslClientAuthenticationOptions,
            ],
            static client =>
                AssertPinned(
                    client.CertificateChainPolicy,
                    client.CertificateRevocationCheckMode,
                    client.EnabledSslProtocols,
                    client.AllowRenegotiation || client.AllowTlsResume
                )
        );

        static void AssertPinned(
            X509ChainPolicy? chain,
            X509RevocationMode revocation,
            SslProtocols protocols,
            bool renegotiatesOrResumes
        )
        {
            AssertOffline(chain, revocation, X509ChainTrustMode.CustomRootTrust);
            Assert.Equal(SslProtocols.Tls12, protocols & ~SslProtocols.Tls13);
            Assert.False(renegotiatesOrResumes);
        }
    }

    [Fact]
    public void Clients_of_the_http_api_stay_offline_and_leave_the_validation_to_the_system()
    {
        using var handler = SiloHttp.CreateHandler();
        var options = handler.SslOptions;

        AssertOffline(
            options.CertificateChainPolicy,
            options.CertificateRevocationCheckMode,
            X509ChainTrustMode.System
        );
        Assert.Null(options.RemoteCertificateValidationCallback);
    }

    /// <summary>Each case also matches one allowed call, so a pattern that matches nothing fails the test.</summary>
    [Theory]
    [InlineData(
        @"Ssl\w+AuthenticationOptions::(\.ctor|set_)|SslStreamCertificateContext::Create|X509Chain(Policy)?::"
            + @"|(SocketsHttp|HttpClient)Handler::(\.ctor|.et_SslOptions)"
            // These use the default options of .NET.
            + @"|HttpClient::\.ctor\(\)|::AddHttpClient|::UseHttps|SslStream::AuthenticateAs\w+\((?!System\.Net\.Security\.Ssl)"
            + @"|ClientWebSocket::ConnectAsync(?!.*HttpMessageInvoker)",
        nameof(TlsPolicy)
    )]
    [InlineData(@"CertificateRequest::|X509CertificateLoader::", nameof(TlsCertificate))]
    [InlineData(@"TlsPolicy::Create\w+Handler", $"{nameof(PinnedTls)} {nameof(SiloHttp)}")] // both use the Dialer
    [InlineData(@"\.ECDsa::Verify", nameof(EcdsaSignature))]
    [InlineData(@"\.TlsOptions::|::UseTls\(", nameof(SiloTls))]
    [InlineData(
        @"\.EC(Dsa|DiffieHellman)::Create\((?![\w.]+ECCurve)|Cryptography\.(?!Hpke::)\w+::Import|::Get(EC\w+|RSA)PublicKey",
        $"{nameof(KeyPair)} {nameof(PublicKey)}"
    )]
    [InlineData(@"Cryptography\.Hpke::Import", $"{nameof(HpkePrivateKey)} {nameof(HpkePublicKey)}")]
    public void Only_the_designated_types_make_tls_options_or_handle_keys(string methods, string types)
    {
        var callers = Calls.Value.Where(call => Regex.IsMatch(call.Method, methods)).Select(static call => call.Caller);

        Assert.Equal(types.Split(' '), callers.Distinct().Order());
    }

    private static void AssertOffline(X509ChainPolicy? chain, X509RevocationMode revocation, X509ChainTrustMode trust)
    {
        Assert.NotNull(chain);
        Assert.True(chain.DisableCertificateDownloads);
        Assert.Equal(X509RevocationMode.NoCheck, chain.RevocationMode);
        Assert.Equal(X509RevocationMode.NoCheck, revocation);
        Assert.Equal(X509VerificationFlags.NoFlag, chain.VerificationFlags);
        Assert.Equal(trust, chain.TrustMode);
        Assert.Empty(chain.CustomTrustStore);
    }

    /// <summary>Lists the methods of other assemblies that each top-level type of a project calls.</summary>
    private static HashSet<(string Caller, string Method)> ReadCalls(string project)
    {
        using var module = LayerTests.Read(project);
        return
        [
            .. from type in module.GetTypes()
            from method in type.Methods
            where method.HasBody
            from called in method.Body.Instructions.Select(static code => code.Operand).OfType<MethodReference>()
            where !called.IsDefinition
            select (Outermost(type).Name, called.FullName),
        ];

        static TypeDefinition Outermost(TypeDefinition type) => type.IsNested ? Outermost(type.DeclaringType) : type;
    }
}
