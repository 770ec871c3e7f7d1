using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Orleans.Connections.Security;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>Applies <see cref="TlsPolicy"/> to Orleans' connections between silos.</summary>
internal static class SiloTls
{
    /// <summary>Makes the options for inbound and outbound connections.</summary>
    /// <param name="own">
    /// Gets this silo's current certificate, which changes when the silo's TLS key is replaced.
    /// </param>
    /// <param name="isMember">Decides whether the other side's key is admitted.</param>
    public static TlsOptions CreateOptions(Func<X509Certificate2> own, Func<PublicKey, bool> isMember) =>
        new()
        {
            LocalCertificate = own(), // required by Orleans, although the selectors below override it
            LocalServerCertificateSelector = (_, _) => own(),
            LocalClientCertificateSelector = (_, _, _, _, _) => own(),
            RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
            ClientCertificateMode = RemoteCertificateMode.RequireCertificate,
            RemoteCertificateValidation = (certificate, _, _) =>
                TlsCertificate.TryReadKey(certificate, out var key) && isMember(key),
            OnAuthenticateAsServer = static (_, handshake) =>
                TlsPolicy.ApplyPinned((SslServerAuthenticationOptions)handshake.SslServerAuthenticationOptions),
            OnAuthenticateAsClient = static (_, handshake) =>
            {
                handshake.TargetHost = "silo"; // any name will do, because silos are identified by their keys
                TlsPolicy.ApplyPinned((SslClientAuthenticationOptions)handshake.SslClientAuthenticationOptions);
            },
        };
}
