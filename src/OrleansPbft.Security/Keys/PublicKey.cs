using System.Buffers;
using System.Runtime.Intrinsics;

namespace OrleansPbft;

/// <summary>
/// A P-256 public key: its coordinates X ‖ Y, big-endian, 64 bytes. Compared by value. It need not be a point of the
/// curve.
/// </summary>
internal readonly record struct PublicKey
{
    internal const int Bytes = EnvelopeEncoding.KeyBytes;

    private const int CoordinateBytes = Bytes / 2;

    private readonly Vector512<byte> _coordinates;

    /// <summary>Reads the 64 bytes of a key.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There are not exactly 64 bytes.</exception>
    internal PublicKey(ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(bytes.Length, Bytes);
        _coordinates = Vector512.Create(bytes);
    }

    public ClientId ClientId
    {
        get
        {
            Span<byte> bytes = stackalloc byte[Bytes];
            CopyTo(bytes);
            return ClientId.Of(bytes);
        }
    }

    /// <summary>A short form for people to compare: the first 16 bytes of the key's SHA-256, in
    /// hexadecimal. For a client's key it is the client's id.</summary>
    public string Fingerprint => ClientId.ToString();

    /// <summary>
    /// Reads the hexadecimal digits that <see cref="ToString"/> writes. It does not check that the key is a point of
    /// the curve.
    /// </summary>
    /// <param name="text">The digits, in upper or lower case.</param>
    /// <param name="key">The key, or the default value if the method returns false.</param>
    /// <returns>True if the text is exactly 128 hexadecimal digits.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, out PublicKey key)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        var ok = text?.Length == 2 * Bytes && Convert.FromHexString(text, bytes, out _, out _) == OperationStatus.Done;
        key = ok ? new(bytes) : default;
        return ok;
    }

    internal static PublicKey Of(ECPoint point) => new([.. point.X!, .. point.Y!]);

    /// <summary>Reads a SubjectPublicKeyInfo in PEM; null unless the text has exactly one key, which is on P-256.</summary>
    internal static PublicKey? TryFromPem(string pem)
    {
        using var imported = ECDsa.Create();
        try
        {
            imported.ImportFromPem(pem);
            var key = Of(imported.ExportParameters(includePrivateParameters: false).Q);
            return key.IsValid() ? key : null;
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or PlatformNotSupportedException)
        {
            return null; // .NET reports other text only by throwing
        }
    }

    /// <summary>Writes the 64 bytes.</summary>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="destination"/> is shorter than 64 bytes.</exception>
    internal void CopyTo(Span<byte> destination) => _coordinates.CopyTo(destination);

    internal byte[] ToArray()
    {
        var bytes = new byte[Bytes];
        CopyTo(bytes);
        return bytes;
    }

    /// <summary>Returns true if the key is a canonically encoded point of the curve. Only such a key can verify signatures.</summary>
    internal bool IsValid()
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        CopyTo(bytes);
        return NistCurve.P256.Contains(bytes);
    }

    public bool Equals(PublicKey other) => _coordinates == other._coordinates;

    public override int GetHashCode() => _coordinates.GetHashCode();

    /// <summary>Formats the key so that <see cref="TryParse"/> can read it.</summary>
    /// <returns>128 lowercase hexadecimal digits.</returns>
    public override string ToString()
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        CopyTo(bytes);
        return Convert.ToHexStringLower(bytes);
    }

    internal ECDsa? TryImport() => TryImport(ECDsa.Create);

    internal ECDiffieHellman? TryImportForAgreement() => TryImport(ECDiffieHellman.Create);

    private T? TryImport<T>(Func<ECParameters, T> create)
        where T : class
    {
        if (!IsValid())
            return null;
        var bytes = ToArray();
        return create(
            new ECParameters
            {
                Curve = ECCurve.NamedCurves.nistP256,
                Q = new() { X = bytes[..CoordinateBytes], Y = bytes[CoordinateBytes..] },
            }
        );
    }
}
