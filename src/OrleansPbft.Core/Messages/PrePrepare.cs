namespace OrleansPbft.Core;

/// <summary>⟨PRE-PREPARE, v, n, d⟩ with its batch: the primary's proposal, and its own vote for it.</summary>
/// <remarks>
/// The signature covers (v, n, d). The batch travels behind it and is bound by d, so evidence stays small.
/// </remarks>
internal sealed class PrePrepare : IPeerMessage
{
    /// <summary>Describes a proposal.</summary>
    /// <param name="view">v.</param>
    /// <param name="sequence">n.</param>
    /// <param name="batch">The batch; d is its digest.</param>
    /// <param name="sender">Who signed it.</param>
    /// <param name="envelope">The authenticated bytes as received; empty in a proposal not authenticated yet.</param>
    public PrePrepare(
        View view,
        SequenceNumber sequence,
        Batch batch,
        ReplicaId sender,
        ReadOnlyMemory<byte> envelope = default
    )
    {
        View = view;
        Sequence = sequence;
        Batch = batch;
        Sender = sender;
        Envelope = envelope;
    }

    /// <summary>v.</summary>
    public View View { get; }

    /// <summary>n.</summary>
    public SequenceNumber Sequence { get; }

    /// <summary>The batch proposed.</summary>
    public Batch Batch { get; }

    /// <summary>d: the batch's digest.</summary>
    public Digest Digest => Batch.Digest;

    /// <summary>Who signed it.</summary>
    public ReplicaId Sender { get; }

    /// <summary>
    /// The authenticated bytes as received. They are relayed to peers that lack them, and are evidence if another
    /// proposal contradicts this one.
    /// </summary>
    public ReadOnlyMemory<byte> Envelope { get; }

    /// <summary>
    /// True when this replica could verify some request in it neither by its MAC nor by its signature.
    /// </summary>
    /// <remarks>
    /// This replica then votes for it only after f + 1 others sent COMMIT: one of these is correct, so f + 1 correct
    /// replicas could verify the requests.
    /// </remarks>
    public bool IsUnauthenticated { get; init; }

    /// <inheritdoc/>
    public MessageKind Kind => MessageKind.PrePrepare;

    /// <inheritdoc/>
    public int BodyBytes => MessageEncoding.ProposalBodyBytes;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Payload => Batch.Encoding;

    /// <inheritdoc/>
    public Input AsInput() => Input.Of(this);

    /// <inheritdoc/>
    public void WriteBody(ref WireWriter writer) => MessageEncoding.WriteProposal(ref writer, View, Sequence, Digest);

    /// <inheritdoc/>
    public override string ToString() =>
        $"PRE-PREPARE {View} {Sequence} d:{Digest} from {Sender} ({Batch.Requests.Length} requests)";
}
