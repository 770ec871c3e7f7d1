namespace OrleansPbft.Core;

/// <summary>A STATUS message: the sender's view and progress. Peers answer by resending the messages that the sender lacks.</summary>
/// <param name="View">The view that the sender is in or is changing to.</param>
/// <param name="IsActive">True if the sender has the NEW-VIEW of that view. Always true in view 0.</param>
internal sealed record Status(
    View View,
    bool IsActive,
    SequenceNumber StableCheckpoint,
    SequenceNumber LastExecuted,
    ReplicaId Sender
) : IPeerMessage
{
    /// <summary>How many views the sender has given up, counted from its current view.</summary>
    public long ViewsGivenUp { get; init; }

    /// <summary>The first view that the sender has not given up.</summary>
    public View WantedView => new(View.Number + ViewsGivenUp);

    /// <summary>The highest sequence number at which the sender knows of a proposal in its view.</summary>
    public SequenceNumber HighestOpen { get; init; } = LastExecuted;

    public MessageKind Kind => MessageKind.Status;

    public int BodyBytes => MessageEncoding.StatusBodyBytes;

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
