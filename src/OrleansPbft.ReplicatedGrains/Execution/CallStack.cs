using System.Diagnostics;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The running grain calls of a <see cref="GrainTransaction"/>. This class guarantees that a call which throws has
/// changed nothing, whether or not its caller catches the exception, and that this exception has the same message at
/// every replica.
/// </summary>
/// <remarks>A calling grain gets the exception's fields uncopied, since the activation that threw is discarded.</remarks>
internal sealed class CallStack(GrainTransaction transaction, CallBudget budget, GrainOperation? operation)
{
    private readonly List<Invocation> _running = [];
    private readonly List<GrainActivation> _reentered = []; // grains that a reentrant call may have changed in memory
    private CallCost _recorded; // the total cost of the calls that have ended
    private int _writingCalls; // how many calls that are not read-only have returned

    /// <summary>The grain whose code runs; null if none does.</summary>
    public GrainPath? Running => _running is [.., var last] ? last.Path : null;

    public GrainActivation? Activation => _running is [.., var last] ? last.Grain : null;

    /// <summary>The grain that called the running grain; null if no grain did.</summary>
    public GrainPath? Sender => _running is [.., var last] ? last.Sender : null;

    /// <summary>Those of the running call.</summary>
    public NestedFailures? Failures => _running is [.., var last] ? last.Failures : null;

    /// <summary>The grains on the stack that may have changes which are not saved yet.</summary>
    public IEnumerable<GrainActivation> Unsaved =>
        _running
            .Where(static call => !call.IsReadOnly)
            .Select(static call => call.Grain)
            .OfType<GrainActivation>()
            .Distinct();

    /// <summary>The outermost running read-only method, under which nothing may write; null if none runs.</summary>
    public Invocation? ReadOnlyMethod { get; private set; }

    private HashSet<Exception> Deterministic => field ??= new(ReferenceEqualityComparer.Instance);

    /// <summary>The clock and the counters now. The difference between two readings is a cost.</summary>
    private CallCost Reading => new(Stopwatch.GetTimestamp(), budget.Steps, transaction.State.BytesWritten);

