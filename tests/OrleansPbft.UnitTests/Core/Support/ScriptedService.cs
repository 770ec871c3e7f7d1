using System.Buffers;
using System.Buffers.Binary;
using OrleansPbft.Simulator;

namespace OrleansPbft.Core.Tests;

/// <summary>The smallest service whose calls need endorsements. Each call returns a hash of all calls so far.</summary>
/// <param name="noise">Enters the hash, so that replicas can differ.</param>
internal sealed class ScriptedService(long noise = 0) : IEndorsedService
{
    public string Name => "Scripted/1";

    public StateTable State { get; private set; } = new();

    private static ReadOnlySpan<byte> Key => "hash"u8;

    private long Hash => State.Get(Key) is { } row && Counter.TryRead(row.Value.Span, out var hash) ? hash : 0;

    public IEndorsedService CreateRunner(ProtocolOptions options) => new ScriptedService(noise);

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var after = Counter.Add(
            unchecked((((Hash * 31) + BinaryPrimitives.ReadInt64LittleEndian(operation)) * 31) + noise)
        );
        result.Write(after);
        State.Set(Key, after);
        State.SetHeader(after);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => result.Write(Counter.Add(Hash));

    public bool Restore(StateTable state)
    {
        State = state;
        return true;
    }

    // The service keeps nothing beside its table, so it needs no notes and no notifications.
    public object? TakeNotes(ArrayBufferWriter<byte> notes) => null;

    public void OnWritten(IReadOnlyList<RowWrite> writes) { }

    public void OnApplied(in OperationContext context, ReadOnlyMemory<byte> notes, object? trace) { }

    public void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context) { }

    public string Describe(ReadOnlySpan<byte> operation) => $"call {BinaryPrimitives.ReadInt64LittleEndian(operation)}";
}
