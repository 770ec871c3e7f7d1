using System.Buffers.Binary;

namespace OrleansPbft.Core;

/// <summary>An entry as a page has it. Key and value may be parts of that page, and never change.</summary>
/// <remarks>Encoded: key's length (u16) ‖ value's length (u32) ‖ version (i64) ‖ key ‖ value.</remarks>
internal readonly record struct PageEntry(ReadOnlyMemory<byte> Key, long Version, ReadOnlyMemory<byte> Value)
{
    public const int HeadBytes = sizeof(ushort) + sizeof(uint) + sizeof(long);

    public int EncodedBytes => HeadBytes + Key.Length + Value.Length;

    /// <summary>Reads the lengths in the head of an encoded entry.</summary>
    public static (int Key, uint Value) LengthsOf(ReadOnlySpan<byte> head) =>
        (BinaryPrimitives.ReadUInt16LittleEndian(head), BinaryPrimitives.ReadUInt32LittleEndian(head[2..]));

    public static PageEntry Read(ReadOnlyMemory<byte> bytes)
    {
        var (key, value) = LengthsOf(bytes.Span);
        var version = BinaryPrimitives.ReadInt64LittleEndian(bytes.Span[6..]);
        return new(bytes.Slice(HeadBytes, key), version, bytes.Slice(HeadBytes + key, (int)value));
    }

    public void CopyTo(Span<byte> destination)
    {
        var writer = new WireWriter(destination);
        writer.WriteUInt16((ushort)Key.Length);
        writer.WriteLength(Value.Length);
        writer.WriteInt64(Version);
        writer.WriteBytes(Key.Span);
        writer.WriteBytes(Value.Span);
    }

    /// <summary>True if the other entry of the same key has the same version and value.</summary>
    public bool IsSameAs(PageEntry? other) =>
        other is { } one && Version == one.Version && Value.Span.SequenceEqual(one.Value.Span);
}

/// <summary>Sets an entry, or removes the one at its key.</summary>
internal readonly record struct Change(PageEntry Entry, bool IsRemoval = false)
{
    public static IComparer<Change> ByKey { get; } =
        Comparer<Change>.Create(static (left, right) => left.Key.SequenceCompareTo(right.Key));

    public ReadOnlySpan<byte> Key => Entry.Key.Span;

    /// <summary>What is at the key afterwards.</summary>
    public PageEntry? Result => IsRemoval ? null : Entry;

    public static Change Removal(ReadOnlyMemory<byte> key) => new(new(key, 0, default), IsRemoval: true);
}
