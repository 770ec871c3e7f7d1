namespace OrleansPbft.Core;

/// <summary>
/// ⟨CHECKPOINT, n, d, i⟩: after executing n, the replicated state of replica i has the digest d. It is always signed.
/// </summary>
/// <param name="Sequence">n, a multiple of K.</param>
/// <param name="Digest">The digest of the services' states, the sessions and the configuration.</param>
internal sealed record Checkpoint(SequenceNumber Sequence, Digest Digest, ReplicaId Sender) : IPeerMessage
{
    public ReadOnlyMemory<byte> Envelope { get; init; }

    public MessageKind Kind => MessageKind.Checkpoint;

    public int BodyBytes => MessageEncoding.CheckpointBodyBytes;

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Digest);
    }

    /// <summary>Compares what both say. Two signatures of the same CHECKPOINT may differ.</summary>
    public bool Equals(Checkpoint? other) =>
        (Sequence, Digest, Sender) == (other?.Sequence, other?.Digest, other?.Sender);

    public override int GetHashCode() => HashCode.Combine(Sequence, Digest, Sender);

    public override string ToString() => $"CHECKPOINT {Sequence} d:{Digest} from {Sender}";
}
