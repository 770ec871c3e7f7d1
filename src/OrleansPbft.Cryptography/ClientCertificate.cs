using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace OrleansPbft.Cryptography;

/// <summary>The TLS certificate that a client shows to replicas, made with its own key. It tells
/// them whose replies to send over the connection.</summary>
/// <remarks>It does not authorise requests: each of them has its own signature.</remarks>
internal static class ClientCertificate
{
    /// <summary>Makes a certificate, including its private key.</summary>
    public static X509Certificate2 Create(KeyPair keys, DateTimeOffset from, DateTimeOffset to)
    {
        ArgumentNullException.ThrowIfNull(keys);
        using var key = keys.ToECDsa();
        var request = new CertificateRequest($"CN=client {keys.PublicKey.ClientId}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true)
        );
        return request.CreateSelfSigned(from, to);
    }
}
