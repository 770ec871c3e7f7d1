using System.Runtime.CompilerServices;

namespace OrleansPbft.Security;

/// <summary>
/// The TLS certificates of replicas and clients. Each is self-signed, and only carries a key that the other side
/// compares with the cluster's configuration.
/// </summary>
/// <remarks>
/// The key's holder can issue a new certificate, so validity dates would protect nothing. They are not checked, and a
/// process creates its certificate when it needs one.
/// </remarks>
internal static class TlsCertificate
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";

    // RFC 5280, section 4.1.2.5: no well-defined expiration date.
    private static readonly DateTimeOffset Never = new(9999, 12, 31, 23, 59, 59, TimeSpan.Zero);

    private static readonly ConditionalWeakTable<X509Certificate2, object?> DisposedAtExit = CreateExitList();

    /// <summary>
    /// Creates a certificate, with its private key. On Windows and macOS that writes a file, so prefer
    /// <see cref="KeyPair.Certificate"/>.
    /// </summary>
    public static X509Certificate2 Create(KeyPair keys) => Create(keys, DateTimeOffset.UnixEpoch, Never);

    /// <inheritdoc cref="Create(KeyPair)"/>
    public static X509Certificate2 Create(KeyPair keys, DateTimeOffset notBefore, DateTimeOffset notAfter)
    {
        using var key = keys.ToECDsa();
        var request = new CertificateRequest(
            $"CN={keys.PublicKey.Fingerprint}, O=OrleansPbft",
            key,
            HashAlgorithmName.SHA256
        );
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true)
        );
        request.CertificateExtensions.Add(
            new X509EnhancedKeyUsageExtension([new(ServerAuthentication), new(ClientAuthentication)], critical: false)
        );
        var certificate = request.CreateSelfSigned(notBefore, notAfter);
        if (OperatingSystem.IsWindows() || PortableNetwork.IsForced)
        {
            using var ephemeral = certificate;
            certificate = CopyToKeyStore(ephemeral);
        }

        if (!OperatingSystem.IsLinux() || PortableNetwork.IsForced)
            DisposedAtExit.Add(certificate, null);
        return certificate;
    }

    /// <summary>Reads the P-256 public key of a certificate. False if it has none.</summary>
    public static bool TryReadKey(X509Certificate2? certificate, out PublicKey key)
    {
        key = default;
        try
        {
            var keyInfo = certificate?.PublicKey.ExportSubjectPublicKeyInfo(); // only encodes, and imports nothing
            if (!NistCurve.P256.ContainsKey(keyInfo))
                return false;
            key = new(keyInfo.AsSpan(^PublicKey.Bytes));
            return true;
        }
        catch (CryptographicException)
        {
            return false; // the key cannot be read: .NET has no other way to say so
        }
    }

    /// <summary>Explains why a certificate does not prove the key <paramref name="pin"/>; null if it does.</summary>
    /// <param name="certificate">
    /// The certificate that the other side presented, or null. The TLS handshake has proved that the other side holds
    /// its private key.
    /// </param>
    /// <param name="holder">The expected owner of the key, for the message. An example is <c>replica 2</c>.</param>
    public static string? FindProblem(X509Certificate2? certificate, in PublicKey pin, string holder)
    {
        if (certificate is null)
            return $"{holder} showed no certificate.";
        var hasKey = TryReadKey(certificate, out var key);
        return hasKey && key == pin
            ? null
            : $"The certificate of {holder} has the key {(hasKey ? key.Fingerprint : "of another kind")}, "
                + $"but the cluster file has {pin.Fingerprint}. Another machine answers, or one side has an old cluster file.";
    }

    /// <summary>
    /// Windows performs handshakes in a system process, which cannot use a key that is only in this process's memory.
    /// Loading PKCS #12 puts the key into Windows' key store, until the result is disposed of.
    /// </summary>
    private static X509Certificate2 CopyToKeyStore(X509Certificate2 certificate)
    {
        var pkcs12 = certificate.Export(X509ContentType.Pkcs12);
        try
        {
            return X509CertificateLoader.LoadPkcs12(pkcs12, password: null, X509KeyStorageFlags.UserKeySet);
        }
        catch (CryptographicException) // an account without a loaded profile, as under IIS, has no key store
        {
            return X509CertificateLoader.LoadPkcs12(pkcs12, password: null, X509KeyStorageFlags.MachineKeySet);
        }
        finally
        {
            CryptographicOperations.ZeroMemory(pkcs12);
        }
    }

    /// <summary>
    /// .NET deletes a certificate's key file (Windows) or temporary keychain (macOS) when the certificate is disposed
    /// of or finalized. No finalizer runs at exit, so every run of a silo would leave files behind.
    /// </summary>
    private static ConditionalWeakTable<X509Certificate2, object?> CreateExitList()
    {
        ConditionalWeakTable<X509Certificate2, object?> certificates = [];
        AppDomain.CurrentDomain.ProcessExit += (_, _) =>
        {
            foreach (var (certificate, _) in certificates)
                certificate.Dispose();
        };
        return certificates;
    }
}