    /// <summary>Runs a call. If the call throws, the replicated state is rolled back to where the call began.</summary>
    public void Run(Invocation call)
    {
        if (_running.Count == GrainPrices.MaxGrainDepth)
            throw budget.Abort($"Grains called each other {GrainPrices.MaxGrainDepth} levels deep.");
        var trace = operation?.Trace(call.Path, call.Name, _running.Count);
        var savepoint = transaction.State.Save();
        var (reentries, outerReadOnly) = (_reentered.Count, ReadOnlyMethod);
        var (began, recordedBefore) = (Reading, _recorded);
        var depth = budget.Depth;
        var context = SynchronizationContext.Current;
        var defaults = transaction.EnvironmentDefaults;
        var outer = call is MigrationInvocation ? null : FindOutermost(call.Path);
        var isReentry = outer is not null;
        var watch = _running is [.., var caller] ? caller.Effects : null;
        var hasEffect = false;
        _running.Add(call);
        try
        {
            call.Prepare(transaction);
            var grain = outer is null ? Activate(call) : Reenter(call, outer);
            if (watch is not null && !call.IsReadOnly)
                call.Effects = new(grain);
            Invoke(call, grain);
            hasEffect = call.Effects?.HasEffect() == true;
            if (watch is null && call.Effects is not null && !hasEffect)
                throw new OperationRejectedException(
                    $"The error handler of {call.Path} has changed nothing, so it has not handled the item."
                );
            if (isReentry && call.IsReadOnly)
                _reentered.RemoveAt(reentries);
            if (isReentry)
                return; // the outer call of the same grain saves the grain
            if (grain.IsDoomed)
                throw new OperationRejectedException(
                    $"{call} cannot continue after the failure of a call that re-entered {call.Path}. Let the exception propagate."
                );
            if (call.IsReadOnly && transaction.EnvironmentDefaults == defaults)
            {
                RollBack(); // discards the writes of OnActivateAsync, which the next call will run again
                return;
            }

            grain.Save();
            foreach (var feature in transaction.Features)
                feature.OnSaved(grain, call);
            RequireHandled(call); // the getters of stored properties are the grain's code too
        }
        catch (Exception problem)
        {
            RollBack();
            hasEffect = false;
            var failure = ToDeterministic(call.ToString(), problem);
            trace?.Error = FailureText.Shorten(failure.Message, GrainOperation.MaxTracedErrorChars);
            if (operation is not null && _running.Count > 1)
                operation.NestedFailure ??= ($"{call.Path}.{call.Name}", failure.InnerException ?? failure);
            budget.Charge(GrainPrices.StepsPerFailedCall);
            throw failure;
        }
        finally
        {
            _running.RemoveAt(_running.Count - 1);
            watch?.OnNestedCall(transaction.State.Revision - savepoint.Revision, hasEffect);
            if (!isReentry)
                call.Grain?.Close();
            Record(call, trace, began, nested: _recorded - recordedBefore);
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

    /// <summary>Returns the task of a call that the running call has made, and that has failed.</summary>
    public Task<object?> Defer(string call, Exception problem) =>
        (_running[^1].Failures ??= new(budget, () => new InlineContext(transaction, this))).Defer(call, problem);

    /// <summary>Makes the running call fail unless it changes something from now on.</summary>
    public void BeginErrorHandler() => _running[^1].Effects = new(Activation!);

    /// <summary>Notes that an exception has the same message at every replica.</summary>
    public Exception MarkDeterministic(Exception exception)
    {
        Deterministic.Add(exception);
        return exception;
    }

    /// <summary>Ends the whole transaction with an exception that no grain can catch.</summary>
    /// <remarks>
    /// This method never throws, because it handles failures of async void methods, where an exception would end the
    /// process.
    /// </remarks>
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

    /// <summary>
    /// Measures a call that has left the stack. The trace records the whole cost. The profiler records the cost without
    /// the nested calls, so that a slow method does not make its callers look slow.
    /// </summary>
    private void Record(Invocation call, GrainCallTrace? trace, CallCost began, CallCost nested)
    {
        var ended = Reading;
        trace?.Steps = (int)(ended.Steps - began.Steps);
        trace?.Began = began.Ticks;
        trace?.Ended = ended.Ticks;
        trace?.Client = transaction.Caller;
        trace?.User = transaction.User?.Name;
        trace?.CallId = transaction.CallId;
        trace?.IsReadOnly = call.IsReadOnly;
        var own = ended - began - nested;
        _recorded += own;
        var kind = _running.Count > 0 ? InvocationKind.Nested : transaction.Kind;
        transaction.Classes.Profiler.Record(call.Path, call.MethodName, kind, own);
    }

    private Invocation? FindOutermost(GrainPath grain)
    {
        foreach (var call in _running)
        {
            if (call.Path == grain)
                return call;
        }

        return null;
    }

    private GrainActivation Activate(Invocation call)
    {
        var (outerReadOnly, reads) = (ReadOnlyMethod, transaction.EnvironmentReads);
        var writingCalls = _writingCalls;
        ReadOnlyMethod = null; // OnActivateAsync may write, even during a read-only call
        var grain = new GrainActivation(transaction, call.Class, call.Path, isForRead: call.IsReadOnly);
        if (call is not MigrationInvocation && grain.Migration is { } migration)
        {
            grain.Close();
            Migrate(call, migration);
            grain = new(transaction, call.Class, call.Path, isForRead: call.IsReadOnly);
        }

        call.Grain = grain;
        if (grain.NeedsActivation && !(call is MigrationInvocation && grain.TrySkipActivation()))
            Await(call, grain.Instance.OnActivateAsync(CancellationToken.None));
        grain.Instance.OnCallEnding();
        ReadOnlyMethod = outerReadOnly;
        // What the activation got by changing another grain, such as a serial number, is like a random value: running
        // it again gives another. So even a read-only call must be ordered, and then saves both grains.
        if (_writingCalls != writingCalls)
            _ = transaction.Ordered;
        transaction.OnLoaded(reads);
        return grain;
    }

    /// <summary>Runs a grain's migrations within the call that is about to see it, or stops the whole transaction.</summary>
    /// <remarks>No calling grain can catch the refusal, because it would take a passing cause for an answer.</remarks>
    private void Migrate(Invocation call, GrainMigration first)
    {
        _ = transaction.Ordered; // so that even a read-only call is saved
        for (GrainMigration? next = first; next is not null; )
        {
            transaction.Call!.Migration = $"the {next}";
            var step = new MigrationInvocation(call.Class, call.Path, next) { MustFinish = true };
            try
            {
                // The caller would pay for the growth. The scan is exempt from the quota.
                if (transaction.IsStateFull)
                    throw transaction.StateIsFull();
                transaction.RunWithoutCaller(step);
            }
            catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
            {
                var hasThrown =
                    budget.Failure is null
                    && !transaction.IsStateFull
                    && failure.GetBaseException() is not (PbftMigrationPendingException or PbftIndexNotReadyException);
                transaction.Call.Unmigrated ??= (call.Path, hasThrown);
                throw budget.Replace(MigrationInvocation.Refuse(call.Path, next, failure));
            }

            next = step.Grain!.Migration;
        }
    }

    /// <summary>
    /// Reuses the activation of a grain that is already on the call stack. Aborts the transaction if Orleans would
    /// deadlock on this cycle of calls.
    /// </summary>
    private GrainActivation Reenter(Invocation call, Invocation outermost)
    {
        if (_running.SkipWhile(other => other != outermost).OfType<MigrationInvocation>().FirstOrDefault() is { } step)
            throw budget.Abort(
                $"The migration {step} leads to {call}, but a call of {call.Path} has not ended. Use [OneWay] for that call."
            );
        var waiting = _running.FindAll(other => other != call && other.Path == call.Path);
        if (outermost.Grain is not { } grain)
            throw new OperationRejectedException(
                $"{call} was called while the grain's constructor ran. Call other grains in OnActivateAsync."
            );
        if (
            !call.Class.IsReentrant
            && !call.Interleaves
            && !waiting.TrueForAll(other => other.Interleaves || (other.IsReadOnly && call.IsReadOnly))
        )
        {
            throw budget.Abort(
                $"The calls {string.Join(" > ", _running)} enter {call.Path} again before its first call has ended. Use [OneWay] for the last one, or mark {call.Class.Type.Name} [Reentrant]."
            );
        }

        foreach (var other in waiting)
            other.Effects?.OnReentry();
        _reentered.Add(grain);
        if (!call.IsReadOnly && grain.Reentries?.Contains(call.MethodName) != true)
            grain.Reentries = [.. grain.Reentries ?? [], call.MethodName];
        return call.Grain = grain;
    }

    private void Invoke(Invocation call, GrainActivation grain)
    {
        if (call.IsReadOnly)
        {
            Read(call, grain);
            return;
        }

        call.Complete(Await(call, call.Invoke(grain.Instance)));
        grain.Instance.OnCallEnding();
        RequireHandled(call);
        _writingCalls++;
    }

    private void Read(Invocation call, GrainActivation grain)
    {
        ReadOnlyMethod ??= call;
        if (!grain.TryRead(() => call.Complete(Await(call, call.Invoke(grain.Instance)))))
            throw new OperationRejectedException($"{call} is [ReadOnly], but changed its state. Remove the attribute.");
    }

    private Task Await(Invocation call, Task task)
    {
        call.Failures?.Complete(task);
        if (!task.IsCompleted)
            throw budget.Abort(
                $"{call} waits for something outside. A replicated grain may only wait for other replicated grains."
            );
        // An exception that grain code created has the same message at every replica. That covers the last exception
        // that grain code threw, and an exception that was never thrown, which the grain must have passed to
        // Task.FromException.
        if (task.Exception?.InnerException is { } failure && (failure == budget.Thrown || !HasBeenThrown(failure)))
            Deterministic.Add(failure);
        task.GetAwaiter().GetResult(); // the task is complete, so this only rethrows its exception
        RequireHandled(call);
        // A call that was aborted, for example at a limit, fails even if the grain caught the exception.
        return budget.Failure is null ? task : throw budget.Failure;
    }

    /// <summary>Stops the whole transaction if a call that this one has made has failed, and its grain has not noticed.</summary>
    private void RequireHandled(Invocation call)
    {
        if (call.Failures is not { } failures)
            return;
        var unhandled = failures.FindUnhandled();
        call.Failures = null;
        if (unhandled is var (nested, problem))
        {
            var failure = ToDeterministic(nested, problem);
            budget.Abort(
                new OperationRejectedException(
                    $"{call} did not await {nested}, which failed, so nothing changed. Await its task, or mark it with Ignore(). {failure.Message}",
                    failure
                )
            );
        }

        if (budget.Failure is not null)
            throw budget.Failure;
    }

    private static bool HasBeenThrown(Exception failure) => failure.TargetSite is not null;

    /// <summary>
    /// Returns an exception whose message is equal at all replicas. Most exceptions that .NET throws keep only their
    /// type, because their messages may depend on the machine. <see cref="ArgumentException"/> and
    /// <see cref="InvalidOperationException"/> keep their messages, because libraries use them to tell the caller what
    /// was wrong.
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
            problem is ArgumentException or InvalidOperationException
            || problem == budget.Thrown
            || Deterministic.Contains(problem)
            || !TypeNames.IsOfPlatform(problem.GetType());
        var message = isDeterministic
            ? FailureText.Shorten(GrainFailure.MessageOf(problem)).ReplaceLineEndings("\n")
            : $"{what} failed with {problem.GetType().Name}.";
        return MarkDeterministic(GrainFailure.Copy(problem, message));
    }
}
