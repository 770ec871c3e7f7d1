using System.Runtime.Intrinsics;

namespace OrleansPbft.Security;

/// <summary>Remembers valid signatures, so that a process verifies each only once, whichever
/// of its replicas asks. Thread-safe, and bounded.</summary>
/// <remarks>
/// Caching is safe because verification depends only on the hash, the key and the signature, and all three are compared
/// in full. Invalid signatures are not cached, so forged messages cannot evict valid entries.
/// </remarks>
internal sealed class SignatureCache
{
    /// <summary>How many signatures are remembered by default: about 6 MB.</summary>
    public const int DefaultCapacity = 32_768;

    private const int StripesLog2 = 4;

    private readonly GenerationalMap<Digest, Entry>[] _stripes = new GenerationalMap<Digest, Entry>[1 << StripesLog2];

    /// <summary>Creates a cache for <paramref name="capacity"/> signatures.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The capacity is below 32.</exception>
    public SignatureCache(int capacity = DefaultCapacity)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 2 << StripesLog2);
        for (var i = 0; i < _stripes.Length; i++)
            _stripes[i] = new(capacity >> StripesLog2);
    }

    /// <summary>How many signatures are remembered now.</summary>
    public int Count => _stripes.Sum(static stripe => stripe.Count);

    /// <summary>True if this signature of this hash by this key is known to be valid.</summary>
    /// <exception cref="ArgumentException">The signature is shorter than 64 bytes.</exception>
    public bool Contains(in Digest hash, in PublicKey key, ReadOnlySpan<byte> signature) =>
        Stripe(hash).TryGet(hash, out var entry) && entry == new Entry(key, Vector512.Create(signature));

    /// <summary>Remembers a signature that was made or verified in this process.</summary>
    /// <exception cref="ArgumentException">The signature is shorter than 64 bytes.</exception>
    public void Add(in Digest hash, in PublicKey key, ReadOnlySpan<byte> signature) =>
        Stripe(hash).Set(hash, new(key, Vector512.Create(signature)));

    private GenerationalMap<Digest, Entry> Stripe(in Digest hash) =>
        _stripes[hash.GetHashCode() & ((1 << StripesLog2) - 1)];

    private readonly record struct Entry(PublicKey Key, Vector512<byte> Signature);
}
