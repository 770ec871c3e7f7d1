using System.Buffers.Binary;
using System.Text;
using OrleansPbft.Services;

namespace OrleansPbft;

/// <summary>Encodes the operations of a <see cref="KeyValueStore"/>.</summary>
/// <remarks>
/// The format is opcode (u8) ‖ key or prefix (u16 length ‖ bytes) ‖ the opcode's fields, little-endian
/// (docs/reference/wire-format.md). Encoding checks only what the format cannot hold. The store refuses invalid
/// operations, in the same way on every replica.
/// </remarks>
public static class KeyValueOperation
{
    internal const byte GetCode = 1;
    internal const byte PutCode = 2;
    internal const byte DeleteCode = 3;
    internal const byte IncrementCode = 4;
    internal const byte RangeCode = 5;

    private const int ConditionBytes = sizeof(byte) + sizeof(long);

    /// <summary>Reads one entry. The outcome is Found or NotFound.</summary>
    /// <exception cref="ArgumentException">The key is longer than 65,535 bytes in UTF-8.</exception>
    public static byte[] Get(string key) => Start(GetCode, key, 0, out _);

    /// <summary>Writes one entry. The outcome is Written or VersionMismatch.</summary>
    /// <param name="key">1 to 1024 bytes in UTF-8, no control characters.</param>
    /// <param name="value">At most <see cref="KeyValueStore.MaxValueBytes"/> bytes.</param>
    /// <param name="ifVersion">
    /// Write only if the entry has this version. 0 means: only if there is no entry; null means: in any case.
    /// </param>
    public static byte[] Put(string key, ReadOnlySpan<byte> value, long? ifVersion = null)
    {
        var operation = Start(PutCode, key, ConditionBytes + sizeof(uint) + value.Length, out var rest);
        rest = WriteCondition(rest, ifVersion);
        BinaryPrimitives.WriteUInt32LittleEndian(rest, (uint)value.Length);
        value.CopyTo(rest[sizeof(uint)..]);
        return operation;
    }

    /// <summary>Deletes one entry. The outcome is Deleted, NotFound or VersionMismatch.</summary>
    public static byte[] Delete(string key, long? ifVersion = null)
    {
        var operation = Start(DeleteCode, key, ConditionBytes, out var rest);
        WriteCondition(rest, ifVersion);
        return operation;
    }

    /// <summary>
    /// Adds to an entry that holds a decimal number. A missing entry counts as 0. The outcome is Written, NotANumber or
    /// Overflow.
    /// </summary>
    public static byte[] Increment(string key, long by = 1)
    {
        var operation = Start(IncrementCode, key, sizeof(long), out var rest);
        BinaryPrimitives.WriteInt64LittleEndian(rest, by);
        return operation;
    }

    /// <summary>Reads entries in the order of their keys' bytes. The outcome is Range.</summary>
    /// <param name="prefix">Only keys that start with this; empty for all.</param>
    /// <param name="after">Only keys after this one; null for all.</param>
    /// <param name="limit">The most entries to return, 1 to <see cref="KeyValueStore.MaxRangeItems"/>.</param>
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

    /// <summary>Returns the name of the method that has made an operation; null if it is no operation of the store.</summary>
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
