using System.Buffers;
using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Simulator;

/// <summary>The smallest useful service: one number. Each operation adds to it and returns the sum.</summary>
/// <remarks>
/// An operation is the amount to add, 8 bytes, little-endian; 0 only reads. The result is the number in the same
/// format.
/// </remarks>
internal sealed class Counter : IStateMachine
{
    private readonly StateTable _state = new(); // without entries: the header is enough for one number
    private long _value;

    public string Name => "Counter/1";

    public StateTable State
    {
        get
        {
            Span<byte> header = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(header, _value);
            _state.SetHeader(header);
            return _state;
        }
    }

    /// <summary>The operation that adds <paramref name="amount"/>.</summary>
    public static byte[] Add(long amount)
    {
        var operation = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(operation, amount);
        return operation;
    }

    /// <summary>Reads a result. False if the bytes are not a number.</summary>
    public static bool TryRead(ReadOnlySpan<byte> result, out long value)
    {
        value = result.Length == sizeof(long) ? BinaryPrimitives.ReadInt64LittleEndian(result) : 0;
        return result.Length == sizeof(long);
    }

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var sum = (Int128)_value + Amount(operation);
        if (sum > long.MaxValue || sum < long.MinValue)
            throw new OperationRejectedException("The sum does not fit into 64 bits.");
        Write(result, (long)sum);
        _value = (long)sum; // last, because writing the result may throw
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result)
    {
        if (Amount(operation) != 0)
            throw new OperationRejectedException("Only adding 0 is read-only.");
        Write(result, _value);
    }

    public bool Restore(StateTable state)
    {
        if (state.Count > 0 || !TryRead(state.Header, out var value))
            return false;
        _value = value;
        return true;
    }

    private static long Amount(ReadOnlySpan<byte> operation) =>
        operation.Length == sizeof(long)
            ? BinaryPrimitives.ReadInt64LittleEndian(operation)
            : throw new OperationRejectedException($"An amount has 8 bytes, not {operation.Length}.");

    private static void Write(IBufferWriter<byte> result, long value)
    {
        BinaryPrimitives.WriteInt64LittleEndian(result.GetSpan(sizeof(long)), value);
        result.Advance(sizeof(long));
    }
}
