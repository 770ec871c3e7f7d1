using Blake3;

namespace OrleansPbft.Core;

/// <summary>
/// The lattice hash of a set. Adding or removing an element updates the hash without reading the other elements. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// LtHash16 (Lewi and others, "Securing Update Propagation with Homomorphic Hashing", 2019) with the parameters of
/// Solana's SIMD-0215. An element's hash is the first 2,048 bytes of its BLAKE3 output, as 1,024 little-endian numbers
/// of 16 bits. The hash of a set is their sum. It is secure only for sets: 65,536 copies of an element add up to zero.
/// </remarks>
internal sealed class LtHash
{
    public const int Bytes = 2048;

    [ThreadStatic]
    private static Hasher? _hasher;

    private readonly byte[] _lanes;

    // The sum of the short elements that are not in _lanes yet, in the order of Blake3Xof.HashInterleaved. Reordering
    // the sum once is cheaper than reordering each element.
    private byte[]? _interleaved;

    public LtHash() => _lanes = new byte[Bytes];

    public LtHash(ReadOnlySpan<byte> encoded) => _lanes = encoded[..Bytes].ToArray();

    /// <summary>How many elements this thread has hashed, and how many bytes they had.</summary>
    [field: ThreadStatic]
    public static (long Elements, long Bytes) HashedByThisThread { get; private set; }

    /// <summary>The 2,048 bytes. Once they have been read, several threads may read them again.</summary>
    public ReadOnlySpan<byte> Encoded
    {
        get
        {
            if (_interleaved is null)
                return _lanes;
            Span<byte> lanes = stackalloc byte[Bytes];
            Blake3Xof.Deinterleave(_interleaved, lanes);
            Combine(_lanes, lanes, isRemoval: false);
            _interleaved = null;
            return _lanes;
        }
    }

    /// <summary>The BLAKE3 digest of <see cref="Encoded"/>, as a short stand-in for the 2,048 bytes.</summary>
    public Digest Checksum => ContentDescriptor.Of(Encoded).Digest;

    /// <summary>Adds one element: the number of a state's table, followed by the bytes of a row of that table.</summary>
    public void Add(byte table, ReadOnlySpan<byte> bytes) => Change(table, bytes, isRemoval: false);

    public void Remove(byte table, ReadOnlySpan<byte> bytes) => Change(table, bytes, isRemoval: true);

    /// <summary>Adds the elements of another set. The two sets must be disjoint.</summary>
    public void Add(LtHash other) => Combine(_lanes, other.Encoded, isRemoval: false);

    /// <summary>Removes the elements of a subset.</summary>
    public void Remove(LtHash other) => Combine(_lanes, other.Encoded, isRemoval: true);

    /// <summary>Writes an element's hash, and returns the sum that has the same order of lanes.</summary>
    private byte[] Expand(ReadOnlySpan<byte> element, Span<byte> lanes)
    {
        if (element.Length <= Blake3Xof.MaxInputBytes)
        {
            Blake3Xof.HashInterleaved(element, lanes);
            return _interleaved ??= new byte[Bytes];
        }

        var hasher = _hasher ??= Hasher.New();
        hasher.Reset();
        hasher.Update(element);
        hasher.Finalize(lanes);
        return _lanes;
    }

    private void Change(byte table, ReadOnlySpan<byte> bytes, bool isRemoval)
    {
        Span<byte> lanes = stackalloc byte[Bytes];
        var element = ArrayPool<byte>.Shared.Rent(1 + bytes.Length); // one Update hashes a long element twice as fast
        element[0] = table;
        bytes.CopyTo(element.AsSpan(1));
        var sum = Expand(element.AsSpan(0, 1 + bytes.Length), lanes);
        ArrayPool<byte>.Shared.Return(element);
        Combine(sum, lanes, isRemoval);
        HashedByThisThread = (HashedByThisThread.Elements + 1, HashedByThisThread.Bytes + 1 + bytes.Length);
    }

    private static void Combine(Span<byte> target, ReadOnlySpan<byte> lanes, bool isRemoval)
    {
        Invariant.Require(BitConverter.IsLittleEndian, "the lanes are in this machine's byte order");
        var sum = MemoryMarshal.Cast<byte, Vector<ushort>>(target);
        var other = MemoryMarshal.Cast<byte, Vector<ushort>>(lanes);
        for (var i = 0; i < sum.Length; i++)
            sum[i] = isRemoval ? sum[i] - other[i] : sum[i] + other[i];
    }
}

/// <summary>Identifies a byte string by its length and its BLAKE3 digest.</summary>
internal readonly record struct ContentDescriptor(int Bytes, Digest Digest)
{
    public const int EncodedBytes = sizeof(uint) + Digest.Bytes;

    private const int MaxBytes = 1 << 30;

    public static ContentDescriptor Of(ReadOnlySpan<byte> content) =>
        new(content.Length, new(Hasher.Hash(content).AsSpan()));

    public static bool TryRead(ref WireReader reader, out ContentDescriptor descriptor)
    {
        descriptor = default;
        if (!reader.TryReadLength(out var bytes) || bytes > MaxBytes || !reader.TryReadDigest(out var digest))
            return false;
        descriptor = new((int)bytes, digest);
        return true;
    }

    public void Write(ref WireWriter writer)
    {
        writer.WriteLength(Bytes);
        writer.WriteDigest(Digest);
    }
}
