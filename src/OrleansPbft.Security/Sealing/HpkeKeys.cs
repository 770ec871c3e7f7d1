#pragma warning disable SYSLIB5009 // Hpke is experimental, so no other file uses it

namespace OrleansPbft.Security;

/// <summary>Encrypts for one reader with HPKE (RFC 9180) in base mode, which authenticates no sender. Thread-safe.</summary>
/// <remarks>Keep the object, because importing a key is slow.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "Any thread may still use a cached key, and it has no secret.")]
internal sealed class HpkePublicKey(PublicKey key)
{
    /// <summary>A message is this much longer than its plaintext: the encapsulated key, and the tag.</summary>
    public const int Overhead = EncapsulatedBytes + 16;

    public const int EncapsulatedBytes = 1 + PublicKey.Bytes;

    private const byte Uncompressed = 4;

    private readonly KeyPool<Hpke> _keys = new(
        () => Hpke.ImportEncapsulationKey(Suite, (byte[])[Uncompressed, .. key.ToArray()]),
        Environment.ProcessorCount
    );

    public static HpkeSuite Suite { get; } =
        new(HpkeKem.DHKEM_P256_HKDF_SHA256, HpkeKdf.HKDF_SHA256, HpkeAead.AES_256_GCM);

    public PublicKey Key => key;

    /// <summary>Returns the encapsulated key, followed by the ciphertext.</summary>
    /// <param name="exported">Receives a secret that the reader gets too.</param>
    /// <exception cref="CryptographicException">The key is not a point of the curve.</exception>
    public byte[] Seal(
        ReadOnlySpan<byte> plaintext,
        ReadOnlySpan<byte> info,
        ReadOnlySpan<byte> aad = default,
        ReadOnlySpan<byte> exporterContext = default,
        Span<byte> exported = default
    )
    {
        var message = new byte[Overhead + plaintext.Length];
        var hpke = _keys.Take();
        using var sender = hpke.CreateSender(message.AsSpan(..EncapsulatedBytes), info);
        _keys.Return(hpke);
        sender.Seal(plaintext, message.AsSpan(EncapsulatedBytes..), aad);
        if (!exported.IsEmpty)
            sender.Export(exporterContext, exported);
        return message;
    }
}

/// <summary>Decrypts the messages of a <see cref="HpkePublicKey"/>. Thread-safe.</summary>
internal sealed class HpkePrivateKey : IDisposable
{
    private readonly byte[] _secret;
    private readonly KeyPool<Hpke> _keys;

    private HpkePrivateKey(Hpke key)
    {
        _secret = key.ExportDecapsulationKey();
        PublicKey = new(key.ExportEncapsulationKey().AsSpan(1));
        _keys = new(() => Hpke.ImportDecapsulationKey(HpkePublicKey.Suite, _secret), Environment.ProcessorCount);
        _keys.Return(key);
    }

    public PublicKey PublicKey { get; }

    /// <summary>The standard's <c>DeriveKeyPair</c>, from at least 32 secret bytes.</summary>
    public static HpkePrivateKey Derive(ReadOnlySpan<byte> ikm) => new(Hpke.DeriveKey(HpkePublicKey.Suite, ikm));

    public static HpkePrivateKey Of(KeyPair key) => new(Hpke.ImportDecapsulationKey(HpkePublicKey.Suite, key.Secret));

    /// <returns>Null if the message is damaged, or is for another key.</returns>
    public byte[]? TryOpen(
        ReadOnlySpan<byte> message,
        ReadOnlySpan<byte> info,
        ReadOnlySpan<byte> aad = default,
        ReadOnlySpan<byte> exporterContext = default,
        Span<byte> exported = default
    )
    {
        // The systems' libraries report an invalid point with different exceptions.
        if (
            message is not { Length: >= HpkePublicKey.Overhead }
            || !new PublicKey(message[1..HpkePublicKey.EncapsulatedBytes]).IsValid()
        )
            return null;
        var hpke = _keys.Take();
        try
        {
            using var recipient = hpke.CreateRecipient(message[..HpkePublicKey.EncapsulatedBytes], info);
            var plaintext = recipient.Open(message[HpkePublicKey.EncapsulatedBytes..], aad);
            if (!exported.IsEmpty)
                recipient.Export(exporterContext, exported);
            return plaintext;
        }
        catch (CryptographicException)
        {
            return null; // .NET reports a wrong tag only by throwing
        }
        finally
        {
            _keys.Return(hpke);
        }
    }

    public void Dispose()
    {
        _keys.Dispose();
        CryptographicOperations.ZeroMemory(_secret);
    }
}
