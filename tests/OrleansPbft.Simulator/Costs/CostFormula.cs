using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Costs;

/// <summary>What PBFT needs if there are no faults, in this project's wire format (PBFT 4.2 and 4.3;
/// docs/reference/wire-format.md).</summary>
/// <remarks>
/// A batch of b requests in a cluster of n takes b requests to the primary, n - 1 PRE-PREPAREs, (n - 1)² PREPAREs from
/// the backups to all others, n(n
/// - 1) COMMITs, and b·n replies. A replica needs no message to itself. A checkpoint takes n(n - 1) CHECKPOINTs. In
/// mode Signatures, each broadcast
/// is signed once, and the replies of a replica to one batch share a signature. In mode Macs, a client signs and adds a
/// MAC for each replica, the
/// PRE-PREPARE is signed, and every other message has its own MAC.
/// </remarks>
/// <param name="plan">The cluster.</param>
/// <param name="operationBytes">The length of the one operation in each request.</param>
/// <param name="resultsBytes">The length of the results in a reply.</param>
internal sealed class CostFormula(CostPlan plan, int operationBytes, int resultsBytes)
{
    private readonly long _n = plan.Replicas;
    private readonly bool _hasMacs = plan.Authentication == AuthenticationMode.Macs;

    /// <summary>
    /// How many message delays an answer takes: request, pre-prepare, prepare, commit and reply. If batches have
    /// several requests it is one more, because a request then waits for the batch before its own.
    /// </summary>
    public static int LatencyDelays(int batch) => batch == 1 ? 5 : 6;

    /// <summary>The cost of one batch with its requests and replies, by kind.</summary>
    public IReadOnlyDictionary<MessageKind, KindCost> OfBatch() =>
        new SortedDictionary<MessageKind, KindCost>
        {
            [MessageKind.Request] = new KindCost(1, RequestBytes, 1, _hasMacs ? _n : 0) * plan.Batch,
            [MessageKind.PrePrepare] = new(_n - 1, (_n - 1) * PrePrepareBytes, 1, 0),
            [MessageKind.Prepare] = Broadcasts(
                MessageKind.Prepare,
                MessageEncoding.ProposalBodyBytes,
                senders: _n - 1,
                _hasMacs
            ),
            [MessageKind.Commit] = Broadcasts(
                MessageKind.Commit,
                MessageEncoding.ProposalBodyBytes,
                senders: _n,
                _hasMacs
            ),
            [MessageKind.Reply] = new(
                plan.Batch * _n,
                _n * ReplyBytesOfOneReplica,
                _hasMacs ? 0 : _n,
                _hasMacs ? plan.Batch * _n : 0
            ),
        };

    /// <summary>The cost of one checkpoint.</summary>
    public KindCost OfCheckpoint() =>
        Broadcasts(MessageKind.Checkpoint, MessageEncoding.CheckpointBodyBytes, senders: _n, hasMacs: false);

    private long RequestBytes =>
        MessageEncoding.RequestEnvelopeBytes(1, operationBytes)
        + (_hasMacs ? EnvelopeEncoding.AuthenticatorBytes(plan.Replicas) : 0);

    private long PrePrepareBytes =>
        EnvelopeEncoding.SignedBytes(MessageKind.PrePrepare)
        + MessageEncoding.ProposalBodyBytes
        + sizeof(uint)
        + BatchEncoding.HeaderBytes
        + (plan.Batch * (BatchEncoding.RequestHeaderBytes + RequestBytes));

    private long TagBytes => _hasMacs ? EnvelopeEncoding.MacTagBytes : EnvelopeEncoding.SignatureTagBytes;

    /// <summary>
    /// The replies of one replica to a batch. Under a shared signature, each reply also has its place in the batch, and
    /// the hashes from there to the root.
    /// </summary>
    private long ReplyBytesOfOneReplica
    {
        get
        {
            var each =
                EnvelopeEncoding.HeaderBytes(MessageKind.Reply)
                + MessageEncoding.MinReplyBodyBytes
                + resultsBytes
                + Digest.Bytes
                + TagBytes;
            if (_hasMacs || plan.Batch == 1)
                return each * plan.Batch;
            var hashes = Enumerable
                .Range(0, plan.Batch)
                .Sum(index => (long)EnvelopeEncoding.PathLength(index, plan.Batch));
            return ((each + EnvelopeEncoding.BatchTagHeaderBytes) * plan.Batch) + (hashes * Digest.Bytes);
        }
    }

    private KindCost Broadcasts(MessageKind kind, int bodyBytes, long senders, bool hasMacs)
    {
        var messages = senders * (_n - 1);
        var bytes =
            EnvelopeEncoding.HeaderBytes(kind)
            + bodyBytes
            + (hasMacs ? EnvelopeEncoding.MacTagBytes : EnvelopeEncoding.SignatureTagBytes);
        return new(messages, messages * bytes, hasMacs ? 0 : senders, hasMacs ? messages : 0);
    }
}
