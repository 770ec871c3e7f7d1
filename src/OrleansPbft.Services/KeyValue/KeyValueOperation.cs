namespace OrleansPbft;

/// <summary>Encodes the operations of the key-value store.</summary>
/// <remarks>
/// <para>Use these methods to submit several operations in one request. For single operations, <c>KeyValueClient</c> is
/// simpler.</para>
/// <para>The format is opcode (u8) ‖ key or prefix (u16 length ‖ bytes) ‖ the opcode's fields, little-endian
/// (see <c>pbft docs wire-format</c>). These methods throw only for arguments that the format cannot hold. The store
/// enforces its own, lower limits when it executes the operation.</para>
/// </remarks>
/// <example>
/// <code>
/// await client
///     .For(nameof(KeyValueStore))
///     .SubmitAsync([KeyValueOperation.Put("greeting", "hello"u8), KeyValueOperation.Increment("edits")]);
/// </code>
/// </example>
public static class KeyValueOperation
{
    internal const byte GetCode = 1;
    internal const byte PutCode = 2;
    internal const byte DeleteCode = 3;
    internal const byte IncrementCode = 4;
    internal const byte RangeCode = 5;

    private const int ConditionBytes = sizeof(byte) + sizeof(long);

    /// <summary>Encodes an operation that reads one entry.</summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <returns>The operation, whose outcome is <see cref="KeyValueStatus.Found"/> or <see cref="KeyValueStatus.NotFound"/>.</returns>
    /// <exception cref="ArgumentException">
    /// The key is null, or longer than the 65,535 bytes that the format can hold.
    /// </exception>
    public static byte[] Get(string key) => Start(GetCode, key, 0, out _);

    /// <summary>Encodes an operation that creates or replaces one entry.</summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <param name="value">The value, at most 64 KiB.</param>
    /// <param name="ifVersion">
    /// The version that the entry must have. 0 requires that the key does not exist. Null writes unconditionally.
    /// </param>
    /// <returns>
    /// The operation, whose outcome is <see cref="KeyValueStatus.Written"/> or
    /// <see cref="KeyValueStatus.VersionMismatch"/>.
    /// </returns>
    /// <inheritdoc cref="Get" path="/exception"/>
    public static byte[] Put(string key, ReadOnlySpan<byte> value, long? ifVersion = null)
    {
        var operation = Start(PutCode, key, ConditionBytes + sizeof(uint) + value.Length, out var rest);
        rest = WriteCondition(rest, ifVersion);
        BinaryPrimitives.WriteUInt32LittleEndian(rest, (uint)value.Length);
        value.CopyTo(rest[sizeof(uint)..]);
        return operation;
    }

    /// <summary>Encodes an operation that deletes one entry.</summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <param name="ifVersion">The version that the entry must have. Null deletes unconditionally.</param>
    /// <returns>
    /// The operation, whose outcome is <see cref="KeyValueStatus.Deleted"/>, <see cref="KeyValueStatus.NotFound"/> or
    /// <see cref="KeyValueStatus.VersionMismatch"/>.
    /// </returns>
    /// <inheritdoc cref="Get" path="/exception"/>
    public static byte[] Delete(string key, long? ifVersion = null)
    {
        var operation = Start(DeleteCode, key, ConditionBytes, out var rest);
        WriteCondition(rest, ifVersion);
        return operation;
    }

    /// <summary>
    /// Encodes an operation that atomically adds to a 64-bit integer stored as decimal text. A missing key counts as 0.
    /// </summary>
    /// <param name="key">The key: 1 to 1,024 bytes in UTF-8, without ASCII control characters.</param>
    /// <param name="by">The amount to add, which may be negative.</param>
    /// <returns>
    /// The operation, whose outcome is <see cref="KeyValueStatus.Written"/>, <see cref="KeyValueStatus.NotANumber"/>
    /// or <see cref="KeyValueStatus.Overflow"/>.
    /// </returns>
    /// <inheritdoc cref="Get" path="/exception"/>
    public static byte[] Increment(string key, long by = 1)
    {
        var operation = Start(IncrementCode, key, sizeof(long), out var rest);
        BinaryPrimitives.WriteInt64LittleEndian(rest, by);
        return operation;
    }

