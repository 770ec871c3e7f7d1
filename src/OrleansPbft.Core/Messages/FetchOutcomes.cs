namespace OrleansPbft.Core;

/// <summary>
/// ⟨FETCH-OUTCOMES, n, d, i⟩: replica i asks for the outcomes that the receiver has computed for the batch with digest
/// d, before that batch was ordered.
/// </summary>
internal sealed record FetchOutcomes(SequenceNumber Sequence, Digest Draft, ReplicaId Sender) : IPeerMessage
{
    public MessageKind Kind => MessageKind.FetchOutcomes;

    public int BodyBytes => MessageEncoding.BatchBodyBytes;

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Draft);
    }

    public override string ToString() => $"FETCH-OUTCOMES {Sequence} d:{Draft} from {Sender}";
}
