using System.Security.Cryptography;

namespace OrleansPbft;

/// <summary>A digest: SHA-256, or BLAKE3 for the parts of a state. Its 32 bytes are compared by value, never by reference.</summary>
internal readonly record struct Digest : IComparable<Digest>
{
    internal const int Bytes = 32;

    [ThreadStatic]
    private static IncrementalHash? _hasher; // reused: creating a hasher costs a third of hashing a short input

    private readonly ulong _a;
    private readonly ulong _b;
    private readonly ulong _c;
    private readonly ulong _d;

    /// <summary>Reads the 32 bytes of a digest.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There are not exactly 32 bytes.</exception>
    internal Digest(ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(bytes.Length, Bytes);
        _a = BinaryPrimitives.ReadUInt64BigEndian(bytes);
        _b = BinaryPrimitives.ReadUInt64BigEndian(bytes[8..]);
        _c = BinaryPrimitives.ReadUInt64BigEndian(bytes[16..]);
        _d = BinaryPrimitives.ReadUInt64BigEndian(bytes[24..]);
    }

    /// <summary>All zeroes. It stands for the absence of a digest, such as that of the empty state.</summary>
    internal static Digest Zero => default;

    /// <summary>SHA-256 of <paramref name="data"/>.</summary>
    internal static Digest Of(ReadOnlySpan<byte> data)
    {
        Span<byte> hash = stackalloc byte[Bytes];
        var hasher = _hasher ??= IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hasher.AppendData(data);
        hasher.GetHashAndReset(hash);
        return new(hash);
    }

    /// <summary>Writes the 32 bytes.</summary>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="destination"/> is shorter than 32 bytes.</exception>
    internal void CopyTo(Span<byte> destination)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(destination.Length, Bytes);
        BinaryPrimitives.WriteUInt64BigEndian(destination, _a);
        BinaryPrimitives.WriteUInt64BigEndian(destination[8..], _b);
        BinaryPrimitives.WriteUInt64BigEndian(destination[16..], _c);
        BinaryPrimitives.WriteUInt64BigEndian(destination[24..], _d);
    }

    public bool Equals(Digest other) => _a == other._a && _b == other._b && _c == other._c && _d == other._d;

    public override int GetHashCode() => _a.GetHashCode();

    /// <summary>Compares two digests byte by byte.</summary>
    /// <returns>A negative number if this digest sorts first, zero if both are equal, and otherwise a positive number.</returns>
    public int CompareTo(Digest other) => (_a, _b, _c, _d).CompareTo((other._a, other._b, other._c, other._d));

    /// <summary>Formats the whole digest.</summary>
    /// <returns>64 lowercase hexadecimal digits.</returns>
    public string ToHex() => $"{_a:x16}{_b:x16}{_c:x16}{_d:x16}";

    /// <summary>Reads what <see cref="ToHex"/> writes.</summary>
    internal static bool TryParse(string hex, out Digest digest)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        var isDigest =
            hex.Length == 2 * Bytes && Convert.FromHexString(hex, bytes, out _, out _) == OperationStatus.Done;
        digest = isDigest ? new(bytes) : default;
        return isDigest;
    }

    /// <summary>Abbreviates the digest for display. Use <see cref="ToHex"/> to store or compare it.</summary>
    /// <returns>The first eight hexadecimal digits.</returns>
    public override string ToString() => $"{_a >> 32:x8}";
}
