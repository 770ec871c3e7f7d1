namespace OrleansPbft.Core;

/// <summary>
/// A READ message: read-only operations that a client sends to all replicas. Unlike a REQUEST, a READ is not ordered:
/// each replica answers directly from its state.
/// </summary>
/// <remarks>The class is immutable. A replica answers all operations of one read from the same state.</remarks>
internal sealed class Read(
    ClientId client,
    long number,
    ImmutableArray<ReadOnlyMemory<byte>> operations,
    ReadOnlyMemory<byte> envelope
) : IClientMessage
{
    public ClientId Client { get; } = client;

    /// <summary>
    /// The read's number, 1 or more. A client never reuses a number, so an old answer cannot be replayed as the answer
    /// to this read.
    /// </summary>
    public long Number { get; } = number;

    /// <summary>
    /// The operations, in order: up to <see cref="ProtocolOptions.MaxOperationsPerRequest"/> of them, each opaque to the
    /// protocol.
    /// </summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Operations { get; } = operations;

    /// <summary>
    /// True for a <i>probe</i>: a READ without operations, which asks only for the replica's sequence numbers. It has the
    /// number of a read that other replicas execute.
    /// </summary>
    public bool IsProbe => Operations.IsEmpty;

    /// <summary>The signed bytes of the message, exactly as received.</summary>
    public ReadOnlyMemory<byte> Envelope { get; } = envelope;

    /// <inheritdoc cref="Request.KeyGeneration"/>
    public long KeyGeneration { get; init; }

    /// <summary>
    /// A replica may delay a read until it has executed every batch that was prepared when the read arrived. After such
    /// a delay, this is the highest sequence number of those batches. Otherwise null. It is not part of the message.
    /// </summary>
    public SequenceNumber? WaitedFor { get; private init; }

    public Read AfterWaitingFor(SequenceNumber prepared) =>
        new(Client, Number, Operations, Envelope) { KeyGeneration = KeyGeneration, WaitedFor = prepared };

    Input IMessage.AsInput() => Input.Of(this);

    public override string ToString() => $"READ {Client.ToString()[..8]}/{Number} ({Operations.Length} operations)";
}
