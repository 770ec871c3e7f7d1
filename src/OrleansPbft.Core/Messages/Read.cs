using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// ⟨READ, m, o*⟩: read-only operations that a client asks all replicas, outside any session and without ordering.
/// </summary>
/// <remarks>Immutable. A replica answers all its operations from one state.</remarks>
internal sealed class Read(
    ClientId client,
    long number,
    ImmutableArray<ReadOnlyMemory<byte>> operations,
    ReadOnlyMemory<byte> envelope
) : IClientMessage
{
    /// <summary>Whose key signed it.</summary>
    public ClientId Client { get; } = client;

    /// <summary>
    /// m, 1 or more. A client never reuses it, so an answer to an earlier read cannot pass for an answer to this one.
    /// </summary>
    public long Number { get; } = number;

    /// <summary>The operations, in order: 1 .. B of them, each opaque to the protocol.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Operations { get; } = operations;

    /// <summary>The signed envelope exactly as received.</summary>
    public ReadOnlyMemory<byte> Envelope { get; } = envelope;

    /// <inheritdoc cref="Request.KeyGeneration"/>
    public long KeyGeneration { get; init; }

    /// <summary>
    /// For a read that has waited at this replica: the highest sequence number that was prepared when it first arrived.
    /// Otherwise null. It is not part of the message.
    /// </summary>
    public SequenceNumber? WaitedFor { get; private init; }

    /// <summary>Returns a copy that has <see cref="WaitedFor"/>.</summary>
    public Read AfterWaitingFor(SequenceNumber prepared) =>
        new(Client, Number, Operations, Envelope) { KeyGeneration = KeyGeneration, WaitedFor = prepared };

    Input IMessage.AsInput() => Input.Of(this);

    public override string ToString() => $"READ {Client.ToString()[..8]}/{Number} ({Operations.Length} operations)";
}
