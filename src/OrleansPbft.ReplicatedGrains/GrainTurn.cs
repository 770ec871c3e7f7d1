using System.Reflection;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Which grain.</summary>
/// <param name="Name">The name of its interface.</param>
/// <param name="Key">Its key.</param>
internal readonly record struct GrainId(string Name, string Key)
{
    /// <summary>Where its state is.</summary>
    public string Path { get; } = $"{Name}/{Key}";
}

/// <summary>
/// One transaction at one replica: the grains that it called, and their calls to each other, all on one thread.
/// </summary>
internal sealed class GrainTurn : IReplicatedGrains, IGrainCaller, IDisposable
{
    /// <summary>How deep grains may call each other.</summary>
    private const int MaxDepth = 32;
    private const int MaxKeyChars = 1024;
    private const int StepsOfCall = 200; // it takes some microseconds
    private const int StepsOfReminder = 1000; // it changes four entries of the state

    private readonly GrainClasses _classes;
    private readonly Dictionary<string, ReplicatedGrain> _grains = new(StringComparer.Ordinal); // by their paths
    private readonly List<Action<Reminders>> _reminders = [];
    private readonly GrainCount _count;
    private readonly GrainCount? _countedBefore;
    private readonly SynchronizationContext? _contextBefore;
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private Exception? _problem;
    private string? _reader; // the outermost read-only method that is running
    private int _depth;
    private bool _isOver;

    /// <summary>Begins a transaction. From here on, the steps of this thread count for it.</summary>
    public GrainTurn(
        GrainClasses classes,
        ServiceState state,
        OperationContext? context,
        ClientId? caller,
        GrainCount count
    )
    {
        (_classes, State, Context, Caller, _count) = (classes, state, context, caller, count);
        _countedBefore = GrainMeter.Use(_count);
        _contextBefore = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(new OneThread(this));
    }

    /// <summary>Null for a read-only call.</summary>
    public OperationContext? Context { get; }

    /// <summary>Null if nobody signed the call.</summary>
    public ClientId? Caller { get; }

    /// <summary>Shared by all grains of the transaction.</summary>
    public Random? Random { get; set; }

    /// <summary>The state of all grains. It does not change before <see cref="Save"/>.</summary>
    public ServiceState State { get; }

    /// <summary>False for code that was left running after the call, or runs on another thread.</summary>
    public bool IsOpen => !_isOver && Environment.CurrentManagedThreadId == _thread;

    /// <summary>Runs a call, and returns its result.</summary>
    /// <exception cref="OperationRejectedException">There is no such grain or method, or it failed.</exception>
    public JsonElement Run(GrainCall call)
    {
        var grain = _classes.Find(call.Grain)
            ?? throw new OperationRejectedException($"There is no grain {call.Grain}.");
        var method = grain.Find(call.Call)
            ?? throw new OperationRejectedException($"The grain {call.Grain} has no method {call.Call}.");
        if (Context is null && _reader is null && !method.IsReadOnly)
            throw new OperationRejectedException($"{call.Grain}.{call.Call} is not read-only.");
        if (!method.IsReadOnly)
            RequireWriter($"call {call.Grain}.{call.Call}, which is not");
        var arguments = method.Read(call.Args);
        var active = Activate(grain, new(call.Grain, call.Key));
        active.MayChange |= !method.IsReadOnly;
        var answer = method.Answer.Write(
            method.IsReadOnly ? Read(active, method, arguments) : Run(active, call.Call, method, arguments)
        );
        return _depth > 0 || _problem is null ? answer : throw Refusal("The call", _problem);
    }

    /// <summary>Runs a reminder.</summary>
    /// <exception cref="OperationRejectedException">It failed.</exception>
    public void Remind(GrainId id, string reminder)
    {
        var grain = _classes.Find(id.Name)
            ?? throw new OperationRejectedException($"There is no grain {id.Name} any more.");
        var active = Activate(grain, id);
        active.MayChange = true;
        Run(active, reminder, method: null, []);
    }

    /// <summary>
    /// Changes a reminder when the call has succeeded. It counts now, because <see cref="Save"/> must not fail after
    /// its first write.
    /// </summary>
    public void Plan(Reminder reminder, Action<Reminders, Reminder> change)
    {
        RequireWriter("change a reminder");
        ServiceState.RequireUnicode(reminder.Name, "The name of a reminder");
        _count.Take(StepsOfReminder + reminder.Key.Length + reminder.Name.Length);
        _reminders.Add(reminders => change(reminders, reminder));
    }

    /// <summary>
    /// Refuses the transaction if a grain that it only read has another state now. That change would be dropped, while
    /// the rest stayed.
    /// </summary>
    /// <exception cref="OperationRejectedException">A read-only method has changed a state.</exception>
    public void RequireReadsUnchanged()
    {
        foreach (var grain in _grains.Values)
        {
            if (grain.MayChange || grain.IsUnchanged())
                continue;
            throw new OperationRejectedException(
                $"A [ReadOnly] method of {grain.Id.Name} changed its state. Remove the attribute."
            );
        }
    }

