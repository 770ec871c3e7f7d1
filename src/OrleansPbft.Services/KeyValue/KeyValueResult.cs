namespace OrleansPbft;

/// <summary>What happened to an operation of the key-value store.</summary>
public enum KeyValueStatus : byte
{
    /// <summary>The default value, which the store never returns.</summary>
    None = 0,

    /// <summary>The entry was read. The result has its version and value.</summary>
    Found = 1,

    /// <summary>There is no such entry.</summary>
    NotFound = 2,

    /// <summary>The entry was written. The result has its new version and, after an increment, its new value.</summary>
    Written = 3,

    /// <summary>The entry was deleted. The result has the version that it had.</summary>
    Deleted = 4,

    /// <summary>
    /// Nothing changed, because the entry has another version. The result has that version, or 0 if there is no entry.
    /// </summary>
    VersionMismatch = 5,

    /// <summary>
    /// An increment changed nothing, because the value is not a 64-bit integer in decimal text. The result has the
    /// entry's version.
    /// </summary>
    NotANumber = 6,

    /// <summary>Nothing changed, because the sum would not fit into 64 bits. The result has the entry's version.</summary>
    Overflow = 7,

    /// <summary>Entries were read. See <see cref="KeyValueResult.Items"/>.</summary>
    Range = 8,
}

/// <summary>One entry in the result of a range read.</summary>
public sealed record KeyValueItem
{
    internal KeyValueItem(string key, ReadOnlyMemory<byte> value, long version)
    {
        Key = key;
        Value = value;
        Version = version;
    }

    /// <summary>The entry's key.</summary>
    public string Key { get; }

    /// <summary>The entry's value.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary>The entry's version, which a conditional write can pass as <c>ifVersion</c>.</summary>
    public long Version { get; }
}

/// <summary>A decoded result of the key-value store.</summary>
public sealed class KeyValueResult
{
    internal const int ItemHeaderBytes = sizeof(ushort) + sizeof(long) + sizeof(uint);

    private KeyValueResult(KeyValueStatus status) => Status = status;

    /// <summary>What happened, which determines the meaning of the other properties.</summary>
    public KeyValueStatus Status { get; }

    /// <summary>
    /// The entry's version after the operation or, after a deletion, the version that the entry had. 0 if there was no
    /// entry, and for a range read.
    /// </summary>
    public long Version { get; private init; }

    /// <summary>The value that was read, or the sum of an increment as decimal text. Empty for all other results.</summary>
    public ReadOnlyMemory<byte> Value { get; private init; }

    /// <summary>The entries of a range read, sorted by key. Empty for other operations.</summary>
    public ImmutableArray<KeyValueItem> Items { get; private init; } = [];

    /// <summary>The key to pass as <c>after</c> to read the next page of a range. Null if there are no more entries.</summary>
    public string? Next { get; private init; }

    /// <summary>Formats the result for display.</summary>
    /// <returns>The value that was read, the sum of an increment, a line for each entry of a range, or else the status.</returns>
    public override string ToString() =>
        Status switch
        {
            KeyValueStatus.Range => string.Join('\n', Items.Select(static item => $"{item.Key} = {Show(item.Value)}")),
            KeyValueStatus.Found => Show(Value),
            KeyValueStatus.Written when Value.Length > 0 => Show(Value),
            _ => Status.ToString(),
        };

    private static string Show(ReadOnlyMemory<byte> value) =>
        new OperationResult(ExecutionStatus.Done, value).ToString();

    /// <summary>Reads only the status of an encoded result. None if the bytes are not valid.</summary>
    internal static KeyValueStatus StatusOf(ReadOnlySpan<byte> encoding) =>
        !encoding.IsEmpty && encoding[0] <= (byte)KeyValueStatus.Range
            ? (KeyValueStatus)encoding[0]
            : KeyValueStatus.None;

