namespace OrleansPbft.Core;

/// <summary>A PRE-PREPARE message with its batch: the primary's proposal, which also counts as the primary's vote.</summary>
/// <remarks>
/// The signature covers the view, the sequence number and the batch's digest. The batch follows the signature, so the
/// signature can be checked without the batch.
/// </remarks>
internal sealed class PrePrepare(
    View view,
    SequenceNumber sequence,
    Batch batch,
    ReplicaId sender,
    ReadOnlyMemory<byte> envelope = default
) : IPeerMessage
{
    public View View { get; } = view;

    public SequenceNumber Sequence { get; } = sequence;

    public Batch Batch { get; } = batch;

    public Digest Digest => Batch.Digest;

    public ReplicaId Sender { get; } = sender;

    /// <summary>
    /// The authenticated bytes as received. They are forwarded to peers that lack them, and are evidence if another
    /// proposal contradicts this one. Empty in a proposal that is not signed yet.
    /// </summary>
    public ReadOnlyMemory<byte> Envelope { get; } = envelope;

    /// <summary>True if the batch has a request that this replica could verify neither by its MAC nor by its signature.</summary>
    /// <remarks>
    /// This replica then votes for the batch only after f + 1 peers have sent COMMIT. One of those peers is correct, so
    /// a quorum has accepted the batch, and correct replicas have verified its requests.
    /// </remarks>
    public bool IsUnauthenticated { get; init; }

    public MessageKind Kind => MessageKind.PrePrepare;

    public int BodyBytes => MessageEncoding.ProposalBodyBytes;

    public ReadOnlyMemory<byte> Payload => Batch.Encoding;

    public void WriteBody(ref WireWriter writer) => MessageEncoding.WriteProposal(ref writer, View, Sequence, Digest);

    public override string ToString() =>
        $"PRE-PREPARE {View} {Sequence} d:{Digest} from {Sender} ({Batch.Requests.Length} requests)";
}
