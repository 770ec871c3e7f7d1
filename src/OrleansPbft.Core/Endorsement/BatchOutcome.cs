namespace OrleansPbft.Core;

/// <summary>The outcomes of a batch's grain calls, and the endorsements that prove them.</summary>
/// <remarks>Encoded: base ‖ fails next (u8) ‖ the list of outcomes ‖ the list of endorsements.</remarks>
/// <param name="Base">The <see cref="ReplicatedState.OutcomeChain"/> before the calls' trial.</param>
/// <param name="Outcomes">The encoded <see cref="CallOutcome"/> of the batch's first calls; empty for a skipped call.</param>
/// <param name="FailsNext">True if the call after those fails: see <see cref="StatusOfFailure"/>.</param>
/// <param name="Endorsements">Signed envelopes, in ascending order of their senders.</param>
internal sealed record BatchOutcome(
    Digest Base,
    ImmutableArray<ReadOnlyMemory<byte>> Outcomes,
    bool FailsNext,
    ImmutableArray<ReadOnlyMemory<byte>> Endorsements
)
{
    /// <summary>The size without any outcomes and endorsements.</summary>
    public const int MinBytes = Digest.Bytes + sizeof(byte) + (2 * sizeof(uint));

    private StrongBox<Digest>? _chain; // a reference, so that threads may race to set it

    public int EncodedBytes =>
        Digest.Bytes + sizeof(byte) + BatchEncoding.ListBytes(Outcomes) + BatchEncoding.ListBytes(Endorsements);

    /// <summary>The rows that the calls have written, in order. Only for an outcome that is proven.</summary>
    public IEnumerable<RowWrite> Writes =>
        Outcomes
            .Where(static outcome => !outcome.IsEmpty)
            .SelectMany(static outcome => CallOutcome.Read(outcome).Writes);

    /// <summary>Extends a hash chain by each outcome in turn, and returns the last digest.</summary>
    public static Digest ChainOf(Digest start, IEnumerable<ReadOnlyMemory<byte>> outcomes) =>
        outcomes.Aggregate(start, static (chain, outcome) => Endorsement.Extend(chain, outcome.Span));

    /// <summary>Reads what follows the requests of a batch; null if that is malformed.</summary>
    public static BatchOutcome? TryRead(ReadOnlyMemory<byte> bytes, int maxCalls)
    {
        var reader = new WireReader(bytes);
        return
            reader.TryReadDigest(out var basis)
            && reader.TryReadByte(out var failsNext)
            && failsNext <= 1
            && BatchEncoding.TryReadList(ref reader, maxCalls - failsNext, out var outcomes)
            && BatchEncoding.TryReadList(ref reader, ClusterSize.MaxReplicas, out var endorsements)
            && reader.Remaining == 0
            ? new(basis, outcomes, failsNext == 1, endorsements)
            : null;
    }

    /// <summary>Sums the sizes of the outcomes from one position up to another, which may be beyond the last.</summary>
    public int SumBytes(int start, int end)
    {
        var bytes = 0;
        for (var position = start; position < Math.Min(end, Outcomes.Length); position++)
            bytes += Outcomes[position].Length;
        return bytes;
    }

    /// <summary>Returns true if a batch has no outcome, or if its endorsements prove the outcome.</summary>
    /// <remarks>
    /// This needs no state, so a replica that lags can still vote. Grain calls without an outcome are not executed, so
    /// a primary that omits outcomes gains no more than by omitting the requests.
    /// </remarks>
    /// <param name="verify">Verifies the signature and the epoch of an endorsement.</param>
    public static bool IsProven(Batch batch, SequenceNumber sequence, WireLimits limits, FrameVerifier verify)
    {
        if (batch.Outcome is not { } outcome)
            return true;
        if (
            outcome.Outcomes.Length + (outcome.FailsNext ? 1 : 0)
            > batch.Requests.Sum(static request => request.Operations.Length)
        )
            return false;
        var endorsements = outcome.ReadEndorsements(limits, verify);

        // Every endorsement must be about this slot, these requests and this state, and must have these outcomes.
        return endorsements is not null
            && endorsements.TrueForAll(endorsement =>
                endorsement.Sequence == sequence
                && endorsement.Draft == batch.DraftDigest
                && endorsement.Base == outcome.Base
                && endorsement.After(outcome.Outcomes.Length) == outcome.Chain
            )
            && (
                outcome.FailsNext
                    ? Verdict.ProvesFailure(new(limits.Replicas), endorsements, outcome.Outcomes.Length)
                    : endorsements.Count >= new ClusterSize(limits.Replicas).WeakQuorum
            );
    }

    /// <summary>The digest of the hash chain that begins at <see cref="Base"/> and covers all outcomes.</summary>
    public Digest Chain => (_chain ??= new(ChainOf(Base, Outcomes))).Value;

    /// <summary>Explains why the call after the outcomes fails.</summary>
    /// <remarks>This is a hint. A faulty signer can turn either status into the other, but cannot cause the failure.</remarks>
    public ExecutionStatus StatusOfFailure(ProtocolOptions options) =>
        ReadEndorsements(new(options), static (in _) => true)
            ?.Count(endorsement => endorsement.Chain.Length > Outcomes.Length) >= options.Cluster.WeakQuorum
            ? ExecutionStatus.NotAgreed
            : ExecutionStatus.NotFinished;

    /// <summary>Reads the endorsements; null unless all are valid, and of distinct replicas.</summary>
    public List<Endorsement>? ReadEndorsements(WireLimits limits, FrameVerifier verify)
    {
        List<Endorsement> endorsements = [];
        foreach (var envelope in Endorsements)
        {
            if (
                EnvelopeFrame.TryRead(envelope, limits, out var frame) != RejectReason.None
                || frame.Kind != MessageKind.Endorsement
                || endorsements.LastOrDefault()?.Sender.Index >= frame.Replica.Index
                || !verify(frame)
                || Endorsement.TryRead(frame) is not { } endorsement
            )
                return null;
            endorsements.Add(endorsement);
        }

        return endorsements;
    }

    public void Write(ref WireWriter writer)
    {
        writer.WriteDigest(Base);
        writer.WriteByte(FailsNext ? (byte)1 : (byte)0);
        BatchEncoding.WriteList(ref writer, Outcomes);
        BatchEncoding.WriteList(ref writer, Endorsements);
    }
}
