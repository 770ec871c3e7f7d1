namespace OrleansPbft.Core;

/// <summary>A SUSPECT message: the sender wants a view to end, but keeps voting in that view.</summary>
/// <remarks>
/// Unless it is final, a suspicion expires after a short time, like a lease. The sender repeats it with a new timestamp
/// while the cause lasts. So replaying an old SUSPECT has no effect.
/// </remarks>
internal sealed record Suspect(View View, ReplicaId Sender) : IPeerMessage
{
    /// <summary>When the message was sent, by the sender's wall clock.</summary>
    public Instant At { get; init; }

    /// <summary>True if the sender permanently votes to end this view and all earlier views. Such a suspicion never expires.</summary>
    public bool IsFinal { get; init; }

    public MessageKind Kind => MessageKind.Suspect;

    public int BodyBytes => MessageEncoding.SuspectBodyBytes;

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(View.Number);
        writer.WriteInt64(At.Microseconds);
        writer.WriteByte(IsFinal ? (byte)1 : (byte)0);
    }

    public override string ToString() => $"SUSPECT {View}{(IsFinal ? " for good" : "")} from {Sender}";
}
