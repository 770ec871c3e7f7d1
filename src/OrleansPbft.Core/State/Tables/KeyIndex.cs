namespace OrleansPbft.Core;

/// <summary>A row's key with its hash code, which is thus computed once for all layers of a <see cref="StateTable"/>.</summary>
internal readonly ref struct HashedKey(ReadOnlySpan<byte> bytes, int hash)
{
    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    public int Hash { get; } = hash;

    public static implicit operator HashedKey(ReadOnlySpan<byte> bytes) => new(bytes, Row.ByKey.GetHashCode(bytes));

    public static implicit operator HashedKey(byte[] bytes) => (ReadOnlySpan<byte>)bytes;
}

/// <summary>A hash table with linear probing, from the hash codes of keys to the places of their rows. Not thread-safe.</summary>
/// <remarks>
/// The tables of a replica are larger than the processor's caches. Looking for an absent key touches one cache line here,
/// and several in a <see cref="Dictionary{TKey, TValue}"/>. The garbage collector need not scan the slots either.
/// </remarks>
internal sealed class KeyIndex
{
    private Slot[] _slots = new Slot[16];

    public int Count { get; private set; }

    private int Mask => _slots.Length - 1;

    /// <summary>The place in a slot. Its meaning is up to the owner.</summary>
    public ref long this[int slot] => ref _slots[slot].Place;

    /// <summary>Finds the first slot with a hash code, or the next one; -1 if there is none. The owner compares the keys.</summary>
    public int Find(int hash, int after = -1)
    {
        for (var slot = (after < 0 ? hash : after + 1) & Mask; _slots[slot].Tag != 0; slot = (slot + 1) & Mask)
        {
            if (_slots[slot].Tag == TagOf(hash))
                return slot;
        }

        return -1;
    }

    public void Add(int hash, long place)
    {
        if (++Count > _slots.Length / 4 * 3)
        {
            (var old, _slots) = (_slots, new Slot[2 * _slots.Length]);
            foreach (var kept in old)
            {
                if (kept.Tag != 0)
                    Insert(kept);
            }
        }

        Insert(new() { Tag = TagOf(hash), Place = place });
    }

    /// <summary>Frees a slot, and moves later slots back that could otherwise no longer be found.</summary>
    public void RemoveAt(int slot)
    {
        for (var next = (slot + 1) & Mask; _slots[next].Tag != 0; next = (next + 1) & Mask)
        {
            if (((next - _slots[next].Tag) & Mask) >= ((next - slot) & Mask))
                (_slots[slot], slot) = (_slots[next], next);
        }

        _slots[slot] = default;
        Count--;
    }

    public void Clear()
    {
        if (Count > 0)
            Array.Clear(_slots);
        Count = 0;
    }

    private static int TagOf(int hash) => hash | int.MinValue; // 0 marks a free slot

    private void Insert(Slot added)
    {
        var slot = added.Tag & Mask;
        while (_slots[slot].Tag != 0)
            slot = (slot + 1) & Mask;
        _slots[slot] = added;
    }

    [StructLayout(LayoutKind.Sequential, Pack = sizeof(int))]
    private struct Slot
    {
        public long Place;
        public int Tag;
    }
}
