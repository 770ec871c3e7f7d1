namespace OrleansPbft.Core;

/// <summary>
/// A NEW-VIEW message, with which a primary begins its view. It contains the VIEW-CHANGEs that the primary gathered,
/// and the decision that follows from them: the checkpoint at which the view starts, and the batches that it proposes
/// again.
/// </summary>
/// <param name="ViewChanges">At least a quorum of VIEW-CHANGEs for this view, in ascending order of their senders.</param>
/// <param name="Decision">
/// The decision that the sender claims. Every receiver recomputes it from the VIEW-CHANGEs, and requires the same
/// result.
/// </param>
/// <param name="Envelope">
/// The signed bytes as received, kept for replicas that missed them. Empty in a message that this replica has created.
/// </param>
internal sealed record NewView(
    View View,
    ImmutableArray<ViewChange> ViewChanges,
    ViewChangeDecision Decision,
    ReplicaId Sender,
    ReadOnlyMemory<byte> Envelope = default
) : IPeerMessage
{
    public MessageKind Kind => MessageKind.NewView;

    public int BodyBytes => CertificateEncoding.BytesOf(this);

    public void WriteBody(ref WireWriter writer) => CertificateEncoding.Write(ref writer, this);

    /// <summary>
    /// Returns true if this NEW-VIEW proves that a prepared <paramref name="entry"/> of an earlier view did not commit
    /// and never will: the decision has another batch at that sequence number, or no batch.
    /// </summary>
    /// <remarks>
    /// If a quorum had prepared the entry, a correct member of that quorum would have reported it in one of the
    /// VIEW-CHANGEs, and the decision would have chosen it.
    /// </remarks>
    public bool Disproves(in LogEntry entry) =>
        entry.View < View
        && entry.Sequence > Decision.Start.Sequence
        && (entry.Sequence > Decision.Last || Decision.ReproposalAt(entry.Sequence) != entry.Digest);

    public IPeerMessage SignNested(EnvelopeWriter sign) =>
        this with
        {
            ViewChanges =
            [
                .. ViewChanges.Select(change =>
                    change.Envelope.IsEmpty ? change with { Envelope = sign(change) } : change
                ),
            ],
        };

    public override string ToString() =>
        $"NEW-VIEW {View} of {string.Join(",", ViewChanges.Select(static change => change.Sender.Index))} {Decision} from {Sender}";
}
