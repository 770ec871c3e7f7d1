using System.Reflection;
using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A call of a method, or a reminder.</summary>
/// <param name="Class">The class of the called grain.</param>
/// <param name="Path">The called grain.</param>
/// <param name="Name">The name of the method or reminder.</param>
/// <param name="IsReadOnly">True if it must change nothing.</param>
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
internal sealed class CallStack(GrainTransaction transaction, GrainCount count, GrainOperation? operation)
{
    private const int MaxDepth = 32;
    private const int StepsOfFailure = 1000;

    private readonly List<Invocation> _running = [];
    private readonly Dictionary<GrainPath, GrainActivation> _active = [];
    private readonly List<GrainActivation> _reentered = []; // by calls that may have changed them
    private readonly HashSet<Exception> _agreed = new(ReferenceEqualityComparer.Instance);

    /// <summary>The grain whose code runs; null if none does.</summary>
    public GrainPath? Running => _running is [.., var last] ? last.Path : null;

    /// <summary>The grain that called it.</summary>
    public GrainPath? Sender => _running is [.., var last] ? last.Sender : null;

    /// <summary>The outermost read-only method that is running, under which nothing may write; null if there is none.</summary>
    public Invocation? ReadOnlyMethod { get; private set; }

    /// <summary>Runs a call with a savepoint.</summary>
    /// <param name="call">The call.</param>
    /// <param name="prepare">Checks the call before the grain is loaded, and returns what invokes it.</param>
    /// <param name="writeResult">Writes the result of the completed task.</param>
    public JsonElement Run(
        Invocation call,
        Func<Func<ReplicatedGrain, Task>> prepare,
        Func<Task, JsonElement> writeResult
    )
    {
        if (_running.Count == MaxDepth)
            throw count.End($"Grains called each other {MaxDepth} times deep.");
        var trace = operation?.Trace(call.Path, call.Name, _running.Count);
        var (savepoint, reentries, reader) = (transaction.State.Save(), _reentered.Count, ReadOnlyMethod);
        var (steps, methods, context) = (count.Steps, count.Depth, SynchronizationContext.Current);
        var defaults = transaction.VaryingDefaults;
        var isReentry = _active.TryGetValue(call.Path, out var grain);
        var waiting = _running.FindAll(one => one.Path == call.Path);
        _running.Add(call);
        try
        {
            var invoke = prepare();
            if (waiting.Count > 0)
                Reenter(
                    call,
                    waiting,
                    grain
                        ?? throw new OperationRejectedException(
                            $"{call} was called while the grain's constructor ran. Call other grains in OnActivateAsync."
                        )
                );
            var result = Invoke(call, grain ??= Activate(call), invoke, writeResult);
            if (isReentry && call.IsReadOnly)
                _reentered.RemoveAt(reentries);
            if (isReentry)
                return result; // the call that loaded the grain saves it
            if (grain.IsDoomed)
                throw new OperationRejectedException(
                    $"{call} cannot go on after the failure of a call that had entered {call.Path} again. Let the exception pass."
                );
            if (call.IsReadOnly && transaction.VaryingDefaults == defaults)
                RollBack(); // what its activation did, which the next call will do alike
            else
                grain.Save();
            return result;
        }
        catch (Exception problem)
        {
            RollBack();
            var failure = ToAgreed(call.ToString(), problem);
            trace?.Error = GrainFailure.Shorten(failure.Message, GrainOperation.MaxTracedChars);
            if (operation is not null && _running.Count > 1)
                operation.NestedFailure ??= ($"{call.Path}.{call.Name}", failure.InnerException ?? failure);
            count.Take(StepsOfFailure);
            throw failure;
        }
        finally
        {
            _running.RemoveAt(_running.Count - 1);
            if (!isReentry && _active.Remove(call.Path, out var loaded))
                loaded.Close();
            trace?.Steps = count.Steps - steps;
            (count.Depth, ReadOnlyMethod) = (methods, reader);
            SynchronizationContext.SetSynchronizationContext(context); // a logger that threw may have left another one
        }

        void RollBack()
        {
            transaction.State.RollbackTo(savepoint);
            for (; _reentered.Count > reentries; _reentered.RemoveAt(_reentered.Count - 1))
                _reentered[^1].IsDoomed = true;
        }
    }

    /// <summary>Notes that an exception has the same message at every replica.</summary>
    public Exception Agree(Exception exception)
    {
        _agreed.Add(exception);
        return exception;
    }

    /// <summary>Ends the whole transaction with an exception that no grain can catch.</summary>
    /// <remarks>It never throws, because .NET would end the process for that.</remarks>
    public void Abort(Exception problem)
    {
        try
        {
            count.End(ToAgreed("The call", problem));
        }
        catch (Exception another) // the exception's own code has failed, or has reached a limit
        {
            count.End(
                ReplicatedState.IsOfThisMachine(another)
                    ? another
                    : new OperationRejectedException($"The call failed with {problem.GetType().Name}.", another)
            );
        }
    }

    private GrainActivation Activate(Invocation call)
    {
        var (reader, reads) = (ReadOnlyMethod, transaction.VaryingReads);
        ReadOnlyMethod = null; // an activation may write, also in a read
        var grain = _active[call.Path] = new(transaction, call.Class, call.Path);
        if (grain.NeedsActivation)
            Await(call, ((IGrainBase)grain.Instance).OnActivateAsync(CancellationToken.None));
        ReadOnlyMethod = reader;
        transaction.OnLoaded(reads);
        return grain;
    }

    /// <summary>Orleans would let a cycle wait for ever, unless the grain or one of the two methods allows it.</summary>
    private void Reenter(Invocation call, List<Invocation> waiting, GrainActivation grain)
    {
        if (
            !call.Class.IsReentrant
            && !call.Interleaves
            && !waiting.TrueForAll(one => one.Interleaves || (one.IsReadOnly && call.IsReadOnly))
        )
        {
            throw count.End(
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
            throw count.End(
                $"{call} waits for something outside. A replicated grain may only wait for other replicated grains."
            );
        // One that was never thrown comes from the grain's own Task.FromException.
        if (task.Exception?.InnerException is { } failure && (failure == count.Thrown || !HasBeenThrown(failure)))
            _agreed.Add(failure);
        task.GetAwaiter().GetResult(); // does not wait: it is complete, and this throws its exception
        return count.Problem is null ? task : throw count.Problem; // the grain may have caught it
    }

    private static bool HasBeenThrown(Exception failure) => failure.TargetSite is not null;

    /// <summary>A library may word its messages differently in each version, so only the type of its exceptions is kept.</summary>
    private Exception ToAgreed(string what, Exception problem)
    {
        while (problem is TargetInvocationException or AggregateException && problem.InnerException is { } inner)
            problem = inner;
        if (ReplicatedState.IsOfThisMachine(problem))
            return count.End(problem);
        if ((count.Problem ?? ExecutionScope.Current?.TakeRefusal()) is { } ended)
            return count.End(ended);
        if (problem is OperationRejectedException)
            return problem;
        var isAgreed =
            problem == count.Thrown || _agreed.Contains(problem) || !TypeNames.IsOfPlatform(problem.GetType());
        var message = isAgreed
            ? GrainFailure.Shorten(problem.Message).ReplaceLineEndings("\n")
            : $"{what} failed with {problem.GetType().Name}.";
        return Agree(GrainFailure.Copy(problem, message, transaction.Reader));
    }
}
