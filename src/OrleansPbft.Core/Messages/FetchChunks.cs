using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// ⟨FETCH-CHUNKS, n, id*, since, offset, i⟩: replica i is fetching the state at checkpoint n and asks for these chunks.
/// </summary>
/// <param name="Ids">At most <see cref="MaxIds"/>, each once. With none it only renews the lease, and has no answer.</param>
internal sealed record FetchChunks(SequenceNumber Sequence, ImmutableArray<ChunkId> Ids, ReplicaId Sender)
    : IPeerMessage
{
    /// <summary>The most chunks asked for at a time.</summary>
    public const int MaxIds = 256;

    /// <summary>The checkpoint after which the sender may need headers and change sets; at most n.</summary>
    public SequenceNumber Since { get; init; } = Sequence;

    /// <summary>How many bytes of the first chunk the sender has from this donor already.</summary>
    public int Offset { get; init; }

    public MessageKind Kind => MessageKind.FetchChunks;

    public int BodyBytes => ChunkEncoding.FetchBytes(Ids.Length);

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer) => ChunkEncoding.Write(ref writer, this);

    public override string ToString() => $"FETCH-CHUNKS {Sequence} ({Ids.Length} chunks) from {Sender}";
}
