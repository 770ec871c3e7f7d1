namespace OrleansPbft.Core;

/// <summary>⟨HEALTH, v, e, t, H, i⟩: how replica i is, for the health checks of its peers (ADR 0051).</summary>
/// <remarks>Hosts send and read it. No rule of the protocol depends on it.</remarks>
/// <param name="View">The view that it is in or changes to.</param>
internal sealed record HealthMessage(View View, SequenceNumber LastExecuted, ReplicaId Sender) : IPeerMessage
{
    /// <summary>t, by the wall clock of i.</summary>
    public Instant At { get; init; }

    /// <summary>H: the peers whose HEALTH it has received lately.</summary>
    public ReplicaSet Hears { get; init; }

    public ReplicaCondition Condition { get; init; }

    /// <summary>True if requests have waited for a long time, and it has executed nothing meanwhile.</summary>
    public bool IsStalled { get; init; }

    /// <summary>The median time of its recent flushes; 0 if it has flushed too rarely to say.</summary>
    public long FlushMicroseconds { get; init; }

    public MessageKind Kind => MessageKind.Health;

    public int BodyBytes => MessageEncoding.HealthBodyBytes;

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(View.Number);
        writer.WriteInt64(LastExecuted.Value);
        writer.WriteInt64(At.Microseconds);
        writer.WriteInt64((long)Hears.Bits);
        writer.WriteByte((byte)Condition);
        writer.WriteByte(IsStalled ? (byte)1 : (byte)0);
        writer.WriteInt64(FlushMicroseconds);
    }

    public override string ToString() =>
        $"HEALTH {View} {Condition}{(IsStalled ? " stalled" : "")} e:{LastExecuted} hears {Hears} flush:{FlushMicroseconds}us from {Sender}";
}
