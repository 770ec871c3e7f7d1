using System.Buffers.Binary;

namespace OrleansPbft.Client;

/// <summary>One stream of FLOE (c2sp.org/FLOE): numbered segments with a marked end, under AES-256-GCM. Not thread-safe.</summary>
/// <remarks>
/// A nonce is a keyed hash of its segment, and not random. So a resumed upload repeats the same ciphertext, and changed
/// bytes get another nonce. No file has the 2^20 segments after which FLOE changes its key.
/// </remarks>
internal sealed class Floe : IDisposable
{
    public const int KeyBytes = 32;
    public const int Overhead = BodyStart + TagBytes;

    private const int IvBytes = 32;
    private const int NonceBytes = 12;
    private const int TagBytes = 16;
    private const int BodyStart = sizeof(int) + NonceBytes;
    private const int ParameterBytes = 10;

    private readonly int _segmentBytes;
    private readonly AesGcm _cipher;
    private readonly IncrementalHash _nonces;
    private long _position;

    /// <param name="header">The <see cref="Header"/> of an existing stream; null to begin one.</param>
    /// <exception cref="CryptographicException">The header is damaged, or was made with another key.</exception>
    public Floe(byte[] key, byte[]? header, int segmentBytes, byte[]? associated = null)
    {
        var prefix = new byte[ParameterBytes + IvBytes];
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(2), _segmentBytes = segmentBytes);
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(6), IvBytes);
        var iv = header?.Length > prefix.Length ? header[ParameterBytes..] : RandomNumberGenerator.GetBytes(IvBytes);
        iv.AsSpan(0, IvBytes).CopyTo(prefix.AsSpan(ParameterBytes));
        Header = [.. prefix, .. Derive(key, "HEADER_TAG:"u8, KeyBytes)];
        if (header is not null && !CryptographicOperations.FixedTimeEquals(header, Header))
            throw new CryptographicException("The stream's header does not fit its key.");
        var messageKey = Derive(key, "MESSAGE_KEY:"u8, SHA384.HashSizeInBytes);
        _cipher = new(Derive(messageKey, "DEK:\0\0\0\0\0\0\0\0"u8, KeyBytes), TagBytes);
        _nonces = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, Derive(messageKey, "NONCE:"u8, KeyBytes));

        // This is the first block of HKDF-Expand, whose API refuses a key that is shorter than the hash.
        byte[] Derive(byte[] secret, ReadOnlySpan<byte> purpose, int length) =>
            HMACSHA384.HashData(secret, (byte[])[.. prefix, .. purpose, .. associated ?? [], 1])[..length];
    }

    public byte[] Header { get; }

    /// <summary>Encrypts the next segment. One that is not full is the last.</summary>
    public void Encrypt(ReadOnlySpan<byte> plaintext, Span<byte> segment)
    {
        var associated = Advance(segment.Length, out var mark);
        BinaryPrimitives.WriteInt32BigEndian(segment, mark);
        _nonces.AppendData(associated);
        _nonces.AppendData(plaintext);
        var nonce = segment[sizeof(int)..BodyStart];
        _nonces.GetHashAndReset().AsSpan(0, NonceBytes).CopyTo(nonce);
        _cipher.Encrypt(nonce, plaintext, segment[BodyStart..^TagBytes], segment[^TagBytes..], associated);
    }

    /// <exception cref="CryptographicException">This is not the next segment, or it was changed.</exception>
    public void Decrypt(ReadOnlySpan<byte> segment, Span<byte> plaintext)
    {
        var associated = Advance(segment.Length, out var mark);
        if (segment.Length != plaintext.Length + Overhead || BinaryPrimitives.ReadInt32BigEndian(segment) != mark)
            throw new CryptographicException("A segment has the wrong length.");
        var nonce = segment[sizeof(int)..BodyStart];
        _cipher.Decrypt(nonce, segment[BodyStart..^TagBytes], segment[^TagBytes..], plaintext, associated);
    }

    public void Dispose()
    {
        _cipher.Dispose();
        _nonces.Dispose();
    }

    /// <summary>Returns the associated data of the next segment, and the number with which that segment begins.</summary>
    private byte[] Advance(int length, out int mark)
    {
        var associated = new byte[sizeof(long) + 1];
        BinaryPrimitives.WriteInt64BigEndian(associated, _position++);
        (associated[^1], mark) = length < _segmentBytes ? ((byte)1, length) : ((byte)0, -1);
        return associated;
    }
}
