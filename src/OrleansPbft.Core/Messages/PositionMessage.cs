namespace OrleansPbft.Core;

/// <summary>A POSITION message, from which a replica learns that its journal is an older copy.</summary>
/// <param name="Own">
/// The sender's position, which the receiver should keep; null until the sender has checked what the receiver keeps now.
/// </param>
/// <param name="Kept">The receiver's position that the sender keeps; null if it has none.</param>
internal sealed record PositionMessage(SignedPosition? Own, SignedPosition? Kept, ReplicaId Sender) : IPeerMessage
{
    public const int Bytes = 2 * SignedPosition.Bytes;

    public MessageKind Kind => MessageKind.Position;

    public int BodyBytes => Bytes;

    public static PositionMessage? TryRead(in EnvelopeFrame frame)
    {
        var reader = new WireReader(frame.Body);
        return
            SignedPosition.TryRead(ref reader, out var own)
            && SignedPosition.TryRead(ref reader, out var kept)
            && reader.Remaining == 0
            ? new(own, kept, frame.Replica)
            : null;
    }

    public void WriteBody(ref WireWriter writer)
    {
        SignedPosition.Write(ref writer, Own);
        SignedPosition.Write(ref writer, Kept);
    }

    public override string ToString() => $"POSITION own:[{Own?.Position}] kept:[{Kept?.Position}] from {Sender}";
}
