using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace OrleansPbft.Gateway;

/// <summary>Applies <see cref="TlsPolicy"/> to Orleans' connections, and judges an application's own TLS options.</summary>
internal static class SiloTls
{
    /// <summary>Makes the options for inbound and outbound connections.</summary>
    /// <param name="own">Gets this side's current certificate, which changes when a silo's TLS key is replaced.</param>
    /// <param name="isMember">Decides whether the other side's key is admitted.</param>
    public static TlsOptions CreateOptions(Func<X509Certificate2> own, Func<PublicKey, bool> isMember) =>
        new()
        {
            LocalCertificate = own(), // required by Orleans, although the selectors below override it
            LocalServerCertificateSelector = (_, _) => own(),
            LocalClientCertificateSelector = (_, _, _, _, _) => own(),
            RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
            ClientCertificateMode = RemoteCertificateMode.RequireCertificate,
            RemoteCertificateValidation = new PinnedKeys(isMember).Admit,
            OnAuthenticateAsServer = static (_, handshake) =>
                TlsPolicy.ApplyPinned((SslServerAuthenticationOptions)handshake.SslServerAuthenticationOptions),
            OnAuthenticateAsClient = static (_, handshake) =>
            {
                handshake.TargetHost = "silo"; // any name will do, because silos are identified by their keys
                TlsPolicy.ApplyPinned((SslClientAuthenticationOptions)handshake.SslClientAuthenticationOptions);
            },
        };

    /// <summary>True if a port with these options demands a certificate, and refuses those of strangers.</summary>
    /// <remarks>
    /// Orleans passes a certificate to <see cref="TlsOptions.RemoteCertificateValidation"/>. Without that callback, it
    /// admits each certificate without errors, and no name is checked for a caller. So this shows the callback a new
    /// key twice: as self-signed, and as if an authority that the system trusts had issued it.
    /// </remarks>
    public static bool AuthenticatesCallers(TlsOptions tls)
    {
        if (tls.RemoteCertificateMode != RemoteCertificateMode.RequireCertificate)
            return false;
        if (tls.RemoteCertificateValidation?.Target is PinnedKeys)
            return true; // the members are not known before the silo starts
        using var stranger = KeyPair.Create();
        using var chain = TlsPolicy.BuildChain(stranger.Certificate);
        return !Admits(SslPolicyErrors.RemoteCertificateChainErrors)
            && (!Admits(SslPolicyErrors.None) || HasOwnRoots());

        bool Admits(SslPolicyErrors errors)
        {
            try
            {
                return tls.RemoteCertificateValidation?.Invoke(stranger.Certificate, chain, errors)
                    ?? errors == SslPolicyErrors.None;
            }
            catch (Exception)
            {
                return false; // Orleans also refuses a caller for whom the callback throws
            }
        }

        bool HasOwnRoots()
        {
            var handshake = new TlsServerAuthenticationOptions();
            tls.OnAuthenticateAsServer?.Invoke(new DefaultConnectionContext(), handshake);
            return TlsPolicy.TrustsOnlyOwnRoots(
                (SslServerAuthenticationOptions)handshake.SslServerAuthenticationOptions
            );
        }
    }

    /// <summary>A service that says that <c>UseReplicaTls</c> secures the connections between silos.</summary>
    internal sealed class WithReplicaKeys;

    private sealed class PinnedKeys(Func<PublicKey, bool> isMember)
    {
        public bool Admit(X509Certificate2 certificate, X509Chain? _, SslPolicyErrors _1) =>
            TlsCertificate.TryReadKey(certificate, out var key) && isMember(key);
    }
}
