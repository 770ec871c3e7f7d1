using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// The canonical encoding of the results of a request's operations: count (u32) ‖ count × (status (u8) ‖ length (u32) ‖
/// bytes), little-endian. If the cluster keeps a ledger (a log with an entry for each operation), the index of the
/// request's first entry (i64) follows.
/// </summary>
internal static class OperationResults
{
    internal const int HeaderBytes = sizeof(uint);
    internal const int ResultHeaderBytes = sizeof(byte) + sizeof(uint);
    internal const int LedgerIndexBytes = sizeof(long);

    /// <summary>The bit in the status of an operation for which the ledger had no room.</summary>
    internal const byte Unrecorded = 0x80;

    /// <summary>
    /// The fewest bytes for the results of <paramref name="operations"/> operations: none of them has any data.
    /// </summary>
    public static int MinBytes(int operations) => HeaderBytes + (operations * ResultHeaderBytes);

    /// <summary>Reads results. Returns false if the bytes are not canonical.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> encoding, out ImmutableArray<OperationResult> results)
    {
        results = [];
        var reader = new WireReader(encoding);
        if (!reader.TryReadLength(out var count) || count > (uint)reader.Remaining / ResultHeaderBytes)
            return false;

        HashSet<int>? unrecorded = null;
        var read = ImmutableArray.CreateBuilder<OperationResult>((int)count);
        for (var i = 0; i < count; i++)
        {
            if (
                !reader.TryReadByte(out var status)
                || (OperationStatus)(status & ~Unrecorded) > OperationStatus.NotAgreed
                || !reader.TryReadLength(out var length)
                || !reader.TryReadBytes(length, out var data)
            )
                return false;
            read.Add(new((OperationStatus)(status & ~Unrecorded), data));
            if (status >= Unrecorded)
                (unrecorded ??= []).Add(i);
        }

        if (reader.Remaining > 0 || unrecorded is not null)
        {
            if (reader.Remaining != LedgerIndexBytes || !reader.TryReadNumber(min: 0, out var next))
                return false;
            for (var i = 0; i < count; i++)
                read[i] = read[i] with { LedgerIndex = unrecorded?.Contains(i) == true ? null : next++ };
        }

        results = read.MoveToImmutable();
        return true;
    }

    /// <summary>
    /// Returns the index of the first operation for which more than <paramref name="faulty"/> replicas differ from the
    /// most common result. Correct replicas then disagree, so Byzantine replicas alone cannot get an operation blamed.
    /// </summary>
    /// <param name="encodings">What each replica answered to the same request.</param>
    public static int FindDispute(ReadOnlyMemory<byte>[] encodings, int faulty)
    {
        var readable = encodings.Select(static encoding => TryRead(encoding, out var results) ? results : []).ToArray();
        for (var i = 0; i < readable.Max(static reply => reply.Length); i++)
        {
            var most = readable
                .Where(reply => i < reply.Length)
                .GroupBy(reply => reply[i].ToString(), StringComparer.Ordinal)
                .Max(static same => same.Count());
            if (readable.Length - most > faulty)
                return i;
        }

        return 0; // each operation has few differences, but the replies as a whole have more
    }

    /// <summary>
    /// Finds the first operation with different results in two encodings. Null if they are equal, or one is not
    /// canonical.
    /// </summary>
    public static int? FindDifference(ReadOnlyMemory<byte> left, ReadOnlyMemory<byte> right)
    {
        if (left.Span.SequenceEqual(right.Span) || !TryRead(left, out var ours) || !TryRead(right, out var theirs))
            return null;
        var at = 0;
        while (
            at < Math.Min(ours.Length, theirs.Length) - 1
            && ours[at].Status == theirs[at].Status
            && ours[at].Data.Span.SequenceEqual(theirs[at].Data.Span)
        )
            at++;
        return at;
    }
}

/// <summary>Builds the results of one request in one reused buffer, up to a size limit.</summary>
/// <remarks>
/// The reused buffer differs between replicas, and a service must not be able to observe that. So the size of the
/// memory that the service gets depends only on its request, the memory is cleared, and only the written bytes decide
/// whether a result fits.
/// </remarks>
internal sealed class OperationResultsBuilder : IBufferWriter<byte>
{
    private const int MinRoom = 1024;
    private const int MaxOversized = 4;

    private byte[] _buffer = new byte[MinRoom];
    private int _length;
    private int _resultStart;
    private int _limit;
    private int _room; // room that the service was given and has not used
    private int _maxRoom;
    private bool _isShared; // true if the request has several operations

    /// <summary>How many results did not fit.</summary>
    public int Oversized { get; private set; }

    /// <summary>How many operations were rejected or failed.</summary>
    public int Failures { get; private set; }

    /// <summary>How many more bytes the current result may have.</summary>
    public int Remaining => _limit - _length;

