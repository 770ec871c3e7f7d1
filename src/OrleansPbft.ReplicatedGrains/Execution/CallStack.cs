using System.Reflection;
using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A call of a method, or a reminder.</summary>
/// <param name="Interleaves">True if it may run while another call of the grain waits.</param>
/// <param name="Sender">The grain that makes it; null if none does.</param>
internal sealed record Invocation(
    GrainClass Class,
    GrainPath Path,
    string Name,
    bool IsReadOnly,
    bool Interleaves,
    GrainPath? Sender
)
{
    public override string ToString() => $"{Path.Name}.{Name}";
}

/// <summary>
/// The running calls of a transaction. It promises that a call which throws has changed nothing, whether or not its
/// caller catches the exception, and that this exception has the same message at every replica.
/// </summary>
internal sealed class CallStack(GrainTransaction transaction, CallBudget budget, GrainOperation? operation)
{
    private const int MaxDepth = 32;
    private const int StepsPerFailure = 1000;

    private readonly List<Invocation> _running = [];
    private readonly Dictionary<GrainPath, GrainActivation> _active = [];
    private readonly List<GrainActivation> _reentered = []; // by calls that may have changed them
    private readonly HashSet<Exception> _deterministic = new(ReferenceEqualityComparer.Instance);

    /// <summary>The grain whose code runs; null if none does.</summary>
    public GrainPath? Running => _running is [.., var last] ? last.Path : null;

    /// <summary>The grain that called it.</summary>
    public GrainPath? Sender => _running is [.., var last] ? last.Sender : null;

    /// <summary>The outermost running read-only method, under which nothing may write; null if none runs.</summary>
    public Invocation? ReadOnlyMethod { get; private set; }

    /// <summary>Runs a call with a savepoint.</summary>
    /// <param name="prepare">Checks the call before the grain is loaded, and returns what invokes it.</param>
    public JsonElement Run(
        Invocation call,
        Func<Func<ReplicatedGrain, Task>> prepare,
        Func<Task, JsonElement> writeResult
    )
    {
        if (_running.Count == MaxDepth)
            throw budget.Abort($"Grains called each other {MaxDepth} times deep.");
        var trace = operation?.Trace(call.Path, call.Name, _running.Count);
        var savepoint = transaction.State.Save();
        var (reentries, outerReadOnly) = (_reentered.Count, ReadOnlyMethod);
        var (steps, depth, context) = (budget.Steps, budget.Depth, SynchronizationContext.Current);
        var defaults = transaction.EnvironmentDefaults;
        var isReentry = _active.TryGetValue(call.Path, out var grain);
        var waiting = _running.FindAll(one => one.Path == call.Path);
        _running.Add(call);
        try
        {
            var invoke = prepare();
            if (waiting.Count > 0)
                Reenter(call, waiting, grain);
            grain ??= Activate(call);
            var result = Invoke(call, grain, invoke, writeResult);
            if (isReentry && call.IsReadOnly)
                _reentered.RemoveAt(reentries);
            if (isReentry)
                return result; // the call that loaded the grain saves it
            if (grain.IsDoomed)
                throw new OperationRejectedException(
                    $"{call} cannot go on after the failure of a call that had entered {call.Path} again. Let the exception pass."
                );
            if (call.IsReadOnly && transaction.EnvironmentDefaults == defaults)
                RollBack(); // the writes of its activation, which the next call will repeat
            else
                grain.Save();
            return result;
        }
        catch (Exception problem)
        {
            RollBack();
            var failure = ToDeterministic(call.ToString(), problem);
            trace?.Error = GrainFailure.Shorten(failure.Message, GrainOperation.MaxTracedErrorChars);
            if (operation is not null && _running.Count > 1)
                operation.NestedFailure ??= ($"{call.Path}.{call.Name}", failure.InnerException ?? failure);
            budget.Charge(StepsPerFailure);
            throw failure;
        }
        finally
        {
            _running.RemoveAt(_running.Count - 1);
            if (!isReentry && _active.Remove(call.Path, out var loaded))
                loaded.Close();
            trace?.Steps = budget.Steps - steps;
            (budget.Depth, ReadOnlyMethod) = (depth, outerReadOnly);
            SynchronizationContext.SetSynchronizationContext(context); // a logger that threw may have changed it
        }

        void RollBack()
        {
            transaction.State.RollbackTo(savepoint);
            foreach (var reentered in _reentered.Skip(reentries))
                reentered.IsDoomed = true;
            _reentered.RemoveRange(reentries, _reentered.Count - reentries);
        }
    }

