using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The service that runs replicated grains. Each grain's state is one value of the replicated state, and each call from
/// outside one transaction.
/// </summary>
/// <param name="classes">The grains that exist.</param>
/// <param name="clock">Is told when reminders are due; null if nobody waits for them.</param>
internal sealed class ReplicatedGrainService(GrainClasses classes, ReminderClock? clock = null)
    : StateMachine<GrainCall, JsonElement>,
        ICountedService
{
    private const int MaxProblemChars = 1000; // a reminder whose result never fits would block all others

    private Action? _tellClock; // when the current call is committed

    public override string Name => "ReplicatedGrains/1";

    /// <summary>
    /// How many steps the calls of the current request took. The same at every replica, because each request begins
    /// anew.
    /// </summary>
    public int Steps { get; private set; }

    /// <summary>
    /// Is told the name and the exception of each reminder that fails, for the log. It must not throw.
    /// </summary>
    public Action<string, Exception>? OnReminderFailed { get; init; }

    public override bool Restore(StateTree state)
    {
        if (!base.Restore(state))
            return false;
        clock?.Follow(new Reminders(Values).First);
        return true;
    }

    public void BeginRequest() => Steps = 0;

    internal override void OnCommitted() => _tellClock?.Invoke();

    protected override JsonElement Apply(GrainCall command, ServiceState state, in OperationContext context)
    {
        _tellClock = null;
        if (command.Grain.Length == 0 && command.Call == nameof(GrainCall.Remind))
            return JsonSerializer.SerializeToElement(Remind(state, context), Json);
        if (command is { Grain: "", Call: nameof(GrainCall.Describe) })
        {
            // An ordered result becomes part of the state, and this one differs while the silos are replaced.
            throw new OperationRejectedException(
                "The replicas did not agree in time on which grains there are. Try again."
            );
        }

        // The replicas did not agree on the read in time, so it was ordered.
        if (IsReadOnly(command))
            return Query(command, state);
        return command.Id is null
            ? Execute(command, context)
            : new IdempotencyStore(state, context).Once(command, Execute);
    }

    private JsonElement Execute(GrainCall call, OperationContext context) =>
        Run(Values, context, context.Client, turn =>
        {
            var result = turn.Run(call);
            if (turn.Save())
                _tellClock = () => clock?.Follow(new Reminders(Values).First);
            return result;
        });

    protected override JsonElement Query(GrainCall command, ServiceState state)
    {
        if (command.Grain.Length == 0)
        {
            return command.Call == nameof(GrainCall.Describe)
                ? JsonSerializer.SerializeToElement(classes.Contracts, Json)
                : throw new OperationRejectedException("The call names no grain.");
        }

        if (command.Id is not null)
            throw new OperationRejectedException(
                $"A call id is for calls that change something. Call {command.Call} without one."
            );
        return Run(state, context: null, caller: null, turn =>
        {
            var result = turn.Run(command);
            turn.RequireReadsUnchanged();
            return result;
        });
    }

    /// <summary>Runs one transaction, with what the request has left of its steps.</summary>
    private T Run<T>(ServiceState state, OperationContext? context, ClientId? caller, Func<GrainTurn, T> run)
    {
        var count = new GrainCount(Steps);
        try
        {
            using var turn = new GrainTurn(classes, state, context, caller, count);
            return run(turn);
        }
        catch (Exception failure)
            when (!ReplicatedState.IsOfThisMachine(failure) && ExecutionScope.Current?.TakeRefusal() is { } escape)
        {
            throw count.Problem ?? escape; // the cause of whatever followed
        }
        catch (Exception failure)
            when (count.Problem is { } stopped && failure != stopped && !ReplicatedState.IsOfThisMachine(failure))
        {
            throw stopped; // a library has wrapped it
        }
        finally
        {
            Steps += count.Steps;
        }
    }

    private bool IsReadOnly(GrainCall call) =>
        call.Grain.Length == 0 || classes.Find(call.Grain)?.Find(call.Call)?.IsReadOnly == true;

    private ReminderAnswer Remind(ServiceState state, in OperationContext context)
    {
        var reminders = new Reminders(state);
        string? problem = null;
        var isDue = reminders.First?.Due <= context.Timestamp.Microseconds;
        if (isDue && reminders.First is { } due)
        {
            reminders.Cancel(due);
            if (due.After(context.Timestamp) is { } next)
                reminders.Set(next);
            try
            {
                Run(state, context, caller: null, turn =>
                {
                    turn.Remind(new(due.Grain, due.Key), due.Name);
                    return turn.Save();
                });
            }
            // Otherwise it stays due.
            catch (Exception failure)
                when (failure is not ResultTooLargeException && !ReplicatedState.IsOfThisMachine(failure))
            {
                // It has changed nothing, and must not stop the reminders after it.
                ExecutionScope.RunOutside(() =>
                    OnReminderFailed?.Invoke($"The reminder {due.Grain}/{due.Key}.{due.Name}", failure)
                );
                problem =
                    failure is OperationRejectedException
                        ? failure.Message
                        : $"{due.Grain}.{due.Name} failed with {failure.GetType().Name}.";
            }
        }

        var first = reminders.First;
        _tellClock = () => clock?.Fired(first, isDue);
        return new(first?.Due, problem?[..Math.Min(problem.Length, MaxProblemChars)]);
    }
}
