using System.Buffers;
using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// ⟨REQUEST, s, m, o*⟩: one numbered request of one client session, carrying a bundle of 1 .. B operations.
/// </summary>
/// <remarks>
/// Immutable. Peers digest and verify <see cref="Envelope"/>, the bytes that the client signed, never a re-encoding.
/// </remarks>
internal sealed class Request(
    RequestId id,
    ImmutableArray<ReadOnlyMemory<byte>> operations,
    ReadOnlyMemory<byte> envelope
) : IClientMessage
{
    public RequestId Id { get; } = id;

    /// <summary>The bundle, in order: 1 .. B operations, each opaque to the protocol.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Operations { get; } = operations;

    /// <summary>
    /// SHA-256 of the bundle: count (u32) ‖ count × (length (u32) ‖ operation). A reply names it, because
    /// <see cref="Id"/> can come twice: two programs with one key may draw the same session, and a faulty client may
    /// use a number twice.
    /// </summary>
    public Digest ComputeDigest()
    {
        var length = sizeof(uint);
        foreach (var operation in Operations)
            length += sizeof(uint) + operation.Length;
        var rented = ArrayPool<byte>.Shared.Rent(length);
        var writer = new WireWriter(rented);
        MessageEncoding.WriteOperations(ref writer, Operations.AsSpan());
        var digest = Digest.Of(rented.AsSpan(0, length));
        ArrayPool<byte>.Shared.Return(rented);
        return digest;
    }

    /// <summary>The signed envelope exactly as received.</summary>
    public ReadOnlyMemory<byte> Envelope { get; } = envelope;

    /// <summary>
    /// The generation of the client's session key, if the request came with a good MAC for this replica: the answer can
    /// use the same key. 0 if the answer must be signed. Only this replica knows it; it is not part of the message.
    /// </summary>
    public long KeyGeneration { get; init; }

    ClientId IClientMessage.Client => Id.Client;

    Input IMessage.AsInput() => Input.Of(this);

    public override string ToString() => $"REQUEST {Id} ({Operations.Length} operations)";
}
