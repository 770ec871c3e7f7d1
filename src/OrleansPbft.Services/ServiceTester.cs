using System.Buffers;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>
/// Runs a service in a unit test, without a cluster. Each command is executed by two replicas, one of which has just
/// got the other's state. If they disagree, the service is not deterministic, and the test fails.
/// </summary>
/// <param name="create">Makes the service.</param>
/// <typeparam name="TCommand">The commands of the service.</typeparam>
/// <typeparam name="TResult">Their results.</typeparam>
public sealed class ServiceTester<TCommand, TResult>(Func<StateMachine<TCommand, TResult>> create)
    where TCommand : notnull
{
    private readonly StateMachine<TCommand, TResult> _service = create();
    private long _executed;

    /// <summary>The time that the replicas agree on for the next command.</summary>
    public DateTimeOffset Time { get; set; } = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    /// <summary>Who sends the next command.</summary>
    public ClientId Client { get; set; } = new(1);

    /// <summary>Executes a command, and returns its result.</summary>
    /// <exception cref="OperationRejectedException">The service refuses the command.</exception>
    /// <exception cref="InvalidOperationException">Two replicas would disagree.</exception>
    public TResult Submit(TCommand command)
    {
        var context = new OperationContext(
            Client,
            new((Time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond),
            new(++_executed),
            0,
            Seed: (ulong)_executed
        );
        return Run(command, (service, operation, result) => service.Apply(operation, context, result));
    }

    /// <summary>Answers a read-only command.</summary>
    /// <inheritdoc cref="Submit"/>
    public TResult Query(TCommand command) =>
        Run(command, (service, operation, result) => service.Query(operation, Client, result));

    private TResult Run(TCommand command, Action<IStateMachine, byte[], IBufferWriter<byte>> execute)
    {
        var other = create();
        if (!other.Restore(_service.State.Fork()))
            throw new InvalidOperationException(
                $"A replica of {_service.Name} cannot take over the state of another one."
            );
        var (mine, its) = (Run(_service), Run(other));
        if (mine.Result != its.Result || _service.State.Root != other.State.Root)
        {
            throw new InvalidOperationException(
                $"Two replicas of {_service.Name} would disagree on {command}. "
                    + (
                        mine.Result == its.Result
                            ? "Both answer the same, but their states differ."
                            : $"One answers {mine.Result}, and the other {its.Result}."
                    )
                    + " A service may use only the command, its state and the context: no clock, random values or fields of its own."
            );
        }

        return mine.Refusal is null ? StateMachine<TCommand, TResult>.Decode(mine.Data.Span)! : throw mine.Refusal;

        (string Result, ReadOnlyMemory<byte> Data, Exception? Refusal) Run(IStateMachine service)
        {
            var result = new ArrayBufferWriter<byte>();
            try
            {
                execute(service, StateMachine<TCommand, TResult>.Encode(command), result);
                return (
                    new OperationResult(Core.OperationStatus.Done, result.WrittenMemory).ToString(),
                    result.WrittenMemory,
                    null
                );
            }
            catch (Exception refusal) // whatever the service throws is its answer
            {
                return ($"{refusal.GetType().Name}: {refusal.Message}", default, refusal);
            }
        }
    }
}
