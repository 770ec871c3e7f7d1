namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Delivers the failures of the calls that one <see cref="Invocation"/> has made, and finds those that nobody has handled
/// (docs/internals/endorsement.md#failures-that-nobody-handles).
/// </summary>
/// <remarks>
/// A failure moves from task to task, as through an async helper or <c>WhenAll</c>. A completed task does not know who
/// has awaited it. So the task of a failed call stays incomplete until the grain needs it, as it would in Orleans. Its
/// continuations then lead to each task that the failure can reach.
/// </remarks>
/// <param name="newContext">Makes a context that passes what is posted to <see cref="TryQueue"/>.</param>
internal sealed class NestedFailures(CallBudget budget, Func<SynchronizationContext> newContext)
{
    private readonly List<Failure> _undelivered = [];
    private readonly OrderedDictionary<Task, Failure> _reached = [];
    private readonly HashSet<Task> _awaited = [];
    private readonly HashSet<Task> _blocking = [];
    private readonly Queue<(Task? Task, Action Run)> _resumptions = [];
    private Failure? _delivering;
    private bool _isSearching;

    /// <summary>Returns the task of a call that has failed.</summary>
    public Task<object?> Defer(string call, Exception problem)
    {
        _undelivered.Add(new(call, problem));
        return _undelivered[^1].Source.Task;
    }

    /// <summary>Delivers failures until a task is complete, or none is left.</summary>
    /// <remarks>The other failures wait if they can, because the grain may still pass their tasks on.</remarks>
    public void Complete(Task task)
    {
        _awaited.Add(task);
        Resume();
        while (!task.IsCompleted && _undelivered is [var first, ..])
            Deliver(_undelivered.Find(failure => Follow(failure.Source.Task).Contains(task)) ?? first);
    }

    /// <summary>Completes the task for which this thread is about to block, as in <c>GetAwaiter().GetResult()</c>.</summary>
    /// <remarks>A contended lock also leads here, at only one replica. So the search is free, and changes nothing.</remarks>
    public void CompleteBlocking()
    {
        if (_isSearching)
            return;
        _isSearching = true;
        var queued = _resumptions.Select(static resumption => resumption.Task).OfType<Task>();
        var task = Walk([.. queued, .. _undelivered.Select(static failure => failure.Source.Task)])
            .Find(task => TaskInternals.IsBlocking(task) && _blocking.Add(task));
        _isSearching = false;
        if (task is not null)
            Complete(task);
    }

    /// <summary>Delivers all failures. Returns the first that has ended in a task which nobody has observed, or null.</summary>
    public (string Call, Exception Problem)? FindUnhandled()
    {
        while (_undelivered.Find(failure => Follow(failure.Source.Task).Count > 1) is { } awaited)
            Deliver(awaited);
        while (_undelivered is [var first, ..])
            Deliver(first);
        foreach (var (task, failure) in _reached)
        {
            // An OperationCanceledException cancels an async method's task, and .NET does not record who has seen that.
            if (task.IsFaulted ? !TaskInternals.IsObserved(task) : task.IsCanceled && !_awaited.Contains(task))
                return (failure.Call, failure.Problem);
        }

        return null;
    }

    /// <inheritdoc cref="CompilerServices.ICallTasks.Forward"/>
    public void Forward(Task from, Task to)
    {
        if (_reached.TryGetValue(from, out var failure))
            _reached.TryAdd(to, failure);
    }

    /// <summary>Takes a continuation during a delivery. A queue keeps a long chain of tasks from overflowing the stack.</summary>
    /// <param name="state">The state that was posted with the continuation.</param>
    public bool TryQueue(Action resume, object? state)
    {
        if (_delivering is not { } failure)
            return false;
        var task = TaskInternals.TaskOf(state);
        _resumptions.Enqueue((task, Run));
        return true;

        void Run()
        {
            if (task is not null && !_reached.ContainsKey(task)) // it has begun to wait during this delivery
                Reach(task, failure);
            resume();
        }
    }

    /// <summary>Adds all tasks that wait for the listed ones, directly or not.</summary>
    private static List<Task> Walk(List<Task> tasks)
    {
        HashSet<Task> known = [.. tasks];
        for (var i = 0; i < tasks.Count; i++)
            tasks.AddRange(TaskInternals.WaitersOf(tasks[i]).Where(known.Add));
        return tasks;
    }

    private List<Task> Follow(Task first)
    {
        var tasks = Walk([first]);
        budget.Charge(tasks.Count * GrainPrices.StepsPerFollowedTask);
        return tasks;
    }

    private void Reach(Task first, Failure failure)
    {
        foreach (var task in Follow(first))
        {
            _reached.TryAdd(task, failure);
            if (TaskInternals.ContinuationsOf(task) is not [])
                _awaited.Add(task);
            RunInNewContext(() => TaskInternals.KeepContext(task));
        }
    }

    private void Deliver(Failure failure)
    {
        _undelivered.Remove(failure);
        Reach(failure.Source.Task, failure);
        var outer = _delivering;
        _delivering = failure;
        try
        {
            _resumptions.Enqueue((failure.Source.Task, () => failure.Source.SetException(failure.Problem)));
            Resume();
        }
        finally
        {
            _delivering = outer;
        }
    }

    private void Resume()
    {
        while (_resumptions.TryDequeue(out var resumption))
            RunInNewContext(resumption.Run);
    }

    /// <remarks>A task posts its continuations only if they have captured another context than the current one.</remarks>
    private void RunInNewContext(Action run)
    {
        var outer = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(newContext());
        try
        {
            run();
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(outer);
        }
    }

    private sealed class Failure(string call, Exception problem)
    {
        public string Call => call;

        public Exception Problem => problem;

        public TaskCompletionSource<object?> Source { get; } = new();
    }
}
