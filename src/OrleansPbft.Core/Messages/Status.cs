namespace OrleansPbft.Core;

/// <summary>
/// ⟨STATUS, v, g, a, h, e, o, i⟩: where replica i stands. Peers answer with exactly what it lacks.
/// </summary>
/// <param name="View">The view that it is in or changes to.</param>
/// <param name="IsActive">a: whether it has the NEW-VIEW of that view; always in view 0.</param>
/// <param name="StableCheckpoint">h, its last stable checkpoint.</param>
/// <param name="LastExecuted">e, the last sequence number it executed.</param>
internal sealed record Status(
    View View,
    bool IsActive,
    SequenceNumber StableCheckpoint,
    SequenceNumber LastExecuted,
    ReplicaId Sender
) : IPeerMessage
{
    /// <summary>g: how many views it has given up, from v on.</summary>
    public long ViewsGivenUp { get; init; }

    /// <summary>The first view that it has not given up.</summary>
    public View WantedView => new(View.Number + ViewsGivenUp);

    /// <summary>o: the highest sequence number of its view at which it knows of a proposal.</summary>
    public SequenceNumber HighestOpen { get; init; } = LastExecuted;

    public MessageKind Kind => MessageKind.Status;

    public int BodyBytes => MessageEncoding.StatusBodyBytes;

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(View.Number);
        writer.WriteInt64(ViewsGivenUp);
        writer.WriteByte(IsActive ? (byte)1 : (byte)0);
        writer.WriteInt64(StableCheckpoint.Value);
        writer.WriteInt64(LastExecuted.Value);
        writer.WriteInt64(HighestOpen.Value);
    }

    public override string ToString() =>
        $"STATUS {View}{(IsActive ? "" : " changing")}{(ViewsGivenUp == 0 ? "" : $" wants {WantedView}")} "
        + $"h:{StableCheckpoint} e:{LastExecuted} from {Sender}";
}
