using System.Buffers.Binary;

namespace OrleansPbft.Core;

/// <summary>Identifies a client by the first 16 bytes of SHA-256 of its public key, read big-endian.</summary>
/// <param name="Value">The 16 bytes as a number.</param>
public readonly record struct ClientId(UInt128 Value) : IComparable<ClientId>
{
    /// <summary>Length in bytes.</summary>
    internal const int Bytes = 16;

    /// <summary>
    /// Computes the id from <paramref name="publicKey"/>, the raw P-256 coordinates X ‖ Y (64 bytes).
    /// </summary>
    internal static ClientId Of(ReadOnlySpan<byte> publicKey)
    {
        Span<byte> hash = stackalloc byte[Digest.Bytes];
        System.Security.Cryptography.SHA256.HashData(publicKey, hash);
        return new(BinaryPrimitives.ReadUInt128BigEndian(hash));
    }

    /// <inheritdoc/>
    public int CompareTo(ClientId other) => Value.CompareTo(other.Value);

    /// <inheritdoc/>
    public override string ToString() => Value.ToString("x32", null);
}
