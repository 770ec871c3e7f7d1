namespace OrleansPbft.Core;

/// <summary>⟨FETCH-BATCH, n, d, i⟩: replica i lacks the batch with the digest d at n.</summary>
/// <param name="Sequence">n.</param>
/// <param name="Digest">d.</param>
/// <param name="Sender">i.</param>
internal sealed record FetchBatch(SequenceNumber Sequence, Digest Digest, ReplicaId Sender) : IPeerMessage
{
    /// <summary>The d that asks the primary for whatever it has proposed at n.</summary>
    public static Digest AnyProposal => Digest.Zero;

    /// <inheritdoc/>
    public MessageKind Kind => MessageKind.FetchBatch;

    /// <inheritdoc/>
    public int BodyBytes => MessageEncoding.BatchBodyBytes;

    /// <inheritdoc/>
    public Input AsInput() => Input.Of(this);

    /// <inheritdoc/>
    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Digest);
    }

    /// <inheritdoc/>
    public override string ToString() => $"FETCH-BATCH {Sequence} d:{Digest} from {Sender}";
}
