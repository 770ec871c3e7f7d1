namespace OrleansPbft.Core;

/// <summary>
/// ⟨OUTCOMES, n, o*, i⟩: the answer to a FETCH-OUTCOMES. The receiver checks the outcomes against the digests in an
/// <see cref="Endorsement"/>.
/// </summary>
/// <param name="Outcomes">The encoded <see cref="CallOutcome"/> of each call that replica i has finished.</param>
internal sealed record FetchedOutcomes(
    SequenceNumber Sequence,
    ImmutableArray<ReadOnlyMemory<byte>> Outcomes,
    ReplicaId Sender
) : IPeerMessage
{
    public MessageKind Kind => MessageKind.Outcomes;

    public int BodyBytes => sizeof(long);

    public ReadOnlyMemory<byte> Payload
    {
        get
        {
            var bytes = new byte[BatchEncoding.ListBytes(Outcomes)];
            var writer = new WireWriter(bytes);
            BatchEncoding.WriteList(ref writer, Outcomes);
            return bytes;
        }
    }

    public static FetchedOutcomes? TryRead(in EnvelopeFrame frame, WireLimits limits)
    {
        var reader = new WireReader(frame.Payload);
        return
            new WireReader(frame.Body).TryReadNumber(min: 1, out var sequence)
            && BatchEncoding.TryReadList(ref reader, limits.MaxDraftCalls, out var outcomes)
            && reader.Remaining == 0
            ? new(new(sequence), outcomes, frame.Replica)
            : null;
    }

    public void WriteBody(ref WireWriter writer) => writer.WriteInt64(Sequence.Value);

    public override string ToString() => $"OUTCOMES {Sequence} from {Sender} ({Outcomes.Length} calls)";
}
