namespace OrleansPbft.Core;

/// <summary>⟨FETCH-BATCH, n, d, i⟩: replica i lacks the batch with the digest d at n.</summary>
internal sealed record FetchBatch(SequenceNumber Sequence, Digest Digest, ReplicaId Sender) : IPeerMessage
{
    /// <summary>The d that asks the primary for whatever it has proposed at n.</summary>
    public static Digest AnyProposal => Digest.Zero;

    public MessageKind Kind => MessageKind.FetchBatch;

    public int BodyBytes => MessageEncoding.BatchBodyBytes;

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Digest);
    }

    public override string ToString() => $"FETCH-BATCH {Sequence} d:{Digest} from {Sender}";
}
