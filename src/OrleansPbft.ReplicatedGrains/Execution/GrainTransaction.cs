using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>One transaction at one replica: a call from outside, and the calls between grains that it leads to (ADR 0029).</summary>
/// <remarks>
/// Everything runs on one thread, and a call has ended when its proxy returns. <see cref="CallStack"/> gives each call a
/// savepoint, so one that throws has changed nothing.
/// </remarks>
internal sealed class GrainTransaction : GrainFactoryBase, IDisposable
{
    /// <summary>What it costs to find one entry of the replicated state.</summary>
    public const int StepsOfEntry = 50;

    private const int BytesOfReference = 256;
    private const int StepsOfCall = 200; // it takes some microseconds
    private const int StepsOfRecord = 1000; // a reminder, an event or a one-way call changes several entries

    [ThreadStatic]
    private static GrainTransaction? _current;

    private readonly GrainOperation? _operation;
    private readonly CallStack _calls;
    private readonly GrainCount _count;
    private readonly (GrainTransaction? Transaction, GrainCount? Count, SynchronizationContext? Context) _outer;
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private IServiceScope? _scope;
    private bool _isOver;

    /// <summary>Begins a transaction on this thread.</summary>
    /// <param name="classes">The grains that exist.</param>
    /// <param name="state">The state of all grains, inside a transaction of its own.</param>
    /// <param name="operation">Null for a read that is not ordered.</param>
    /// <param name="caller">Null if nobody signed the call.</param>
    /// <param name="count">Counts the steps from here on; null if nothing is called.</param>
    public GrainTransaction(
        GrainClasses classes,
        ServiceState state,
        GrainOperation? operation,
        ClientId? caller,
        GrainCount? count
    )
    {
        (Classes, State, _operation, Caller, _count) = (classes, state, operation, caller, count ?? new());
        _calls = new(this, _count, operation);
        _outer = (_current, GrainMeter.Use(count), SynchronizationContext.Current);
        _current = this;
        SynchronizationContext.SetSynchronizationContext(new OneThread(this));
    }

    /// <summary>The transaction whose grains this thread runs; null if it runs anything else.</summary>
    public static GrainTransaction? Current => GrainMeter.IsReplicated ? _current : null;

    public GrainClasses Classes { get; }

    public ServiceState State { get; }

    /// <summary>Null if nobody signed the call.</summary>
    public ClientId? Caller { get; }

    /// <summary>The caller's name and roles; null if it has none.</summary>
    public ClientInfo? CallerInfo => field ??= Caller is { } caller ? new ClientDirectory(State).Find(caller) : null;

    /// <summary>The grain that made the running call; null if none did.</summary>
    public IReplicatedGrain? CallingGrain =>
        _calls.Sender is { } sender ? (IReplicatedGrain)CreateReference(typeof(IReplicatedGrain), sender) : null;

    public Instant Timestamp => Ordered.Context.Timestamp;

    public DateTimeOffset Now => Timestamp.ToDateTimeOffset();

    public Random Random => Ordered.Random;

    /// <summary>What grains inject. Each transaction has a scope of its own.</summary>
    public UncountedServices Services => field ??= new((_scope = Classes.Services.CreateScope()).ServiceProvider);

    /// <summary>False for code that was left running after the call, or runs on another thread.</summary>
    public bool IsOpen => !_isOver && Environment.CurrentManagedThreadId == _thread;

    /// <summary>How often it has used what differs from call to call: the time, or random values.</summary>
    public int VaryingReads { get; private set; }

    /// <summary>How many grains and values got such a default when they were loaded. No later call could repeat it.</summary>
    public int VaryingDefaults { get; private set; }

    // A client orders every read that is refused. The grain cannot catch this, and go on without the time.
    private GrainOperation Ordered
    {
        get
        {
            VaryingReads++;
            return _operation
                ?? throw _count.End("The read needs an agreed time or random values, so it must be ordered.");
        }
    }

    public static OperationRejectedException IsOver() =>
        new("The call is over. A replicated grain must not go on in the background.");

    /// <summary>Runs a call, and returns its result.</summary>
    /// <param name="call">The call.</param>
    /// <param name="sender">The grain that made it; null for a client.</param>
    /// <exception cref="Exception">It failed, and changed nothing. The message is the same at every replica.</exception>
    public JsonElement Run(GrainCall call, GrainPath? sender = null)
    {
        var (grain, path) = Classes.Resolve(new(call.Grain, call.Key));
        var (method, rule) = grain.Get(call.Call);
        return _calls.Run(
            new(grain, path, method.Name, method.IsReadOnly, method.Interleaves, sender),
            () =>
            {
                Authorize(grain, method, rule, sender);
                var arguments = method.ReadArguments(call.Args, Reader);
                return instance => method.Invoke(instance, arguments);
            },
            method.WriteResult
        );
    }

    /// <summary>Runs a reminder or a one-way call.</summary>
    /// <inheritdoc cref="Run(GrainCall, GrainPath?)"/>
    public JsonElement Run(ScheduledWork work)
    {
        if (work is OneWayCall call)
            return Run(new(call.Grain, call.Key, call.Name, call.Args), GrainPath.Parse(call.Sender));
        var status = ((Reminder)work).StatusAt(Timestamp);
        var (grain, path) = Classes.Resolve(work.Path);
        return _calls.Run(
            new(grain, path, work.Name, IsReadOnly: false, Interleaves: false, Sender: null),
            () => instance => ((IRemindable)instance).ReceiveReminder(work.Name, status, CancellationToken.None),
            static _ => default
        );
    }

