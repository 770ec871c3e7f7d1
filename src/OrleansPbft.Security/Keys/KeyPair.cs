namespace OrleansPbft;

/// <summary>A P-256 key pair, the identity of a replica or a client. Thread-safe.
/// The secret is never logged or shown.</summary>
/// <remarks>To keep the same identity across restarts, use a <see cref="KeyFile"/>.</remarks>
/// <example>
/// <code>
/// using var key = KeyPair.Create();
/// Console.WriteLine(key.ClientId);
/// </code>
/// </example>
public sealed class KeyPair : IDisposable, ISigner
{
    internal const int SecretBytes = 32;

    private readonly ECParameters _parameters;
    private readonly KeyPool<ECDsa> _keys;
    private X509Certificate2? _certificate;
    private object? _certificateGate;

    private KeyPair(ECDsa key)
    {
        _parameters = key.ExportParameters(includePrivateParameters: true);
        PublicKey = PublicKey.Of(_parameters.Q);
        _keys = new(() => ECDsa.Create(_parameters), Environment.ProcessorCount);
        _keys.Return(key);
    }

    internal PublicKey PublicKey { get; }

    PublicKey ISigner.PublicKey => PublicKey;

    /// <summary>The private scalar.</summary>
    internal ReadOnlySpan<byte> Secret => _parameters.D;

    /// <summary>The id of the client that uses this key.</summary>
    public ClientId ClientId => PublicKey.ClientId;

    /// <summary>The key's TLS certificate. It is made on first use, and is disposed of with the key pair.</summary>
    internal X509Certificate2 Certificate =>
        LazyInitializer.EnsureInitialized(ref _certificate, ref _certificateGate, () => TlsCertificate.Create(this));

    /// <summary>Generates a random key pair.</summary>
    /// <returns>The new key pair. The caller must dispose it.</returns>
    public static KeyPair Create() => new(ECDsa.Create(ECCurve.NamedCurves.nistP256));

    /// <summary>
    /// Creates the key pair with a given secret. For simulations and test vectors only: whoever can guess the secret
    /// has the key.
    /// </summary>
    /// <exception cref="CryptographicException">The secret is 0, or not below the order of the curve.</exception>
    internal static KeyPair FromSecret(ReadOnlySpan<byte> secret)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(secret.Length, SecretBytes);
        return new(ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = secret.ToArray() }));
    }

    /// <summary>Reads a P-256 key pair from unencrypted PEM, in the format PKCS #8 or SEC 1.</summary>
    /// <returns>The key pair. The caller must dispose it.</returns>
    /// <exception cref="CryptographicException">The text does not contain exactly one unencrypted P-256 private key.</exception>
    public static KeyPair FromPem(ReadOnlySpan<char> pem) => FromPem(pem, passphrase: null);

    /// <summary>Reads a P-256 key pair from PEM, which must be encrypted PKCS #8 if there is a passphrase.</summary>
    internal static KeyPair FromPem(ReadOnlySpan<char> pem, string? passphrase)
    {
        var key = ECDsa.Create();
        try
        {
            if (passphrase is null)
                key.ImportFromPem(pem);
            else
                key.ImportFromEncryptedPem(pem, passphrase);
            var curve = key.ExportParameters(includePrivateParameters: true).Curve; // throws for a public key
            if (!curve.IsNamed || curve.Oid.Value != ECCurve.NamedCurves.nistP256.Oid.Value)
                throw new CryptographicException("The key is not on the curve P-256.");
            return new(key);
        }
        // Windows and macOS report an invalid key or an unknown curve as not supported.
        catch (Exception e) when (e is ArgumentException or PlatformNotSupportedException)
        {
            key.Dispose();
            throw new CryptographicException("The text contains no P-256 private key in PEM.", e);
        }
        catch (CryptographicException)
        {
            key.Dispose();
            throw;
        }
    }

    /// <summary>Exports the key pair, including the private key.</summary>
    /// <returns>Unencrypted PKCS #8 PEM, ending with a line feed. Keep the text secret.</returns>
    public string ToPem()
    {
        var key = _keys.Take();
        try
        {
            return key.ExportPkcs8PrivateKeyPem() + "\n";
        }
        finally
        {
            _keys.Return(key);
        }
    }

    /// <summary>Signs a hash. The signature has 64 bytes, r ‖ s.</summary>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="signature"/> is shorter than 64 bytes.</exception>
    internal void Sign(in Digest hash, Span<byte> signature)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(signature.Length, EnvelopeEncoding.SignatureBytes);
        Span<byte> hashBytes = stackalloc byte[Digest.Bytes];
        hash.CopyTo(hashBytes);
        var key = _keys.Take();
        try
        {
            var began = CryptographyMetrics.Begin();
            key.SignHash(hashBytes, signature, DSASignatureFormat.IeeeP1363FixedFieldConcatenation);
            CryptographyMetrics.OnSigned(began);
        }
        finally
        {
            _keys.Return(key);
        }
    }

    void ISigner.Sign(in Digest hash, Span<byte> signature) => Sign(hash, signature);

    /// <summary>The key in the form that .NET needs for TLS and certificates.</summary>
    internal ECDsa ToECDsa() => ECDsa.Create(_parameters);

    /// <summary>Overwrites the private key in memory. Do not use the key pair afterwards.</summary>
    public void Dispose()
    {
        _keys.Dispose();
        _certificate?.Dispose();
        CryptographicOperations.ZeroMemory(_parameters.D);
    }

    /// <summary>Formats the public key. The private key is never included.</summary>
    /// <returns>128 lowercase hexadecimal digits.</returns>
    public override string ToString() => PublicKey.ToString();
}
