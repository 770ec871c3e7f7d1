using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>A page of a state, or its header.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Bytes">Its bytes. They are checked against their digest, so the sender need not be trusted.</param>
internal readonly record struct Chunk(PageId Id, ReadOnlyMemory<byte> Bytes);

/// <summary>
/// ⟨CHUNKS, n, chunk*, i⟩: replica i's answer to a FETCH-CHUNKS. It holds as many of the chunks that it has as
/// fit.
/// </summary>
/// <param name="Sequence">n.</param>
/// <param name="Items">The chunks.</param>
/// <param name="Sender">i.</param>
internal sealed record Chunks(SequenceNumber Sequence, ImmutableArray<Chunk> Items, ReplicaId Sender) : IPeerMessage
{
    /// <summary>Once an answer has this many bytes, no further chunk is added. A single chunk may be larger.</summary>
    public const int BytesAim = 256 << 10;

    /// <inheritdoc/>
    public MessageKind Kind => MessageKind.Chunks;

    /// <inheritdoc/>
    public int BodyBytes => ChunkEncoding.ChunksBytes(this);

    /// <inheritdoc/>
    public Input AsInput() => Input.Of(this);

    /// <inheritdoc/>
    public void WriteBody(ref WireWriter writer) => ChunkEncoding.Write(ref writer, this);

    /// <inheritdoc/>
    public override string ToString() => $"CHUNKS {Sequence} ({Items.Length} chunks) from {Sender}";
}
