namespace OrleansPbft.Core;

/// <summary>A HEALTH message: the sender's condition, for the health checks of its peers.</summary>
/// <remarks>Only the monitoring code sends and reads this message. No rule of PBFT depends on it.</remarks>
/// <param name="View">The view that the sender is in or is changing to.</param>
internal sealed record HealthMessage(View View, SequenceNumber LastExecuted, ReplicaId Sender) : IPeerMessage
{
    /// <summary>When the message was sent, by the sender's wall clock.</summary>
    public Instant At { get; init; }

    /// <summary>The peers from which the sender has recently received a HEALTH.</summary>
    public ReplicaSet Hears { get; init; }

    /// <summary>
    /// The peers whose clocks are over a second ahead of the sender's. A delay cannot feign that, whereas a delayed
    /// message looks like one from a clock that is behind.
    /// </summary>
    public ReplicaSet SeesAhead { get; init; }

    public ReplicaCondition Condition { get; init; }

    /// <summary>True if requests have waited at the sender for a long time, and the sender has executed nothing meanwhile.</summary>
    public bool IsStalled { get; init; }

    /// <summary>
    /// The median time that the sender recently needed to flush its journal to disk; 0 if there were too few flushes.
    /// </summary>
    public long FlushMicroseconds { get; init; }

    public MessageKind Kind => MessageKind.Health;

    public int BodyBytes => MessageEncoding.HealthBodyBytes;

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(View.Number);
        writer.WriteInt64(LastExecuted.Value);
        writer.WriteInt64(At.Microseconds);
        writer.WriteInt64((long)Hears.Bits);
        writer.WriteByte((byte)Condition);
        writer.WriteByte(IsStalled ? (byte)1 : (byte)0);
        writer.WriteInt64(FlushMicroseconds);
        writer.WriteInt64((long)SeesAhead.Bits);
    }

    public override string ToString() =>
        $"HEALTH {View} {Condition}{(IsStalled ? " stalled" : "")} e:{LastExecuted} hears {Hears} ahead {SeesAhead} flush:{FlushMicroseconds}us from {Sender}";
}
