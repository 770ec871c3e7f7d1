namespace OrleansPbft.Core;

/// <summary>
/// The canonical encoding of the results of a request's operations: count (u32) ‖ count × (status (u8) ‖ length (u32) ‖
/// bytes), little-endian. If the cluster keeps a ledger, the index of the request's first entry (i64) follows.
/// </summary>
internal static class OperationResults
{
    internal const int HeaderBytes = sizeof(uint);
    internal const int ResultHeaderBytes = sizeof(byte) + sizeof(uint);
    internal const int LedgerIndexBytes = sizeof(long);

    /// <summary>The bit in the status of an operation that has no entry in the ledger.</summary>
    internal const byte Unrecorded = 0x80;

    /// <summary>The fewest bytes for the results of <paramref name="operations"/> operations: none of them has any data.</summary>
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
                || (ExecutionStatus)(status & ~Unrecorded) > ExecutionStatus.NotFinished
                || !reader.TryReadLength(out var length)
                || !reader.TryReadBytes(length, out var data)
            )
                return false;
            read.Add(new((ExecutionStatus)(status & ~Unrecorded), data));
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
}
