using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// ⟨STATUS, v, g, a, h, e, p, o, z, y, i⟩: where replica i stands. Peers answer with exactly what it lacks, and tell a
/// recovering replica what it must know.
/// </summary>
/// <param name="View">The view that it is in or changes to.</param>
/// <param name="IsActive">a: whether it has the NEW-VIEW of that view; always in view 0.</param>
/// <param name="StableCheckpoint">h, its last stable checkpoint.</param>
/// <param name="LastExecuted">e, the last sequence number it executed.</param>
/// <param name="Sender">i.</param>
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

    /// <summary>p: the highest sequence number it ever prepared or executed.</summary>
    public SequenceNumber HighestPrepared { get; init; } = LastExecuted;

    /// <summary>o: the highest sequence number of its view at which it knows of a proposal.</summary>
    public SequenceNumber HighestOpen { get; init; } = LastExecuted;

    /// <summary>z: the number of its incarnation if it is recovering, 0 if it takes part.</summary>
    public long Incarnation { get; init; }

    /// <summary>
    /// y: if this answers a recovering replica, the number of the recovering replica's incarnation; otherwise 0.
    /// </summary>
    public long Echo { get; init; }

    /// <summary>True when i never heard of any other incarnation of that recovering replica than y.</summary>
    public bool Vouches { get; init; }

    /// <summary>
    /// If it vouches: for each replica, the first incarnation that i heard of, with i's own among them. 0 where it
    /// heard of none.
    /// </summary>
    public ImmutableArray<long> Incarnations { get; init; } = [];

    /// <inheritdoc/>
    public MessageKind Kind => MessageKind.Status;

    /// <inheritdoc/>
    public int BodyBytes => MessageEncoding.StatusBodyBytes + (Incarnations.Length * sizeof(long));

    /// <inheritdoc/>
    public Input AsInput() => Input.Of(this);

    /// <inheritdoc/>
    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(View.Number);
        writer.WriteInt64(ViewsGivenUp);
        writer.WriteByte(IsActive ? (byte)1 : (byte)0);
        writer.WriteInt64(StableCheckpoint.Value);
        writer.WriteInt64(LastExecuted.Value);
        writer.WriteInt64(HighestPrepared.Value);
        writer.WriteInt64(HighestOpen.Value);
        writer.WriteInt64(Incarnation);
        writer.WriteInt64(Echo);
        writer.WriteByte(Vouches ? (byte)1 : (byte)0);
        foreach (var incarnation in Incarnations)
            writer.WriteInt64(incarnation);
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"STATUS {View}{(IsActive ? "" : " changing")}{(ViewsGivenUp == 0 ? "" : $" wants {WantedView}")} h:{StableCheckpoint} e:{LastExecuted}"
        + (HighestPrepared == LastExecuted ? "" : $" p:{HighestPrepared}")
        + $"{(Incarnation == 0 ? "" : $" recovering {Incarnation}")}{(Echo == 0 ? "" : Vouches ? $" vouches for {Echo}" : $" to {Echo}")} from {Sender}";
}