    /// <summary>The result that has just ended. It is valid until the next one starts.</summary>
    public OperationResult Last =>
        new(
            (OperationStatus)_buffer[_resultStart],
            _buffer.AsMemory((_resultStart + OperationResults.ResultHeaderBytes).._length)
        );

    /// <summary>True when so many results did not fit that no further operation is run.</summary>
    /// <remarks>
    /// A service makes a whole result before it is found to be too large. Without this limit, a small request for a
    /// thousand large results would cost every replica a sixth of a second.
    /// </remarks>
    public bool IsFull => Oversized == MaxOversized;

    /// <summary>
    /// Starts the results of <paramref name="operations"/> operations, which may take <paramref name="maxBytes"/> bytes
    /// in total.
    /// </summary>
    public void Start(int operations, int maxBytes)
    {
        // Keep room for the headers of the results still to come, so that each can at least say that it failed.
        _limit = maxBytes - ((operations - 1) * OperationResults.ResultHeaderBytes);
        _maxRoom = Math.Max(64 << 10, 4 * maxBytes); // text writers ask for three times what they write
        _length = 0;
        _isShared = operations > 1;
        Oversized = Failures = 0;
        Reserve(OperationResults.HeaderBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(_buffer, (uint)operations);
        _length = OperationResults.HeaderBytes;
    }

    /// <summary>Starts one operation's result.</summary>
    public void StartResult()
    {
        Reserve(OperationResults.ResultHeaderBytes);
        _resultStart = _length;
        _length += OperationResults.ResultHeaderBytes;
        _room = 0;
    }

    /// <summary>Adds a result that is already complete, without running a service.</summary>
    public void Add(OperationStatus status, ReadOnlySpan<byte> data)
    {
        StartResult();
        EndResult(status, data);
    }

    /// <summary>Ends the result. Its data is what was written since its start.</summary>
    public void EndResult(OperationStatus status)
    {
        _buffer[_resultStart] = (byte)status;
        BinaryPrimitives.WriteUInt32LittleEndian(
            _buffer.AsSpan(_resultStart + 1),
            (uint)(_length - _resultStart - OperationResults.ResultHeaderBytes)
        );
        _limit += OperationResults.ResultHeaderBytes;
    }

    /// <summary>
    /// Ends the result with <paramref name="reason"/> in place of the bytes that were written. A reason that does not
    /// fit is left out.
    /// </summary>
    public void EndResult(OperationStatus status, ReadOnlySpan<byte> reason)
    {
        if (status is OperationStatus.Rejected or OperationStatus.Failed)
            Failures++;
        _length = _resultStart + OperationResults.ResultHeaderBytes;
        if (reason.Length > _limit - _length)
        {
            if (_isShared)
                status = OperationStatus.ResultTooLarge; // the client resends it alone, and the reason may fit then
            reason = default;
        }

        Reserve(reason.Length);
        reason.CopyTo(_buffer.AsSpan(_length));
        _length += reason.Length;
        EndResult(status);
    }

    /// <summary>Lets a service that knows the size of its result say so, for a more helpful error.</summary>
    /// <exception cref="ResultTooLargeException">The result does not fit.</exception>
    public void RequireRoom(int bytes)
    {
        if (bytes > Remaining)
            throw new ResultTooLargeException(
                _isShared ? "" : $"The result has {bytes} bytes, and may have {Remaining}."
            );
    }

    /// <summary>Ends a result that was too large.</summary>
    public void EndTooLarge(string sizes)
    {
        Oversized++;
        EndResult(OperationStatus.ResultTooLarge, System.Text.Encoding.UTF8.GetBytes(sizes));
    }

    /// <summary>Notes that the operation that has just ended has no entry in the ledger.</summary>
    public void MarkLastUnrecorded() => _buffer[_resultStart] |= OperationResults.Unrecorded;

    /// <summary>Adds the ledger's index of the request's first entry, after the last result.</summary>
    public void WriteLedgerIndex(long first)
    {
        Reserve(OperationResults.LedgerIndexBytes);
        BinaryPrimitives.WriteInt64LittleEndian(_buffer.AsSpan(_length), first);
        _length += OperationResults.LedgerIndexBytes;
    }

    /// <summary>Copies the results into a new array.</summary>
    public byte[] ToArray() => _buffer.AsSpan(0, _length).ToArray();

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, _room);
        if (count > _limit - _length)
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
            Array.Resize(ref _buffer, Math.Max(_length + bytes, Math.Min(2 * _buffer.Length, _limit)));
    }
}

/// <summary>
/// An operation needs more result bytes, or more counted work, than its request has left. The replica turns this
/// exception into <see cref="OperationStatus.ResultTooLarge"/>.
/// </summary>
/// <param name="sizes">A sentence with the result's size and the limit; empty if they are not known.</param>
internal sealed class ResultTooLargeException(string sizes = "")
    : Exception("The result is larger than a result may be.")
{
    public string Sizes => sizes;
}
