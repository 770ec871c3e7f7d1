namespace OrleansPbft.Core;

/// <summary>A FETCH-CHUNKS message: the sender is fetching the state at a checkpoint, and asks for some of its chunks.</summary>
/// <param name="Ids">
/// At most <see cref="MaxIds"/> distinct chunks. A message without ids is not answered. It only asks the receiver to
/// keep that state available for longer.
/// </param>
internal sealed record FetchChunks(SequenceNumber Sequence, ImmutableArray<ChunkId> Ids, ReplicaId Sender)
    : IPeerMessage
{
    /// <summary>The most chunks asked for at a time.</summary>
    public const int MaxIds = 256;

    /// <summary>
    /// Asks the receiver to keep the <see cref="ChangeSet"/> and the <see cref="StateHeader"/> of each checkpoint after
    /// this sequence number. The sender may need them to update the data that it has from an older checkpoint. At most
    /// <see cref="Sequence"/>.
    /// </summary>
    public SequenceNumber Since { get; init; } = Sequence;

    /// <summary>How many bytes of the first chunk the sender has already received from this peer.</summary>
    public int Offset { get; init; }

    public MessageKind Kind => MessageKind.FetchChunks;

    public int BodyBytes => ChunkEncoding.FetchBytes(Ids.Length);

    public void WriteBody(ref WireWriter writer) => ChunkEncoding.Write(ref writer, this);

    public override string ToString() => $"FETCH-CHUNKS {Sequence} ({Ids.Length} chunks) from {Sender}";
}
