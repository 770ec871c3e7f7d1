using System.Buffers;
using OrleansPbft.Core;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>
/// A service that can be told to halt its replica on the operation <see cref="Breaking"/>. It simulates an exhausted
/// stack, which is local to one replica, unlike an operation's error that all replicas would return alike.
/// </summary>
internal sealed class FragileService(bool breaks) : IStateMachine
{
    public const byte Breaking = 13;

    public string Name => "fragile/1";

    public StateTable State { get; } = new();

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        if (breaks && operation[0] == Breaking)
            throw new InsufficientExecutionStackException();
    }

    public bool Restore(StateTable state) => true;

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) { }
}