    /// <summary>Reads a result. False if the bytes are not valid.</summary>
    internal static bool TryRead(ReadOnlyMemory<byte> encoding, out KeyValueResult result)
    {
        result = new(KeyValueStatus.None);
        var reader = new OperationReader(encoding.Span);
        if (!reader.TryReadByte(out var code))
            return false;
        var status = (KeyValueStatus)code;
        if (status == KeyValueStatus.Range)
            return TryReadRange(encoding, ref reader, ref result);
        if (status is < KeyValueStatus.Found or > KeyValueStatus.Overflow)
            return false;
        if (!reader.TryReadInt64(out var version) || !reader.TryReadBytes32(out var value) || !reader.IsAtEnd)
            return false;
        result = new(status) { Version = version, Value = LastRead(encoding, reader, value.Length) };
        return true;
    }

    private static bool TryReadRange(
        ReadOnlyMemory<byte> encoding,
        ref OperationReader reader,
        ref KeyValueResult result
    )
    {
        var maxCount = Math.Min(KeyValueStore.MaxRangeItems, encoding.Length / ItemHeaderBytes);
        if (!reader.TryReadUInt32(out var count) || count > maxCount)
            return false;
        var items = ImmutableArray.CreateBuilder<KeyValueItem>((int)count);
        for (var i = 0; i < count; i++)
        {
            if (
                !reader.TryReadBytes16(out var key)
                || !reader.TryReadInt64(out var version)
                || !reader.TryReadBytes32(out var value)
            )
                return false;
            items.Add(new(Encoding.UTF8.GetString(key), LastRead(encoding, reader, value.Length), version));
        }

        if (!reader.TryReadByte(out var more) || more > 1 || !reader.IsAtEnd || (more == 1 && count == 0))
            return false;
        var read = items.MoveToImmutable();
        result = new(KeyValueStatus.Range) { Items = read, Next = more == 1 ? read[^1].Key : null };
        return true;
    }

    private static ReadOnlyMemory<byte> LastRead(
        ReadOnlyMemory<byte> encoding,
        in OperationReader reader,
        int length
    ) => encoding.Slice(reader.Position - length, length);

    internal static void Write(
        IBufferWriter<byte> writer,
        KeyValueStatus status,
        long version,
        ReadOnlySpan<byte> value = default
    )
    {
        var bytes = sizeof(byte) + sizeof(long) + sizeof(uint) + value.Length;
        var span = writer.GetSpan(bytes);
        span[0] = (byte)status;
        BinaryPrimitives.WriteInt64LittleEndian(span[1..], version);
        BinaryPrimitives.WriteUInt32LittleEndian(span[9..], (uint)value.Length);
        value.CopyTo(span[13..]);
        writer.Advance(bytes);
    }

    internal static void WriteRange(IBufferWriter<byte> writer, List<Row> entries, bool more)
    {
        var head = writer.GetSpan(sizeof(byte) + sizeof(uint));
        head[0] = (byte)KeyValueStatus.Range;
        BinaryPrimitives.WriteUInt32LittleEndian(head[1..], (uint)entries.Count);
        writer.Advance(sizeof(byte) + sizeof(uint));
        foreach (var entry in entries)
        {
            var bytes = ItemHeaderBytes + entry.Key.Length + entry.Value.Length;
            var span = writer.GetSpan(bytes);
            BinaryPrimitives.WriteUInt16LittleEndian(span, (ushort)entry.Key.Length);
            entry.Key.Span.CopyTo(span[2..]);
            var rest = span[(2 + entry.Key.Length)..];
            BinaryPrimitives.WriteInt64LittleEndian(rest, entry.Version);
            BinaryPrimitives.WriteUInt32LittleEndian(rest[8..], (uint)entry.Value.Length);
            entry.Value.Span.CopyTo(rest[12..]);
            writer.Advance(bytes);
        }

        writer.GetSpan(1)[0] = more ? (byte)1 : (byte)0;
        writer.Advance(1);
    }
}
