namespace OrleansPbft.Core;

/// <summary>A FETCH-BATCH message: the sender asks for the batch with this sequence number and digest.</summary>
internal sealed record FetchBatch(SequenceNumber Sequence, Digest Digest, ReplicaId Sender) : IPeerMessage
{
    /// <summary>The digest that asks the primary for whichever batch it has proposed at the sequence number.</summary>
    public static Digest AnyProposal => Digest.Zero;

    public MessageKind Kind => MessageKind.FetchBatch;

    public int BodyBytes => MessageEncoding.BatchBodyBytes;

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Digest);
    }

    public override string ToString() => $"FETCH-BATCH {Sequence} d:{Digest} from {Sender}";
}
