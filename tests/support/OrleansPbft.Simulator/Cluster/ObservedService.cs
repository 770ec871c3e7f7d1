using System.Buffers;
using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>A service that reports what it applies, and whose state can be made corrupt.</summary>
internal sealed class ObservedService(IStateMachine service, ObservedService.Applied applied) : IStateMachine
{
    public delegate void Applied(in OperationContext context, ReadOnlySpan<byte> operation);

    /// <summary>True while the state does not match the operations.</summary>
    public bool IsCorrupted { get; private set; }

    /// <summary>How often the service has restored a state.</summary>
    public int Restores { get; private set; }

    public string Name => service.Name;

    public StateTable State
    {
        get
        {
            if (IsCorrupted)
                service.State.Set("corrupted"u8, "corrupted"u8);
            return service.State;
        }
    }

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        applied(context, operation);
        service.Apply(operation, context, result);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => service.Query(operation, result);

    public bool Restore(StateTable state)
    {
        if (!service.Restore(state))
            return false;
        IsCorrupted = false;
        Restores++;
        return true;
    }

    /// <summary>Makes the state corrupt, until a state is restored.</summary>
    public void Corrupt() => IsCorrupted = true;
}
