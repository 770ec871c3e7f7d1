namespace OrleansPbft.Core;

/// <summary>
/// The unit that one sequence number orders: a list of requests, and the primary's timestamp. Executing a batch without
/// requests does nothing.
/// </summary>
internal sealed class Batch
{
    public Batch(Instant timestamp, ImmutableArray<Request> requests, ReadOnlyMemory<byte> encoding, Digest digest)
    {
        Timestamp = timestamp;
        Requests = requests;
        Encoding = encoding;
        DraftDigest = Digest = digest;
        var draftBytes = BatchEncoding.DraftBytes(requests);
        if (draftBytes < encoding.Length)
        {
            Outcome = BatchOutcome.TryRead(encoding[draftBytes..], maxCalls: int.MaxValue);
            DraftDigest = BatchEncoding.DigestOf(encoding.Span[..draftBytes]);
        }
    }

    /// <summary>
    /// The primary's clock when it proposed. This value may go back from one batch to the next. So services see the
    /// agreed time instead, which is derived from these timestamps and never goes back.
    /// </summary>
    public Instant Timestamp { get; }

    /// <summary>The requests, in the order in which they execute.</summary>
    public ImmutableArray<Request> Requests { get; }

    /// <summary>The canonical bytes as sent or received, which <see cref="Digest"/> covers.</summary>
    public ReadOnlyMemory<byte> Encoding { get; }

    public Digest Digest { get; }

    /// <summary>
    /// The outcomes of the batch's grain calls, with the endorsements that prove them. Null before the replicas have
    /// run the trial, and in a batch without such calls.
    /// </summary>
    public BatchOutcome? Outcome { get; }

    /// <summary>The digest that the batch had without its <see cref="Outcome"/>.</summary>
    public Digest DraftDigest { get; }

    /// <summary>Sums the sizes of each request's outcomes, up to the last request that the outcomes reach.</summary>
    public List<int> OutcomeBytesByRequest()
    {
        var outcomes = Outcome?.Outcomes ?? [];
        List<int> sizes = [];
        for (var position = 0; position < outcomes.Length && sizes.Count < Requests.Length; )
        {
            var end = position + Requests[sizes.Count].Operations.Length;
            sizes.Add(Outcome!.SumBytes(position, end));
            position = end;
        }

        return sizes;
    }

    /// <summary>Finds an operation by its <see cref="OperationContext.Position"/>; null if the batch has fewer.</summary>
    public (Request Request, int Index)? Locate(int position)
    {
        foreach (var request in Requests)
        {
            if (position < request.Operations.Length)
                return (request, position);
            position -= request.Operations.Length;
        }

        return null;
    }
}
