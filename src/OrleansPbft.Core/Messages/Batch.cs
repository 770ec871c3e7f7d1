using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// The unit that one sequence number orders: a list of requests, and the primary's timestamp. Executing a batch without
/// requests does nothing.
/// </summary>
internal sealed class Batch(
    Instant timestamp,
    ImmutableArray<Request> requests,
    ReadOnlyMemory<byte> encoding,
    Digest digest
)
{
    /// <summary>
    /// The primary's clock when it proposed. This value may go back from one batch to the next. So services see the
    /// agreed time instead, which is derived from these timestamps and never goes back.
    /// </summary>
    public Instant Timestamp { get; } = timestamp;

    /// <summary>The requests, in the order in which they execute.</summary>
    public ImmutableArray<Request> Requests { get; } = requests;

    /// <summary>The canonical bytes as sent or received, which <see cref="Digest"/> covers.</summary>
    public ReadOnlyMemory<byte> Encoding { get; } = encoding;

    public Digest Digest { get; } = digest;

    /// <summary>
    /// The results and writes of the batch's grain calls, with the signatures that prove them. Null before the replicas
    /// have tried the calls, and in a batch without such calls.
    /// </summary>
    public BatchOutcome? Outcome { get; } =
        BatchOutcome.TryRead(encoding[DraftBytes(requests, encoding)..], requests.Length);

    /// <summary>The digest that the batch had without its <see cref="Outcome"/>.</summary>
    public Digest DraftDigest { get; } =
        DraftBytes(requests, encoding) is var bytes && bytes < encoding.Length
            ? BatchEncoding.DigestOf(encoding.Span[..bytes])
            : digest;

    private static int DraftBytes(ImmutableArray<Request> requests, ReadOnlyMemory<byte> encoding)
    {
        var bytes = BatchEncoding.HeaderBytes;
        foreach (var request in requests)
            bytes += BatchEncoding.RequestHeaderBytes + request.Envelope.Length;
        return Math.Min(bytes, encoding.Length);
    }
}
