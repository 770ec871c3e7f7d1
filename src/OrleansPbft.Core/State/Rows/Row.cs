namespace OrleansPbft.Core;

/// <summary>
/// One immutable entry in a table of the replicated state: a key, a value, and a version number whose meaning the
/// table's owner chooses. In a list of changes, a row can also stand for the removal of its key.
/// </summary>
/// <remarks>Encoded: key's length (u16) ‖ value's length (u32, all ones for a removal) ‖ version (i64) ‖ key ‖ value.</remarks>
internal readonly struct Row
{
    public const int HeadBytes = sizeof(ushort) + sizeof(uint) + sizeof(long);

    /// <summary>The most bytes of a service's key and value together.</summary>
    public const int MaxBytes = 256 << 10;

    /// <summary>The most bytes of a key. Replicas keep the first key of each <see cref="StateRange"/> in memory.</summary>
    public const int MaxKeyBytes = 16 << 10;

    private const uint NoValue = uint.MaxValue;

    private readonly byte[] _bytes; // may be a page of a RowArena
    private readonly int _start;
    private readonly int _length;

    public Row(ReadOnlySpan<byte> key, long version, ReadOnlySpan<byte> value)
        : this(key, version, value, (uint)value.Length) { }

    private Row(ReadOnlySpan<byte> key, long version, ReadOnlySpan<byte> value, uint valueLength)
    {
        _length = HeadBytes + key.Length + value.Length;
        _bytes = new byte[_length];
        BinaryPrimitives.WriteUInt16LittleEndian(_bytes, checked((ushort)key.Length));
        BinaryPrimitives.WriteUInt32LittleEndian(_bytes.AsSpan(2), valueLength);
        BinaryPrimitives.WriteInt64LittleEndian(_bytes.AsSpan(6), version);
        key.CopyTo(_bytes.AsSpan(HeadBytes));
        value.CopyTo(_bytes.AsSpan(HeadBytes + key.Length));
    }

    private Row(byte[] encoded)
        : this(encoded, start: 0, encoded.Length) { }

    private Row(byte[] bytes, int start, int length) => (_bytes, _start, _length) = (bytes, start, length);

    public static KeyComparer ByKey { get; } = new();

    public ReadOnlySpan<byte> Encoded => new(_bytes, _start, _length);

    public ReadOnlyMemory<byte> Key => new(_bytes, _start + HeadBytes, KeyLength);

    public ReadOnlySpan<byte> KeySpan => new(_bytes, _start + HeadBytes, KeyLength);

    public long Version => BinaryPrimitives.ReadInt64LittleEndian(_bytes.AsSpan(_start + 6));

    public ReadOnlyMemory<byte> Value => _bytes.AsMemory(_start, _length)[(HeadBytes + KeyLength)..];

    public bool IsRemoval => BinaryPrimitives.ReadUInt32LittleEndian(_bytes.AsSpan(_start + 2)) == NoValue;

    public bool IsConstant => Version == 0 && Value.Length == 1;

    /// <summary>The row that the key has after this change: this row, or null for a removal.</summary>
    public Row? Result => IsRemoval ? null : this;

    /// <summary>This row's contribution to its table's row count: 1, or 0 for a removal.</summary>
    public int Count => IsRemoval ? 0 : 1;

    /// <summary>This row's contribution to its table's size in bytes; 0 for a removal.</summary>
    public int Size => IsRemoval ? 0 : _length;

    private int KeyLength => BinaryPrimitives.ReadUInt16LittleEndian(_bytes.AsSpan(_start));

    public static Row Removal(ReadOnlySpan<byte> key) => new(key, 0, [], NoValue);

    /// <summary>A row without a version, whose value is one byte. Whoever knows that it exists can remove it without a look-up.</summary>
    public static Row Constant(ReadOnlySpan<byte> key, byte value) => new(key, version: 0, [value]);

    /// <exception cref="ArgumentException">The row exceeds <see cref="MaxKeyBytes"/> or <see cref="MaxBytes"/>.</exception>
    public static void RequireFit(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.Length > MaxKeyBytes)
            throw new ArgumentException(
                $"A key of {key.Length} bytes is too large; {MaxKeyBytes} is the most.",
                nameof(key)
            );
        if ((long)key.Length + value.Length is > MaxBytes and var bytes)
            throw new ArgumentException(
                $"An entry of {bytes} bytes is too large; {MaxBytes} is the most.",
                nameof(value)
            );
    }

    /// <summary>Returns the key of the valid encoded row with which the bytes begin.</summary>
    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> bytes) =>
        bytes.Slice(HeadBytes, BinaryPrimitives.ReadUInt16LittleEndian(bytes));

    /// <summary>Returns the length of that row.</summary>
    public static int LengthOf(ReadOnlySpan<byte> bytes) =>
        HeadBytes + KeyOf(bytes).Length + Math.Max(0, BinaryPrimitives.ReadInt32LittleEndian(bytes[2..]));

    /// <summary>Copies that row.</summary>
    public static Row CopyOf(ReadOnlySpan<byte> bytes) => new(bytes[..LengthOf(bytes)].ToArray());

    /// <summary>Reads a copy of the next row. False if the bytes end too early, or are not canonical.</summary>
    public static bool TryRead(ref ReadOnlySpan<byte> bytes, out Row row)
    {
        row = default;
        if (bytes.Length < HeadBytes)
            return false;
        var value = BinaryPrimitives.ReadUInt32LittleEndian(bytes[2..]);
        var length = (long)HeadBytes + BinaryPrimitives.ReadUInt16LittleEndian(bytes) + (value == NoValue ? 0 : value);
        if (length > bytes.Length)
            return false;
        row = new(bytes[..(int)length].ToArray());
        bytes = bytes[(int)length..];
        return !row.IsRemoval || row.Version == 0;
    }

    /// <summary>Decodes the output of <see cref="EncodeAll"/>. Returns null if the bytes are malformed or contain a removal.</summary>
    public static List<Row>? DecodeAll(ReadOnlySpan<byte> bytes)
    {
        List<Row> rows = [];
        while (!bytes.IsEmpty)
        {
            if (!TryRead(ref bytes, out var row) || row.IsRemoval)
                return null;
            rows.Add(row);
        }

        return rows;
    }

    public static byte[] EncodeAll(IReadOnlyList<Row> rows)
    {
        var bytes = new byte[rows.Sum(static row => row.Encoded.Length)];
        var writer = new WireWriter(bytes);
        foreach (var row in rows)
            writer.WriteBytes(row.Encoded);
        return bytes;
    }

    /// <summary>
    /// Merges two sequences that are sorted in the same direction. A change replaces the row with the same key.
    /// Removals are included in the result.
    /// </summary>
    public static IEnumerable<Row> Merge(IEnumerable<Row> changes, IEnumerable<Row> rows, bool isDescending)
    {
        using var change = changes.GetEnumerator();
        using var row = rows.GetEnumerator();
        for (var (hasChange, hasRow) = (change.MoveNext(), row.MoveNext()); hasChange || hasRow; )
        {
            var order =
                !hasRow ? 1
                : !hasChange ? -1
                : isDescending ? ByKey.Compare(change.Current, row.Current)
                : ByKey.Compare(row.Current, change.Current);
            yield return order < 0 ? row.Current : change.Current;
            if (order <= 0)
                hasRow = row.MoveNext();
            if (order >= 0)
                hasChange = change.MoveNext();
        }
    }

    /// <summary>Returns an equal row that lives in a page. Nobody may change that part of the page afterwards.</summary>
    public Row CopyTo(byte[] page, int start)
    {
        Encoded.CopyTo(page.AsSpan(start));
        return new(page, start, _length);
    }

    /// <summary>Returns an equal row that keeps no page of a <see cref="RowArena"/> alive.</summary>
    public Row Detach() => _length == _bytes.Length ? this : new(Encoded.ToArray());

    public bool IsSameAs(Row? other) => other is { } row && Encoded.SequenceEqual(row.Encoded);

    internal sealed class KeyComparer
        : IComparer<Row>,
            IEqualityComparer<Row>,
            IAlternateEqualityComparer<ReadOnlySpan<byte>, Row>
    {
        public int Compare(Row left, Row right) => left.KeySpan.SequenceCompareTo(right.KeySpan);

        public bool Equals(Row left, Row right) => Equals(left.KeySpan, right);

        public bool Equals(ReadOnlySpan<byte> key, Row row) => key.SequenceEqual(row.KeySpan);

        public int GetHashCode(Row row) => GetHashCode(row.KeySpan);

        // Clients choose the keys, and could provoke hash collisions. .NET's string hash is designed to resist that
        // attack, so hash the bytes as characters.
        public int GetHashCode(ReadOnlySpan<byte> key) =>
            string.GetHashCode(MemoryMarshal.Cast<byte, char>(key)) + (key.Length % 2 == 0 ? 0 : key[^1] + 1);

        public Row Create(ReadOnlySpan<byte> key) => Removal(key);
    }
}
