using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>⟨NEW-VIEW, v, S, X⟩ of the primary of v: the VIEW-CHANGEs that it gathered, and what they decide.</summary>
/// <param name="ViewChanges">S: at least q VIEW-CHANGEs for v, in ascending order of their senders.</param>
/// <param name="Decision">X, as the sender says. Every receiver decides from S itself, and must get the same.</param>
/// <param name="Envelope">
/// The signed bytes as received, kept for replicas that missed them. Empty in one's own message.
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

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer) => CertificateEncoding.Write(ref writer, this);

    /// <summary>
    /// Returns true when <paramref name="entry"/>, named by some P, did not commit before this view and never will:
    /// something else was chosen there, or nothing.
    /// </summary>
    /// <remarks>If q replicas had prepared the entry, a correct one of them would be in S,
    /// and the entry would have been chosen.</remarks>
    public bool Disproves(in LogEntry entry) =>
        entry.View < View
        && entry.Sequence > Decision.Start.Sequence
        && (entry.Sequence > Decision.Last || Decision.ReproposalAt(entry.Sequence) != entry.Digest);

    public IPeerMessage SignNested(EnvelopeWriter sign) =>
        this with
        {
            ViewChanges =
            [
                .. ViewChanges.Select(one => one.Envelope.IsEmpty ? one with { Envelope = sign(one) } : one),
            ],
        };

    public override string ToString() =>
        $"NEW-VIEW {View} of {string.Join(",", ViewChanges.Select(static one => one.Sender.Index))} {Decision} from {Sender}";
}
