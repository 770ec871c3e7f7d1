namespace OrleansPbft.Core;

/// <summary>
/// ⟨DRAFT, v, n, d⟩ with its batch. A <em>draft</em> is a batch whose grain calls the primary asks replicas to run,
/// before it proposes the batch for slot n.
/// </summary>
/// <remarks>A draft is not a vote and is not journaled. Its batch has no <see cref="Batch.Outcome"/> yet.</remarks>
internal sealed record Draft(View View, SequenceNumber Sequence, Batch Batch, ReplicaId Sender) : IPeerMessage
{
    public MessageKind Kind => MessageKind.Draft;

    public int BodyBytes => MessageEncoding.ProposalBodyBytes;

    public ReadOnlyMemory<byte> Payload => Batch.Encoding;

    public void WriteBody(ref WireWriter writer) =>
        MessageEncoding.WriteProposal(ref writer, View, Sequence, Batch.Digest);

    public override string ToString() =>
        $"DRAFT {View} {Sequence} d:{Batch.Digest} from {Sender} ({Batch.Requests.Length} requests)";
}
