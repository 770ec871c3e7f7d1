using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Endorsements;

/// <summary>
/// Stands in for replicated grains: replicas try its calls before ordering, and apply the endorsed outcome (ADR 0063).
/// </summary>
/// <remarks>
/// The state is a hash of all calls so far, and each call returns the new hash. So a result shows on which state a call
/// ran. The hash is both a row and the table's header, because an outcome carries the two separately.
/// </remarks>
internal sealed class ScriptedService : IEndorsedService
{
    public const string ServiceName = "Scripted";

    private ScriptedCall _lastCall;

    /// <summary>Returns the noise: a number that enters the hash, and on which replicas may differ.</summary>
    public delegate long Script(ScriptedCall call, SequenceNumber sequence, long hashBefore);

    /// <param name="hash">The state after the call; null if the call has failed as not agreed.</param>
    public delegate void Settled(ScriptedCall call, SequenceNumber sequence, long? hash);

    /// <summary>Called each time that the replica tries a call.</summary>
    public Script OnRun { get; init; } = static (_, _, _) => 0;

    /// <summary>Called each time that the replica executes a call's batch, also when it replays its journal.</summary>
    public Settled? OnSettled { get; init; }

    public string Name => $"{ServiceName}/1";

    public StateTable State { get; private set; } = new();

    public long HashInHeader => Counter.TryRead(State.Header, out var hash) ? hash : 0;

    private static ReadOnlySpan<byte> Key => "hash"u8;

    private long HashInRow => State.Get(Key) is { } row && Counter.TryRead(row.Value.Span, out var hash) ? hash : 0;

    public static long NextHash(long before, ScriptedCall call, long noise) => Mix(Mix(before ^ call.Id) ^ noise);

    public IEndorsedService CreateRunner(ProtocolOptions options) => new ScriptedService { OnRun = OnRun };

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        _lastCall = ScriptedCall.Read(operation);
        var before = HashInRow;
        var after = Counter.Add(NextHash(before, _lastCall, OnRun(_lastCall, context.Sequence, before)));
        result.Write(after);
        State.Set(Key, after);
        State.SetHeader(after);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => result.Write(Counter.Add(HashInRow));

    public bool Restore(StateTable state)
    {
        State = state;
        return true;
    }

    public object? TakeNotes(ArrayBufferWriter<byte> notes)
    {
        notes.Write(_lastCall.Encode());
        return null;
    }

    public void OnWritten(IReadOnlyList<RowWrite> writes)
    {
        // The service caches nothing beside its table.
    }

    public void OnApplied(in OperationContext context, ReadOnlyMemory<byte> notes, object? trace) =>
        OnSettled?.Invoke(ScriptedCall.Read(notes.Span), context.Sequence, HashInRow);

    public void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context) =>
        OnSettled?.Invoke(ScriptedCall.Read(operation), context.Sequence, hash: null);

    public string Describe(ReadOnlySpan<byte> operation) => ScriptedCall.Read(operation).ToString();

    private static long Mix(long value) => unchecked((long)new Prng((ulong)value).Next());
}