    /// <summary>Notes that an exception has the same message at every replica.</summary>
    public Exception MarkDeterministic(Exception exception)
    {
        _deterministic.Add(exception);
        return exception;
    }

    /// <summary>Ends the whole transaction with an exception that no grain can catch.</summary>
    /// <remarks>It never throws, because .NET would end the process for that.</remarks>
    public void Abort(Exception problem)
    {
        try
        {
            budget.Abort(ToDeterministic("The call", problem));
        }
        catch (Exception another) // an overridden member of the exception has thrown, or exceeded a limit
        {
            budget.Abort(
                ReplicatedState.IsOfThisMachine(another)
                    ? another
                    : new OperationRejectedException($"The call failed with {problem.GetType().Name}.", another)
            );
        }
    }

    private GrainActivation Activate(Invocation call)
    {
        var (outerReadOnly, reads) = (ReadOnlyMethod, transaction.EnvironmentReads);
        ReadOnlyMethod = null; // an activation may write, also in a read
        var grain = _active[call.Path] = new(transaction, call.Class, call.Path);
        if (grain.NeedsActivation)
            Await(call, ((IGrainBase)grain.Instance).OnActivateAsync(CancellationToken.None));
        ReadOnlyMethod = outerReadOnly;
        transaction.OnLoaded(reads);
        return grain;
    }

    /// <summary>Stops a cycle of calls on which Orleans would deadlock.</summary>
    private void Reenter(Invocation call, List<Invocation> waiting, GrainActivation? grain)
    {
        if (grain is null)
            throw new OperationRejectedException(
                $"{call} was called while the grain's constructor ran. Call other grains in OnActivateAsync."
            );
        if (
            !call.Class.IsReentrant
            && !call.Interleaves
            && !waiting.TrueForAll(one => one.Interleaves || (one.IsReadOnly && call.IsReadOnly))
        )
        {
            throw budget.Abort(
                $"The calls {string.Join(" > ", _running)} enter {call.Path} again before its first call has ended. Use [OneWay] for the last one, or mark {call.Class.Type.Name} [Reentrant]."
            );
        }

        _reentered.Add(grain);
    }

    private JsonElement Invoke(
        Invocation call,
        GrainActivation grain,
        Func<ReplicatedGrain, Task> invoke,
        Func<Task, JsonElement> writeResult
    )
    {
        if (!call.IsReadOnly)
            return writeResult(Await(call, invoke(grain.Instance)));
        ReadOnlyMethod ??= call;
        JsonElement result = default;
        return grain.TryRead(() => result = writeResult(Await(call, invoke(grain.Instance))))
            ? result
            : throw new OperationRejectedException(
                $"{call} is [ReadOnly], but changed its state. Remove the attribute."
            );
    }

    private Task Await(Invocation call, Task task)
    {
        if (!task.IsCompleted)
            throw budget.Abort(
                $"{call} waits for something outside. A replicated grain may only wait for other replicated grains."
            );
        // One that was never thrown comes from the grain's own Task.FromException.
        if (task.Exception?.InnerException is { } failure && (failure == budget.Thrown || !HasBeenThrown(failure)))
            _deterministic.Add(failure);
        task.GetAwaiter().GetResult(); // does not wait: it is complete, and this throws its exception
        return budget.Failure is null ? task : throw budget.Failure; // the grain may have caught it
    }

    private static bool HasBeenThrown(Exception failure) => failure.TargetSite is not null;

    /// <summary>
    /// Keeps only the type of a library's exception, because its message may differ between versions.
    /// </summary>
    private Exception ToDeterministic(string what, Exception problem)
    {
        while (problem is TargetInvocationException or AggregateException && problem.InnerException is { } inner)
            problem = inner;
        if (ReplicatedState.IsOfThisMachine(problem))
            return budget.Abort(problem);
        if ((budget.Failure ?? ExecutionScope.Current?.TakeRefusal()) is { } ended)
            return budget.Abort(ended);
        if (problem is OperationRejectedException)
            return problem;
        var isDeterministic =
            problem == budget.Thrown || _deterministic.Contains(problem) || !TypeNames.IsOfPlatform(problem.GetType());
        var message = isDeterministic
            ? GrainFailure.Shorten(problem.Message).ReplaceLineEndings("\n")
            : $"{what} failed with {problem.GetType().Name}.";
        return MarkDeterministic(GrainFailure.Copy(problem, message, transaction.Reader));
    }
}
