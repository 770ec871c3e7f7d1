using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Costs;

/// <summary>What PBFT needs if there are no faults, in this project's wire format (PBFT 4.2 and 4.3;
/// docs/reference/wire-format.md).</summary>
/// <remarks>
/// A batch of b requests in a cluster of n takes b requests to the primary, n - 1 PRE-PREPAREs, (n - 1)² PREPAREs from
/// the backups to all others, n(n - 1) COMMITs, and b·n replies. A replica needs no message to itself. A checkpoint
/// takes n(n - 1) CHECKPOINTs. A client signs and adds a MAC for each replica. PRE-PREPARE and CHECKPOINT are signed,
/// and every other message has its own MAC.
/// </remarks>
/// <param name="plan">The cluster.</param>
/// <param name="operationBytes">The length of the one operation in each request.</param>
/// <param name="resultsBytes">The length of the results in a reply.</param>
internal sealed class CostFormula(CostPlan plan, int operationBytes, int resultsBytes)
{
    private readonly long _n = plan.Replicas;

    /// <summary>
    /// How many message delays an answer takes: request, pre-prepare, prepare, commit and reply. If batches have
    /// several requests it is one more, because a request then waits for the batch before its own.
    /// </summary>
    public static int LatencyDelays(int batch) => batch == 1 ? 5 : 6;

    /// <summary>The cost of one batch with its requests and replies, by kind.</summary>
    public IReadOnlyDictionary<MessageKind, KindCost> OfBatch() =>
        new SortedDictionary<MessageKind, KindCost>
        {
            [MessageKind.Request] = new KindCost(1, RequestBytes, 1, _n) * plan.Batch,
            [MessageKind.PrePrepare] = new(_n - 1, (_n - 1) * PrePrepareBytes, 1, 0),
            [MessageKind.Prepare] = Votes(MessageKind.Prepare, senders: _n - 1),
            [MessageKind.Commit] = Votes(MessageKind.Commit, senders: _n),
            [MessageKind.Reply] = new KindCost(1, ReplyBytes, 0, 1) * (plan.Batch * _n),
        };

    /// <summary>The cost of one checkpoint.</summary>
    public KindCost OfCheckpoint()
    {
        var bytes = EnvelopeEncoding.SignedBytes(MessageKind.Checkpoint) + MessageEncoding.CheckpointBodyBytes;
        return new KindCost(_n - 1, (_n - 1) * bytes, 1, 0) * _n;
    }

    private long RequestBytes =>
        MessageEncoding.RequestEnvelopeBytes(1, operationBytes) + EnvelopeEncoding.AuthenticatorBytes(plan.Replicas);

    private long PrePrepareBytes =>
        EnvelopeEncoding.SignedBytes(MessageKind.PrePrepare)
        + MessageEncoding.ProposalBodyBytes
        + sizeof(uint)
        + BatchEncoding.HeaderBytes
        + (plan.Batch * (BatchEncoding.RequestHeaderBytes + RequestBytes));

    private long ReplyBytes =>
        EnvelopeEncoding.HeaderBytes(MessageKind.Reply)
        + MessageEncoding.MinReplyBodyBytes
        + resultsBytes
        + Digest.Bytes
        + EnvelopeEncoding.MacTagBytes;

    private KindCost Votes(MessageKind kind, long senders)
    {
        var bytes =
            EnvelopeEncoding.HeaderBytes(kind) + MessageEncoding.ProposalBodyBytes + EnvelopeEncoding.MacTagBytes;
        return new KindCost(1, bytes, 0, 1) * (senders * (_n - 1));
    }
}
