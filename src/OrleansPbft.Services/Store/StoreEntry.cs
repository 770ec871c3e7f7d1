using System.Runtime.InteropServices;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>
/// One entry of an <see cref="OrderedStore"/> in its current state. The next write at its key changes it.
/// </summary>
internal sealed class StoreEntry
{
    private byte[] _value = [];

    internal StoreEntry(byte[] key) => KeyArray = key;

    /// <summary>
    /// Makes an entry from its <paramref name="state"/>. They share arrays, which neither of them ever changes.
    /// </summary>
    internal StoreEntry(StateEntry state)
        : this(ImmutableCollectionsMarshal.AsArray(state.Key)!)
    {
        Become(ImmutableCollectionsMarshal.AsArray(state.Value)!, state.Version);
        KeyDigest = state.KeyDigest;
    }

    /// <summary>Its key.</summary>
    public ReadOnlyMemory<byte> Key => KeyArray;

    /// <summary>Its value.</summary>
    public ReadOnlyMemory<byte> Value => _value;

    /// <summary>The store's revision when the entry was last written, 1 or more. 0 if it is deleted.</summary>
    public long Version { get; private set; }

    internal byte[] KeyArray { get; }

    internal byte[] ValueArray => _value;

    /// <summary>
    /// True if the entry is in the store. A deleted one is kept until the next root, which has to leave it out.
    /// </summary>
    internal bool IsPresent => Version > 0;

    /// <summary>True if the entry changed since the last root.</summary>
    internal bool IsDirty { get; set; }

    /// <summary>
    /// The digest of the key. It never changes, so it is kept. Null until the first root that covers the entry.
    /// </summary>
    internal Digest? KeyDigest { get; set; }

    internal void Become(byte[] value, long version)
    {
        _value = value;
        Version = version;
    }

    /// <summary>The entry with its digests, as the Merkle tree needs it.</summary>
    internal StateEntry ToState()
    {
        var key = KeyDigest ??= Digest.Of(KeyArray);
        return new(
            ImmutableCollectionsMarshal.AsImmutableArray(KeyArray),
            Version,
            ImmutableCollectionsMarshal.AsImmutableArray(_value),
            key
        );
    }
}
