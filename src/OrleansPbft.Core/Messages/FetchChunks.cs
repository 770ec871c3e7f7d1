using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// ⟨FETCH-CHUNKS, n, id*, i⟩: replica i is fetching the state at checkpoint n and asks for these chunks.
/// </summary>
/// <param name="Ids">1 to <see cref="MaxIds"/> ids, each once.</param>
internal sealed record FetchChunks(SequenceNumber Sequence, ImmutableArray<PageId> Ids, ReplicaId Sender) : IPeerMessage
{
    /// <summary>The most chunks asked for at a time.</summary>
    public const int MaxIds = 256;

    public MessageKind Kind => MessageKind.FetchChunks;

    public int BodyBytes => ChunkEncoding.FetchBytes(Ids.Length);

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer) => ChunkEncoding.Write(ref writer, this);

    public override string ToString() => $"FETCH-CHUNKS {Sequence} ({Ids.Length} chunks) from {Sender}";
}
