using System.Security.Cryptography;

namespace OrleansPbft.Core;

/// <summary>The canonical encoding of a batch, which its digest covers (docs/reference/wire-format.md).</summary>
/// <remarks>
/// timestamp (i64, 0 or more) ‖ count (u32) ‖ count × (length (u32) ‖ the request's signed envelope), little-endian.
/// A <see cref="BatchOutcome"/> may follow.
/// </remarks>
internal static class BatchEncoding
{
    /// <summary>Bytes before the first request.</summary>
    public const int HeaderBytes = sizeof(long) + sizeof(uint);

    /// <summary>Bytes that a request takes in addition to its envelope.</summary>
    public const int RequestHeaderBytes = sizeof(uint);

    private static ReadOnlySpan<byte> Domain => "OrleansPbft/1 batch\0"u8;

    /// <summary>The null batch: it has no requests, and executing it does nothing.</summary>
    public static Batch Null { get; } = Encode(new Instant(0), []);

    /// <summary>The size of a batch's encoding without its outcome.</summary>
    public static int DraftBytes(ImmutableArray<Request> requests)
    {
        var length = HeaderBytes;
        foreach (var request in requests)
            length += RequestHeaderBytes + request.Envelope.Length;
        return length;
    }

    public static Batch Encode(Instant timestamp, ImmutableArray<Request> requests)
    {
        var encoding = new byte[DraftBytes(requests)];
        var writer = new WireWriter(encoding);
        writer.WriteInt64(timestamp.Microseconds);
        writer.WriteLength(requests.Length);
        foreach (var request in requests)
        {
            writer.WriteLength(request.Envelope.Length);
            writer.WriteBytes(request.Envelope.Span);
        }

        return new(timestamp, requests, encoding, DigestOf(encoding));
    }

    /// <summary>Creates the batch to propose, by appending the endorsed outcomes to the draft.</summary>
    public static Batch Encode(Batch draft, BatchOutcome outcome)
    {
        var encoding = GC.AllocateUninitializedArray<byte>(draft.Encoding.Length + outcome.EncodedBytes);
        var writer = new WireWriter(encoding);
        writer.WriteBytes(draft.Encoding.Span);
        outcome.Write(ref writer);
        return new(draft.Timestamp, draft.Requests, encoding, DigestOf(encoding));
    }

    public static int ListBytes(ImmutableArray<ReadOnlyMemory<byte>> items) =>
        sizeof(uint) + items.Sum(static item => sizeof(uint) + item.Length);

    /// <summary>Writes count (u32) ‖ count × (length (u32) ‖ bytes).</summary>
    public static void WriteList(ref WireWriter writer, ImmutableArray<ReadOnlyMemory<byte>> items) =>
        MessageEncoding.WriteOperations(ref writer, items.AsSpan());

    /// <summary>Reads what <see cref="WriteList"/> writes, as slices.</summary>
    public static bool TryReadList(ref WireReader reader, int maxCount, out ImmutableArray<ReadOnlyMemory<byte>> items)
    {
        items = [];
        return reader.TryReadLength(out var count) && count <= maxCount && TryReadItems(ref reader, count, out items);
    }

    /// <summary>Reads the items of a list whose count the caller has read, as slices.</summary>
    public static bool TryReadItems(ref WireReader reader, uint count, out ImmutableArray<ReadOnlyMemory<byte>> items)
    {
        items = [];
        // Check the count before allocating, so that a short message cannot cause a large allocation.
        if (count > (uint)(reader.Remaining / sizeof(uint)))
            return false;
        var read = count == 0 ? [] : new ReadOnlyMemory<byte>[count];
        for (var i = 0; i < read.Length; i++)
        {
            if (!reader.TryReadLength(out var length) || !reader.TryReadBytes(length, out read[i]))
                return false;
        }

        items = ImmutableCollectionsMarshal.AsImmutableArray(read);
        return true;
    }

    /// <summary>
    /// Splits the encoding of a batch into its timestamp and its requests' envelopes. The envelopes are slices of the
    /// input, and are neither parsed nor verified here.
    /// </summary>
    public static RejectReason TryRead(
        ReadOnlyMemory<byte> encoding,
        WireLimits limits,
        out Instant timestamp,
        out ImmutableArray<ReadOnlyMemory<byte>> envelopes
    )
    {
        timestamp = default;
        envelopes = [];
        var reader = new WireReader(encoding);
        if (!reader.TryReadInt64(out var microseconds) || !reader.TryReadLength(out var count))
            return RejectReason.Malformed;
        if (microseconds is < 0 or > WireLimits.MaxTimestamp)
            return RejectReason.Malformed;
        if (count > (uint)limits.MaxBatchRequests)
            return RejectReason.TooLarge;
        if (!TryReadItems(ref reader, count, out var read))
            return RejectReason.Malformed;

        if (reader.Position - HeaderBytes - (read.Length * RequestHeaderBytes) > limits.MaxBatchRequestBytes)
            return RejectReason.TooLarge;
        if (reader.Remaining > 0 && BatchOutcome.TryRead(encoding[reader.Position..], limits.MaxDraftCalls) is null)
            return RejectReason.Malformed;
        timestamp = new(microseconds);
        envelopes = read;
        return RejectReason.None;
    }

    public static Digest DigestOf(ReadOnlySpan<byte> encoding)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Domain);
        hash.AppendData(encoding);
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        hash.GetHashAndReset(bytes);
        return new(bytes);
    }
}