    /// <summary>A reference has the grain's whole interface, whichever one is asked for.</summary>
    public override object CreateReference(Type contract, GrainPath grain)
    {
        GrainMeter.Allocate(BytesOfReference);
        var (found, path) = Classes.Resolve(grain, contract);
        return GrainProxy.Create(this, found.Interface, path);
    }

    /// <summary>A call from one grain to another. Arguments and result are copies, because both go through JSON.</summary>
    public override Task<object?> InvokeAsync(GrainPath grain, GrainMethod method, object?[] arguments, string? callId)
    {
        if (!IsOpen || _calls.Running is not { } sender)
            throw IsOver();
        try
        {
            _count.Take(StepsOfCall);
            if (callId is not null)
                throw new OperationRejectedException(
                    "A call between replicated grains cannot have an id. Give the id to the call from outside."
                );
            if (!method.IsReadOnly)
                RequireWriter($"call {grain.Name}.{method.Name}, which is not");
            var call = method.CreateCall(grain, arguments, id: null);
            if (method.IsOneWay)
                return Schedule(call, sender);
            RequireJoinable(call, method);
            return Task.FromResult(method.ReadResult(Run(call, sender), Reader));
        }
        catch (Exception problem) // for whoever waits for the task
        {
            return Task.FromException<object?>(problem);
        }
    }

    /// <summary>Notes that something was loaded. Returns true if it must be stored, because it has a varying default.</summary>
    /// <param name="readsBefore">The <see cref="VaryingReads"/> before it was loaded.</param>
    public bool OnLoaded(int readsBefore)
    {
        if (VaryingReads != readsBefore)
            VaryingDefaults++;
        return VaryingReads != readsBefore;
    }

    /// <exception cref="OperationRejectedException">A read-only method is running.</exception>
    public void RequireWriter(string change)
    {
        if (_calls.ReadOnlyMethod is { } reader)
            throw new OperationRejectedException(
                $"{reader} is [ReadOnly], so it cannot {change}. Remove the attribute."
            );
    }

    /// <summary>Counts a change of a reminder, whose key and name have this many characters.</summary>
    public Reminders ChangeReminders(int chars)
    {
        RequireWriter("change a reminder");
        _count.Take(StepsOfRecord + chars);
        Ordered.HasScheduled = true;
        return new(State);
    }

    public void Publish(GrainActivation publisher, object @event)
    {
        RequireWriter("publish an event");
        _count.Take(StepsOfRecord);
        var type = @event.GetType();
        var data = ValueWriter.ToElement(publisher.Class.Codecs.Of(type), @event, "The event");
        new EventLog(State, publisher.Path.Name).Append(
            new(Ordered.NextPosition(), Now, publisher.Path.Key, GrainEvent.NameOf(type), data)
        );
    }

    public void Dispose()
    {
        _isOver = true;
        _current = _outer.Transaction;
        GrainMeter.Use(_outer.Count);
        SynchronizationContext.SetSynchronizationContext(_outer.Context);
        if (_scope is not null)
            ExecutionScope.RunOutside(_scope.Dispose);
    }

    private static void RequireJoinable(GrainCall call, GrainMethod method)
    {
        if (
            method.Transaction
            is not (TransactionOption.Create or TransactionOption.Suppress or TransactionOption.NotAllowed)
        )
            return;
        throw new OperationRejectedException(
            $"{call.Grain}.{call.Call} has TransactionOption.{method.Transaction}, but a call between replicated grains joins its caller's transaction. Use CreateOrJoin, or [OneWay] for a transaction of its own."
        );
    }

    private void Authorize(GrainClass grain, GrainMethod method, AccessRule rule, GrainPath? sender)
    {
        var allowed = rule.FindRefusal(sender is { } other ? Classes.Find(other.Name)?.Type : null, () => CallerInfo);
        if (allowed is null)
            return;
        var caller = Caller is { } client ? $"the client {client}" : "a reminder";
        throw _calls.Agree(
            new UnauthorizedAccessException(
                $"{grain.Name}.{method.Name} is only for {allowed}. The call came from {(sender is null ? "" : $"{sender}, for ")}{caller}."
            )
        );
    }

    private Task<object?> Schedule(GrainCall call, GrainPath sender)
    {
        // Its sender learns now what would certainly fail later.
        var grain = Classes.Get(call.Grain);
        var (method, rule) = grain.Get(call.Call);
        Authorize(grain, method, rule, sender);
        ChangeReminders(call.Key.Length)
            .Add(
                new(
                    call.Grain,
                    call.Key,
                    call.Call,
                    Timestamp.Microseconds,
                    Ordered.NextPosition().ToSortable(),
                    call.Args,
                    sender.ToString(),
                    Caller?.ToString()
                )
            );
        return Task.FromResult<object?>(null);
    }

    /// <summary>
    /// Runs at once what the code leaves for later, as long as the transaction lasts. So an exception in an async void
    /// method ends the transaction, and not the process.
    /// </summary>
    private sealed class OneThread(GrainTransaction transaction) : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
            if (!transaction.IsOpen)
                return;
            try
            {
                d(state);
            }
            catch (Exception problem)
            {
                transaction._calls.Abort(problem);
            }
        }

        public override SynchronizationContext CreateCopy() => this;
    }
}
