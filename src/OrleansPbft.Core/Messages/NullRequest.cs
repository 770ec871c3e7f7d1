namespace OrleansPbft.Core;

/// <summary>⟨NULL-REQUEST, n, i⟩: replica i asks that all slots up to n be decided, if necessary with empty batches.</summary>
internal sealed record NullRequest(SequenceNumber Sequence, ReplicaId Sender) : IPeerMessage
{
    public MessageKind Kind => MessageKind.NullRequest;

    public int BodyBytes => sizeof(long);

    public static NullRequest? TryRead(in EnvelopeFrame frame)
    {
        var reader = new WireReader(frame.Body);
        return reader.TryReadNumber(min: 1, out var sequence) && reader.Remaining == 0
            ? new(new(sequence), frame.Replica)
            : null;
    }

    public void WriteBody(ref WireWriter writer) => writer.WriteInt64(Sequence.Value);

    public override string ToString() => $"NULL-REQUEST {Sequence} from {Sender}";
}
