namespace OrleansPbft.Core;

/// <summary>A REQUEST message, with one or more operations. It belongs to a <see cref="Session"/>.</summary>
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

    /// <summary>
    /// The operations, in order: 1 to <see cref="ProtocolOptions.MaxOperationsPerRequest"/> of them, each opaque to the
    /// protocol.
    /// </summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Operations { get; } = operations;

    /// <summary>
    /// Computes the SHA-256 of the operations: count (u32) ‖ count × (length (u32) ‖ operation). A reply contains this
    /// digest, because two different requests can have the same <see cref="Id"/>: two programs with one key may choose
    /// the same session id, and a faulty client may reuse a number.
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
    /// If the request came with a valid MAC for this replica, identifies the client's session key from which the MAC
    /// key was derived. The reply can then carry a MAC too. Otherwise 0, and the reply must be signed. The receiver
    /// sets this value, so it may differ between replicas.
    /// </summary>
    public long KeyGeneration { get; init; }

    ClientId IClientMessage.Client => Id.Client;

    Input IMessage.AsInput() => Input.Of(this);

    public override string ToString() => $"REQUEST {Id} ({Operations.Length} operations)";
}
