using System.Security.Cryptography;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft;

/// <summary>A P-256 key pair, the identity of a replica or a client. Thread-safe.
/// The secret is never logged or shown.</summary>
public sealed class KeyPair : IDisposable
{
    /// <summary>The length of a secret in bytes.</summary>
    internal const int SecretBytes = 32;

    private readonly ECParameters _parameters;
    private readonly KeyPool<ECDsa> _keys;

    private KeyPair(ECDsa key)
    {
        _parameters = key.ExportParameters(includePrivateParameters: true);
        PublicKey = new([.. _parameters.Q.X!, .. _parameters.Q.Y!]);
        _keys = new(() => ECDsa.Create(_parameters), Environment.ProcessorCount);
        _keys.Return(key);
    }

    /// <summary>The public key.</summary>
    public PublicKey PublicKey { get; }

    /// <summary>The id of the client that has this key.</summary>
    public ClientId ClientId => PublicKey.ClientId;

    /// <summary>Makes a new key pair.</summary>
    public static KeyPair Create() => new(ECDsa.Create(ECCurve.NamedCurves.nistP256));

    /// <summary>
    /// Makes the key pair with a given secret. For simulations and test vectors only: whoever can guess the secret has
    /// the key.
    /// </summary>
    /// <exception cref="CryptographicException">The secret is 0, or not below the order of the curve.</exception>
    internal static KeyPair FromSecret(ReadOnlySpan<byte> secret)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(secret.Length, SecretBytes);
        return new(ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = secret.ToArray() }));
    }

    /// <summary>Reads a P-256 key pair from unencrypted PEM, in the format PKCS #8 or SEC 1.</summary>
    /// <exception cref="CryptographicException">The text is not such a key.</exception>
    public static KeyPair FromPem(ReadOnlySpan<char> pem)
    {
        var key = ECDsa.Create();
        try
        {
            key.ImportFromPem(pem);
            var curve = key.ExportParameters(includePrivateParameters: true).Curve; // throws for a public key
            if (curve.Oid.Value != ECCurve.NamedCurves.nistP256.Oid.Value)
                throw new CryptographicException("The key is not on the curve P-256.");
            return new(key);
        }
        catch (ArgumentException e)
        {
            key.Dispose();
            throw new CryptographicException("The text has no private key in PEM.", e);
        }
        catch (CryptographicException)
        {
            key.Dispose();
            throw;
        }
    }

    /// <summary>Writes the key pair, including the secret, as PKCS #8 PEM.</summary>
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

    /// <summary>The key in the form that .NET needs for TLS and certificates.</summary>
    internal ECDsa ToECDsa() => ECDsa.Create(_parameters);

    /// <inheritdoc/>
    public void Dispose()
    {
        _keys.Dispose();
        CryptographicOperations.ZeroMemory(_parameters.D);
    }

    /// <summary>The public key only.</summary>
    public override string ToString() => PublicKey.ToString();
}
