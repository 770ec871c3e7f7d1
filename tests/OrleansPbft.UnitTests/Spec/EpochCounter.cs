using System.Buffers;
using OrleansPbft.Core;

namespace OrleansPbft.Spec.Tests;

/// <summary>The smallest configuration service: each of its operations ends the epoch.</summary>
internal sealed class EpochCounter(int epoch) : IStateMachine, IConfigurationService
{
    public string Name => IConfigurationService.TableName;

    public StateTable State { get; private set; } = new();

    /// <summary>The epoch of the replica, as the replicated state tells it.</summary>
    public int Epoch => HasEnded ? Ends - 1 : Ends;

    public bool HasEnded => Ends > epoch;

    public bool IsProgramAgreed => true;

    private int Ends => State.Header is [var ends] ? ends : 0;

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
        State.SetHeader([(byte)(Ends + 1)]);

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => throw new NotSupportedException();

    public bool Restore(StateTable state)
    {
        State = state;
        return true;
    }
}