    /// <summary>
    /// Writes the states of all grains that were called, or nothing at all. Returns true if reminders have changed.
    /// </summary>
    /// <exception cref="OperationRejectedException">One of the calls failed, or a state is too large.</exception>
    public bool Save()
    {
        if (_problem is not null)
            throw Refusal("The call", _problem);
        RequireReadsUnchanged();
        var changes = new (ReplicatedGrain Grain, ReadOnlyMemory<byte>? Json)[_grains.Count];
        var count = 0;
        foreach (var grain in _grains.Values)
        {
            if (grain.MayChange)
                changes[count++].Grain = grain;
        }

        var changed = changes.AsSpan(0, count);
        changed.Sort(static (one, other) => string.CompareOrdinal(one.Grain.Id.Path, other.Grain.Id.Path));
        foreach (ref var change in changed)
            change.Json = change.Grain.Save();
        ExecutionScope.Current?.ThrowIfEscaped();
        foreach (var (grain, json) in changed)
        {
            if (json is { IsEmpty: true })
                State.Delete(grain.Id.Path);
            else if (json is { } bytes)
                State.PutJson(grain.Id.Path, bytes.Span);
        }

        foreach (var change in _reminders)
            change(new(State));
        return _reminders.Count > 0;
    }

    public void Dispose()
    {
        _isOver = true;
        GrainMeter.Use(_countedBefore);
        SynchronizationContext.SetSynchronizationContext(_contextBefore);
    }

    TGrain IReplicatedGrains.GetGrain<TGrain>(string key) => GrainProxy.Create<TGrain>(this, key);

    /// <summary>Fails the whole transaction, even if a grain catches the exception.</summary>
    public void Fail(Exception problem)
    {
        if (IsOpen)
            _problem ??= problem;
    }

    /// <summary>
    /// A call from one grain to another. Arguments and result are copies, because both go through JSON.
    /// </summary>
    Task<JsonElement> IGrainCaller.CallAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken)
    {
        if (!IsOpen)
            throw ReplicatedGrain.IsOver();
        try
        {
            _count.Take(StepsOfCall);
            if (call.Id is not null)
                throw new OperationRejectedException(
                    "A call between replicated grains cannot have an id. Give the id to the call from outside."
                );
            return Task.FromResult(Run(call));
        }
        catch (Exception problem) // for whoever waits for the task
        {
            _problem ??= problem;
            return Task.FromException<JsonElement>(problem);
        }
    }

    /// <summary>Runs a read-only method, under which nothing may write.</summary>
    private Task Read(ReplicatedGrain grain, GrainMethod method, object?[] arguments)
    {
        var outer = _reader;
        _reader ??= $"{grain.Id.Name}.{method.Name}";
        try
        {
            return Run(grain, method.Name, method, arguments);
        }
        finally
        {
            _reader = outer;
        }
    }

    private void RequireWriter(string change)
    {
        if (_reader is not null)
            throw new OperationRejectedException(
                $"{_reader} is [ReadOnly], so it cannot {change}. Remove the attribute."
            );
    }

    /// <summary>Runs a method, or else the reminder that is called <paramref name="name"/>.</summary>
    private Task Run(ReplicatedGrain grain, string name, GrainMethod? method, object?[] arguments)
    {
        if (_depth == MaxDepth)
            throw new OperationRejectedException($"Grains called each other {MaxDepth} times deep.");
        _depth++;
        var methods = _count.Depth;
        var before = GrainMeter.Use(_count);
        var context = SynchronizationContext.Current;
        try
        {
            var answer = method is null ? grain.Remind(name).AsTask() : method.Invoke(grain, arguments);
            if (!answer.IsCompleted)
                throw new OperationRejectedException(
                    $"{What()} waits for something outside. A replicated grain may only wait for other replicated grains."
                );
            answer.GetAwaiter().GetResult(); // does not wait: it is complete, and this throws its exception
            return _count.Problem is null ? answer : throw _count.Problem; // the grain may have caught it
        }
        catch (Exception problem)
        {
            _problem ??= problem; // a grain may catch it, but half a call must not stay
            throw Refusal(What(), problem);
        }
        finally
        {
            _depth--;
            _count.Depth = methods;
            GrainMeter.Use(before);
            SynchronizationContext.SetSynchronizationContext(context); // a logger that threw may have left another one
        }

        string What() => $"{grain.Id.Name}.{name}";
    }

    /// <summary>
    /// Makes the same answer of an exception at every replica. A library may word its messages differently in each
    /// version.
    /// </summary>
    private Exception Refusal(string what, Exception problem)
    {
        if (problem is TargetInvocationException { InnerException: { } inner })
            problem = inner;
        if (ReplicatedState.IsOfThisMachine(problem))
            return problem;
        if (_count.Problem is { } ended)
            return ended;
        if (problem is OperationRejectedException refusal)
            return refusal;
        var isOfGrain = ReferenceEquals(problem, _count.Thrown);
        return new OperationRejectedException(
            isOfGrain ? problem.Message.ReplaceLineEndings("\n") : $"{what} failed with {problem.GetType().Name}.",
            problem
        );
    }

    private ReplicatedGrain Activate(GrainClass grain, GrainId id)
    {
        if (_grains.TryGetValue(id.Path, out var active))
            return active;
        if (id.Key.Length > MaxKeyChars)
            throw new OperationRejectedException($"The key of a grain has at most {MaxKeyChars} characters.");
        active = grain.Create();
        (active.Id, active.Turn) = (id, this);
        _grains.Add(id.Path, active);
        return active;
    }

    /// <summary>
    /// Runs at once what the code leaves for later, as long as the turn lasts. So an exception in an async void method
    /// ends the call, and not the process.
    /// </summary>
    private sealed class OneThread(GrainTurn turn) : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
            if (!turn.IsOpen)
                return;
            try
            {
                d(state);
            }
            catch (Exception problem)
            {
                turn._problem ??= problem;
            }
        }

        public override SynchronizationContext CreateCopy() => this;
    }
}
