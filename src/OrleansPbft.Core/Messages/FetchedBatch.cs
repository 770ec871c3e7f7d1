namespace OrleansPbft.Core;

/// <summary>
/// A BATCH message, the answer to a FETCH-BATCH. The receiver checks the batch against the digest that it wants, so the
/// sender need not be trusted.
/// </summary>
internal sealed record FetchedBatch(SequenceNumber Sequence, Batch Batch, ReplicaId Sender) : IPeerMessage
{
    public MessageKind Kind => MessageKind.Batch;

    public int BodyBytes => MessageEncoding.BatchBodyBytes;

    public ReadOnlyMemory<byte> Payload => Batch.Encoding;

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Batch.Digest);
    }

    public override string ToString() => $"BATCH {Sequence} d:{Batch.Digest} from {Sender}";
}
