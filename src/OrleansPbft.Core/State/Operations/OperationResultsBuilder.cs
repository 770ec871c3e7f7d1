namespace OrleansPbft.Core;

/// <summary>Builds the <see cref="OperationResults"/> of one request or read at a time, in a reused buffer.</summary>
/// <remarks>
/// <para>Each result has the same size limit, whatever came before it. Otherwise a client could pad its request so
/// that only the result that it likes fits. No operation begins once the reply <see cref="IsFull"/>, so a reply has at
/// most <see cref="ProtocolOptions.MaxReplyResultBytes"/>.</para>
/// <para>The reused buffer differs between replicas, and a service must not be able to observe that. So the size of the
/// memory that the service gets depends only on its request, and the memory is cleared.</para>
/// </remarks>
internal sealed class OperationResultsBuilder(ProtocolOptions options) : IBufferWriter<byte>
{
    private const int MinRoom = 1024;

    // Text writers ask for three times what they write.
    private readonly int _maxRoom = Math.Max(64 << 10, 4 * options.MaxResultBytes);
    private byte[] _buffer = new byte[MinRoom];
    private int _length;
    private int _dataStart; // of the current result
    private int _room; // room that the service was given and has not used
    private long _charged; // the reply's size if no further result has data

    /// <summary>True if no further operation may begin. The rest is <see cref="ExecutionStatus.NotExecuted"/>.</summary>
    public bool IsFull => _charged > options.MaxResultBytes;

    /// <summary>How many more bytes the current result may have.</summary>
    public int Remaining => options.MaxResultDataBytes - (_length - _dataStart);

    /// <summary>The result that has just ended. It is valid until the next one starts.</summary>
    public OperationResult Last => new((ExecutionStatus)Header[0], _buffer.AsMemory(_dataStart.._length));

    private Span<byte> Header => _buffer.AsSpan((_dataStart - OperationResults.ResultHeaderBytes).._dataStart);

    public void Start(int operations)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(_buffer, (uint)operations);
        _length = OperationResults.HeaderBytes;
        _charged = OperationResults.MinBytes(operations);
    }

    /// <summary>Starts a result, which a service then writes.</summary>
    public void StartResult()
    {
        Reserve(OperationResults.ResultHeaderBytes);
        _dataStart = _length += OperationResults.ResultHeaderBytes;
        _room = 0;
    }

    public void Add(ExecutionStatus status, ReadOnlySpan<byte> data)
    {
        StartResult();
        EndResult(status, data);
    }

    /// <summary>Ends the result. Its data is what was written since its start.</summary>
    public void EndResult(ExecutionStatus status)
    {
        Header[0] = (byte)status;
        BinaryPrimitives.WriteInt32LittleEndian(Header[1..], _length - _dataStart);

        // A service makes a whole result before it is found too large, so such a result fills the reply too.
        _charged += status is ExecutionStatus.ResultTooLarge or ExecutionStatus.NotExecuted
            ? options.MaxResultBytes
            : _length - _dataStart;
    }

    /// <summary>Ends the result with <paramref name="data"/> in place of the bytes that were written.</summary>
    public void EndResult(ExecutionStatus status, ReadOnlySpan<byte> data)
    {
        Invariant.Require(data.Length <= options.MaxResultDataBytes, "a complete result is within its limit");
        _length = _dataStart;
        Reserve(data.Length);
        data.CopyTo(_buffer.AsSpan(_length));
        _length += data.Length;
        EndResult(status);
    }

    /// <summary>Notes that the operation that has just ended has no entry in the ledger.</summary>
    public void MarkLastUnrecorded() => Header[0] |= OperationResults.Unrecorded;

    /// <summary>Adds the ledger's index of the request's first entry, after the last result.</summary>
    public void WriteLedgerIndex(long first)
    {
        Reserve(OperationResults.LedgerIndexBytes);
        BinaryPrimitives.WriteInt64LittleEndian(_buffer.AsSpan(_length), first);
        _length += OperationResults.LedgerIndexBytes;
    }

    public byte[] ToArray() => _buffer.AsSpan(0, _length).ToArray();

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, _room);
        if (count > Remaining)
            throw new ResultTooLargeException();
        _length += count;
        _room -= count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (sizeHint > _maxRoom)
            throw new ResultTooLargeException(); // no result that fits needs that much
        _room = Math.Max(sizeHint, MinRoom);
        Reserve(_room);
        var memory = _buffer.AsMemory(_length, _room);
        memory.Span.Clear(); // otherwise a service could return stale bytes by advancing without writing
        return memory;
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    private void Reserve(int bytes)
    {
        if (bytes > _buffer.Length - _length)
            Array.Resize(
                ref _buffer,
                Math.Max(_length + bytes, Math.Min(2 * _buffer.Length, options.MaxReplyResultBytes))
            );
    }
}

/// <summary>Ends an operation as <see cref="ExecutionStatus.ResultTooLarge"/>.</summary>
/// <param name="sizes">A sentence with the result's size and the limit; empty if they are not known.</param>
internal sealed class ResultTooLargeException(string sizes = "")
    : Exception("The result is larger than a result may be.")
{
    public string Sizes => sizes;
}

/// <summary>
/// Ends a request before an operation of a built-in service begins (<see cref="ExecutionStatus.NotExecuted"/>). It must
/// not be thrown for an operation that is alone in its request.
/// </summary>
internal sealed class NotExecutedException() : Exception("The operation needs another request.");
