using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>A page of a state, or its header.</summary>
/// <param name="Bytes">Its bytes. They are checked against their digest, so the sender need not be trusted.</param>
internal readonly record struct Chunk(PageId Id, ReadOnlyMemory<byte> Bytes);

/// <summary>
/// ⟨CHUNKS, n, chunk*, i⟩: replica i's answer to a FETCH-CHUNKS. It holds as many of the chunks that it has as
/// fit.
/// </summary>
internal sealed record Chunks(SequenceNumber Sequence, ImmutableArray<Chunk> Items, ReplicaId Sender) : IPeerMessage
{
    /// <summary>Once an answer has this many bytes, no further chunk is added. A single chunk may be larger.</summary>
    public const int TargetBytes = 256 << 10;

    public MessageKind Kind => MessageKind.Chunks;

    public int BodyBytes => ChunkEncoding.ChunksBytes(this);

    public Input AsInput() => Input.Of(this);

    public void WriteBody(ref WireWriter writer) => ChunkEncoding.Write(ref writer, this);

    public override string ToString() => $"CHUNKS {Sequence} ({Items.Length} chunks) from {Sender}";
}
