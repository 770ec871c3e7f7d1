using System.Buffers;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>
/// A service that, if told to, breaks the machine that applies the operation <see cref="Breaking"/>. This is no error
/// of the operation, which every replica would answer alike. It is an exhausted stack, which only this replica has.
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
