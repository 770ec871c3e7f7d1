using System.Buffers;

namespace OrleansPbft.Tests;

/// <summary>A service that adds a row for each operation, with the operation as its key and a drawn value.</summary>
/// <param name="draw">Gives the value, which is also the result. It is called after a first write.</param>
internal sealed class Lottery(Func<byte[]> draw) : IStateMachine
{
    public string Name => "Lottery/1";

    public StateTable State { get; private set; } = new();

    /// <summary>The most rows that <see cref="Restore"/> accepts.</summary>
    public int MaxRows { get; init; } = int.MaxValue;

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        if (State.Find(operation) is null)
        {
            State.Set(operation, []);
            State.Set(operation, draw());
        }

        Query(operation, result);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        result.Write(State.Find(operation)!.Value.AsSpan());

    public bool Restore(StateTable state)
    {
        if (state.Count > MaxRows)
            return false;
        State = state;
        return true;
    }
}
