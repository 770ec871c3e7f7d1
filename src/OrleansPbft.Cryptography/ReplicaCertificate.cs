using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>The TLS certificate of a replica. It is self-signed with the replica's own key, so peers and
/// clients check it against the key in the cluster file.</summary>
/// <remarks>There is no certificate authority. The dates are checked all the same. A certificate is renewed
/// with the same key, so nobody else has to be told.</remarks>
internal static class ReplicaCertificate
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";
    private const int MaxFileBytes = 64 << 10;

    /// <summary>Makes a certificate.</summary>
    /// <param name="keys">The replica's keys.</param>
    /// <param name="replica">The replica's id, for people who look at the certificate.</param>
    /// <param name="cluster">The cluster's id, also for people.</param>
    /// <param name="from">The start of its validity.</param>
    /// <param name="to">The end of its validity.</param>
    public static X509Certificate2 Create(
        KeyPair keys,
        ReplicaId replica,
        ClusterId cluster,
        DateTimeOffset from,
        DateTimeOffset to
    )
    {
        ArgumentNullException.ThrowIfNull(keys);
        using var key = keys.ToECDsa();
        var request = new CertificateRequest(
            $"CN=replica {replica.Index}, O=OrleansPbft {cluster}",
            key,
            HashAlgorithmName.SHA256
        );
        request.CertificateExtensions.Add(
            new X509BasicConstraintsExtension(
                certificateAuthority: false,
                hasPathLengthConstraint: false,
                0,
                critical: true
            )
        );
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true)
        );
        request.CertificateExtensions.Add(
            new X509EnhancedKeyUsageExtension([new(ServerAuthentication), new(ClientAuthentication)], critical: false)
        );
        return request.CreateSelfSigned(from, to);
    }

    /// <summary>Writes a certificate as PEM, without a private key.</summary>
    /// <param name="path">The file.</param>
    /// <param name="certificate">The certificate.</param>
    /// <param name="replaces">True to replace an existing file. Certificates are public and can be made again.</param>
    /// <exception cref="IOException">The file exists and should not be replaced, or it cannot be written.</exception>
    public static void Save(string path, X509Certificate2 certificate, bool replaces = false)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        var written = replaces ? path + ".new" : path;
        using (
            var writer = new StreamWriter(
                written,
                new FileStreamOptions
                {
                    Mode = replaces ? FileMode.Create : FileMode.CreateNew,
                    Access = FileAccess.Write,
                }
            )
        )
        {
            writer.Write(certificate.ExportCertificatePem() + "\n");
        }

        if (replaces)
            File.Move(written, path, overwrite: true); // so that there is always a complete file
    }

    /// <summary>Reads a certificate, without a private key.</summary>
    /// <exception cref="CryptographicException">The file is not a certificate. The message names it.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static X509Certificate2 Load(string path)
    {
        using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read);
        if (stream.Length > MaxFileBytes)
            throw new CryptographicException($"The file {path} is too long to be a certificate.");
        using var reader = new StreamReader(stream);
        try
        {
            return X509Certificate2.CreateFromPem(reader.ReadToEnd());
        }
        catch (CryptographicException e)
        {
            throw new CryptographicException($"The file {path} is not a certificate in PEM: {e.Message}", e);
        }
    }

    /// <summary>Adds the private key to a certificate, as TLS needs it.</summary>
    /// <exception cref="ArgumentException">The certificate was made with another key.</exception>
    public static X509Certificate2 WithKey(X509Certificate2 certificate, KeyPair keys)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        ArgumentNullException.ThrowIfNull(keys);
        if (!TryReadKey(certificate, out var key) || key != keys.PublicKey)
            throw new ArgumentException("The certificate was made with another key.", nameof(certificate));
        using var secret = keys.ToECDsa();
        return certificate.CopyWithPrivateKey(secret);
    }

    /// <summary>Reads the P-256 public key of a certificate. False if it has none.</summary>
    public static bool TryReadKey(X509Certificate2 certificate, out PublicKey key)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        key = default;
        try
        {
            using var ecdsa = certificate.GetECDsaPublicKey();
            if (ecdsa is null)
                return false;
            var parameters = ecdsa.ExportParameters(includePrivateParameters: false);
            if (parameters.Curve.Oid?.Value != ECCurve.NamedCurves.nistP256.Oid.Value)
                return false;
            key = new([.. parameters.Q.X!, .. parameters.Q.Y!]);
            return true;
        }
        catch (CryptographicException)
        {
            return false; // the key cannot be read: .NET has no other way to say so
        }
    }

    /// <summary>Checks whether a certificate proves that the other side has the key <paramref name="pin"/>.</summary>
    /// <param name="certificate">
    /// The certificate that the other side showed; null if none. TLS has checked that it holds the key.
    /// </param>
    /// <param name="pin">The replica's key in the cluster file.</param>
    /// <param name="now">The time by this machine's clock.</param>
    public static CertificateProblem FindProblem(X509Certificate2? certificate, in PublicKey pin, DateTimeOffset now)
    {
        if (certificate is null)
            return CertificateProblem.Missing;
        // First, because a stranger's dates do not matter.
        if (!TryReadKey(certificate, out var key) || key != pin)
            return CertificateProblem.WrongKey;
        if (now < certificate.NotBefore)
            return CertificateProblem.NotYetValid;
        return now > certificate.NotAfter ? CertificateProblem.Expired : CertificateProblem.None;
    }

    /// <summary>Describes a problem in a sentence for the operator, and says what to do.</summary>
    /// <param name="problem">The problem.</param>
    /// <param name="certificate">The certificate; null if there is none.</param>
    /// <param name="holder">Who has it, for example <c>replica 2</c>.</param>
    /// <param name="pin">The key in the cluster file.</param>
    public static string Describe(
        CertificateProblem problem,
        X509Certificate2? certificate,
        string holder,
        in PublicKey pin
    ) =>
        problem switch
        {
            CertificateProblem.Missing => $"{holder} showed no certificate.",
            CertificateProblem.WrongKey =>
                $"The certificate of {holder} has the key {(TryReadKey(certificate!, out var key) ? key.Fingerprint : "of another kind")}, "
                    + $"but the cluster file has {pin.Fingerprint}. Another machine answers, or one side has an old cluster file.",
            CertificateProblem.NotYetValid =>
                $"The certificate of {holder} is valid from {Utc(certificate!.NotBefore)}, which is later than now. Is this machine's clock right?",
            CertificateProblem.Expired =>
                $"The certificate of {holder} expired at {Utc(certificate!.NotAfter)}. Renew it there with 'keys renew', then restart that silo. Is this machine's clock right?",
            _ => $"The certificate of {holder} is good.",
        };

    private static string Utc(DateTime time) =>
        time.ToUniversalTime().ToString("yyyy-MM-dd HH:mm:ss'Z'", CultureInfo.InvariantCulture);
}
