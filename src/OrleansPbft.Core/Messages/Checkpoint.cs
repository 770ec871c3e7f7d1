namespace OrleansPbft.Core;

/// <summary>
/// A CHECKPOINT message: the digest of the sender's replicated state after a sequence number. It is always signed, so
/// that it can become part of a certificate.
/// </summary>
/// <param name="Sequence">The last executed sequence number, a multiple of the checkpoint interval.</param>
/// <param name="Digest">
/// The digest of everything that is replicated: the services' data, the clients' sessions, and the configuration.
/// </param>
internal sealed record Checkpoint(SequenceNumber Sequence, Digest Digest, ReplicaId Sender) : IPeerMessage
{
    public ReadOnlyMemory<byte> Envelope { get; init; }

    public MessageKind Kind => MessageKind.Checkpoint;

    public int BodyBytes => MessageEncoding.CheckpointBodyBytes;

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Digest);
    }

    /// <summary>
    /// Compares the contents and ignores the signed bytes (<see cref="Envelope"/>), because two signatures of the same
    /// CHECKPOINT may differ.
    /// </summary>
    public bool Equals(Checkpoint? other) =>
        (Sequence, Digest, Sender) == (other?.Sequence, other?.Digest, other?.Sender);

    public override int GetHashCode() => HashCode.Combine(Sequence, Digest, Sender);

    public override string ToString() => $"CHECKPOINT {Sequence} d:{Digest} from {Sender}";
}
