namespace OrleansPbft.Core;

/// <summary>⟨PRE-PREPARE, v, n, d⟩ with its batch: the primary's proposal, and its own vote for it.</summary>
/// <remarks>
/// The signature covers (v, n, d). The batch travels behind it and is bound by d, so evidence stays small.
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
    /// The authenticated bytes as received. They are relayed to peers that lack them, and are evidence if another
    /// proposal contradicts this one. Empty in a proposal that is not signed yet.
    /// </summary>
    public ReadOnlyMemory<byte> Envelope { get; } = envelope;

    /// <summary>
    /// True when this replica could verify some request in it neither by its MAC nor by its signature.
    /// </summary>
    /// <remarks>
    /// This replica then votes for it only after f + 1 others sent COMMIT: one of these is correct, so f + 1 correct
    /// replicas could verify the requests.
    /// </remarks>
    public bool IsUnauthenticated { get; init; }

    public MessageKind Kind => MessageKind.PrePrepare;

    public int BodyBytes => MessageEncoding.ProposalBodyBytes;

    public ReadOnlyMemory<byte> Payload => Batch.Encoding;

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer) => MessageEncoding.WriteProposal(ref writer, View, Sequence, Digest);

    public override string ToString() =>
        $"PRE-PREPARE {View} {Sequence} d:{Digest} from {Sender} ({Batch.Requests.Length} requests)";
}
