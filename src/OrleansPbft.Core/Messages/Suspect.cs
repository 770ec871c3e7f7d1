namespace OrleansPbft.Core;

/// <summary>
/// ⟨SUSPECT, v, t, g, i⟩: at time t, replica i finds that view v does not work. It goes on working in the view.
/// </summary>
/// <remarks>
/// A suspicion is a lease, unless it is final. The replica repeats it with a later t while the cause lasts, and each
/// message counts only for a short while. So an old one is worth nothing.
/// </remarks>
internal sealed record Suspect(View View, ReplicaId Sender) : IPeerMessage
{
    /// <summary>t, by the wall clock of i.</summary>
    public Instant At { get; init; }

    /// <summary>g: true when i has given up v and all views before it, for good.</summary>
    public bool IsFinal { get; init; }

    public MessageKind Kind => MessageKind.Suspect;

    public int BodyBytes => MessageEncoding.SuspectBodyBytes;

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(View.Number);
        writer.WriteInt64(At.Microseconds);
        writer.WriteByte(IsFinal ? (byte)1 : (byte)0);
    }

    public override string ToString() => $"SUSPECT {View}{(IsFinal ? " for good" : "")} from {Sender}";
}
