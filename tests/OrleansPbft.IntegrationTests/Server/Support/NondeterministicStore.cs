using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>A key-value store that is not deterministic: each replica answers a put of "roll" at random.</summary>
internal sealed class NondeterministicStore : IStateMachine
{
    private readonly KeyValueStore _store = new();

    /// <summary>Two operations, of which the replicas answer the second differently.</summary>
    public static ReadOnlyMemory<byte>[] SecondDiffers =>
        [KeyValueOperation.Put("dice", "one"u8), KeyValueOperation.Put("dice", "roll"u8)];

    public string Name => "NondeterministicStore/1";

    public StateTable State => _store.State;

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        if (operation.EndsWith("roll"u8))
            result.Write(Guid.NewGuid().ToByteArray());
        else
            _store.Apply(operation, context, result);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => _store.Query(operation, result);

    public bool Restore(StateTable state) => _store.Restore(state);
}