    /// <summary>Encodes an operation that reads one page of entries, sorted by the UTF-8 bytes of their keys.</summary>
    /// <param name="prefix">The prefix that the keys must have. An empty prefix matches all keys.</param>
    /// <param name="after">The key after which the page starts, or null for the first page.</param>
    /// <param name="limit">The maximum number of entries, 1 to 1,000.</param>
    /// <returns>The operation, whose outcome is <see cref="KeyValueStatus.Range"/>.</returns>
    /// <exception cref="ArgumentException">The prefix is null, or either string has more than 65,535 bytes in UTF-8.</exception>
    public static byte[] Range(string prefix, string? after = null, int limit = 100)
    {
        var afterBytes = Encoding.UTF8.GetBytes(after ?? "");
        if (afterBytes.Length > ushort.MaxValue)
            throw new ArgumentException($"The key has {afterBytes.Length} bytes; the limit is 65535.", nameof(after));
        var operation = Start(
            RangeCode,
            prefix,
            sizeof(byte) + sizeof(ushort) + afterBytes.Length + sizeof(uint),
            out var rest
        );
        rest[0] = after is null ? (byte)0 : (byte)1;
        BinaryPrimitives.WriteUInt16LittleEndian(rest[1..], (ushort)afterBytes.Length);
        afterBytes.CopyTo(rest[3..]);
        BinaryPrimitives.WriteUInt32LittleEndian(rest[(3 + afterBytes.Length)..], (uint)Math.Max(limit, 0));
        return operation;
    }

    /// <summary>Returns the name of an encoded operation, such as "Put", or null for an unknown opcode.</summary>
    internal static string? NameOf(ReadOnlySpan<byte> operation) =>
        operation switch
        {
            [GetCode, ..] => nameof(Get),
            [PutCode, ..] => nameof(Put),
            [DeleteCode, ..] => nameof(Delete),
            [IncrementCode, ..] => nameof(Increment),
            [RangeCode, ..] => nameof(Range),
            _ => null,
        };

    /// <summary>Describes an operation, such as <c>put "greeting" = "hello"</c>; null if it is malformed.</summary>
    /// <param name="show">Quotes a key or a value.</param>
    internal static string? Describe(ReadOnlySpan<byte> operation, Func<ReadOnlySpan<byte>, string> show)
    {
        var reader = new OperationReader(operation);
        if (!reader.TryReadByte(out var code) || !reader.TryReadBytes16(out var key))
            return null;
        var text = code switch
        {
            GetCode => $"get {show(key)}",
            PutCode when DescribeCondition(ref reader) is { } condition && reader.TryReadBytes32(out var value) =>
                $"put {show(key)} = {show(value)}{condition}",
            DeleteCode when DescribeCondition(ref reader) is { } condition => $"delete {show(key)}{condition}",
            IncrementCode when reader.TryReadInt64(out var by) => FormattableString.Invariant(
                $"increment {show(key)} by {by}"
            ),
            RangeCode
                when reader.TryReadByte(out var hasAfter)
                    && reader.TryReadBytes16(out var after)
                    && reader.TryReadUInt32(out var limit) =>
                $"list up to {limit} keys with the prefix {show(key)}{(hasAfter == 0 ? "" : $" after {show(after)}")}",
            _ => null,
        };
        return reader.IsAtEnd ? text : null;

        static string? DescribeCondition(ref OperationReader reader) =>
            !reader.TryReadByte(out var isPresent) || !reader.TryReadInt64(out var version) ? null
            : isPresent == 0 ? ""
            : FormattableString.Invariant($" if its version is {version}");
    }

    private static byte[] Start(byte code, string key, int fieldBytes, out Span<byte> rest)
    {
        ArgumentNullException.ThrowIfNull(key);
        var length = Encoding.UTF8.GetByteCount(key);
        if (length > ushort.MaxValue)
            throw new ArgumentException($"The key has {length} bytes; the limit is 65535.", nameof(key));
        var operation = new byte[sizeof(byte) + sizeof(ushort) + length + fieldBytes];
        operation[0] = code;
        BinaryPrimitives.WriteUInt16LittleEndian(operation.AsSpan(1), (ushort)length);
        Encoding.UTF8.GetBytes(key, operation.AsSpan(3));
        rest = operation.AsSpan(3 + length);
        return operation;
    }

    private static Span<byte> WriteCondition(Span<byte> rest, long? ifVersion)
    {
        rest[0] = ifVersion is null ? (byte)0 : (byte)1;
        BinaryPrimitives.WriteInt64LittleEndian(rest[1..], ifVersion ?? 0);
        return rest[ConditionBytes..];
    }
}
