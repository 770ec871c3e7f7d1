using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The base of the class behind a replicated grain's interface.</summary>
/// <remarks>
/// <para>One call from outside is one transaction. If it fails, it has changed nothing, also in the grains that it
/// called. Each call makes the object anew, so fields are no state.</para> <para>Every replica runs the code by itself,
/// so it may use only its state, its arguments and what this class offers. It must not wait for anything but other
/// replicated grains. An analyzer checks this (docs/guides/determinism.md).</para>
/// </remarks>
[StatelessWorker]
[Reentrant]
public abstract class ReplicatedGrain : IIncomingGrainCallFilter
{
    private const int MaxNameChars = 200;

    private static readonly TimeSpan MaxReminder = TimeSpan.FromDays(3650);
    private static readonly TimeSpan MinPeriod = TimeSpan.FromSeconds(1);

    internal GrainTurn? Turn { get; set; }

    internal GrainId Id { get; set; }

    /// <summary>False if the transaction only reads this grain.</summary>
    internal bool MayChange { get; set; }

    /// <summary>The grain's key.</summary>
    protected string Key => Id.Key;

    /// <summary>The time that all replicas agree on.</summary>
    /// <exception cref="OperationRejectedException">A read-only call has no agreed time.</exception>
    protected DateTimeOffset Now => Context.Timestamp.ToDateTimeOffset();

    /// <summary>
    /// Random numbers, the same at all replicas and different for each call. They are good for ids. They are
    /// predictable, so do not use them for secrets or to draw lots.
    /// </summary>
    /// <exception cref="OperationRejectedException">A read-only call has no random numbers.</exception>
    protected Random Random => OpenTurn.Random ??= Context.CreateRandom();

    /// <summary>The client that made the call, by its key. Grains that call each other see the one outside.</summary>
    /// <exception cref="OperationRejectedException">Nobody signs reminders and read-only calls.</exception>
    protected ClientId Caller =>
        OpenTurn.Caller
        ?? throw new OperationRejectedException("Nobody signs reminders and read-only calls, so they have no caller.");

    /// <summary>Other replicated grains. To call one is part of the same transaction.</summary>
    protected IReplicatedGrains GrainFactory => OpenTurn;

    private GrainTurn OpenTurn => Turn is { IsOpen: true } turn ? turn : throw IsOver();

    private OperationContext Context =>
        OpenTurn.Context
        ?? throw new OperationRejectedException(
            "A read-only call has no place in the order, so it has no agreed time, random numbers or reminders."
        );

    /// <summary>
    /// Takes a call that another grain or an Orleans client makes, and has the replicas execute it. They have objects
    /// of their own.
    /// </summary>
    Task IIncomingGrainCallFilter.Invoke(IIncomingGrainCallContext context)
    {
        if (!context.InterfaceMethod.DeclaringType!.IsAssignableTo(typeof(IReplicatedGrain)))
            return context.Invoke();
        var method = GrainMethod.Of(context.InterfaceMethod);
        var arguments = new object?[method.Parameters.Length];
        for (var i = 0; i < arguments.Length; i++)
            arguments[i] = context.Request.GetArgument(i);
        var call = method.CreateCall(
            GrainClass.NameOf(GetType()),
            context.TargetId.Key.ToString()!,
            arguments,
            CallIdProxy.Take()
        );
        return AnswerAsync();

        async Task AnswerAsync()
        {
            var caller = context.TargetContext.ActivationServices.GetRequiredService<IGrainCaller>();
            context.Result = method.Answer.Read(
                await caller.CallAsync(call, method.IsReadOnly, context.Request.GetCancellationToken())
            );
        }
    }

    /// <summary>
    /// Called when a reminder is due, as a transaction of its own. If it fails, it has changed nothing, and a reminder
    /// with a period comes again.
    /// </summary>
    /// <param name="reminder">Its name.</param>
    protected virtual ValueTask OnReminder(string reminder) =>
        throw new OperationRejectedException($"{Id.Name} sets reminders, so it must override {nameof(OnReminder)}.");

    /// <summary>
    /// Has <see cref="OnReminder"/> called later, at an agreed time. It replaces a reminder of the same name.
    /// </summary>
    /// <param name="name">The reminder's name.</param>
    /// <param name="dueIn">How long from now.</param>
    /// <param name="period">How often after that, at least a second; by default never.</param>
    protected void SetReminder(string name, TimeSpan dueIn, TimeSpan? period = null)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (
            name.Length > MaxNameChars
            || dueIn < TimeSpan.Zero
            || dueIn > MaxReminder
            || period < MinPeriod
            || period > MaxReminder
        )
        {
            throw new OperationRejectedException(
                $"A reminder has a name of at most {MaxNameChars} characters, is due within ten years, and has a period of at least a second and at most ten years."
            );
        }

        var reminder = Named(name) with
        {
            Due = Context.Timestamp.Plus(dueIn).Microseconds,
            Period = (period?.Ticks ?? 0) / TimeSpan.TicksPerMicrosecond,
        };
        OpenTurn.Plan(reminder, static (all, one) => all.Set(one));
    }

    /// <summary>Forgets a reminder, if there is one.</summary>
    protected void CancelReminder(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        OpenTurn.Plan(Named(name), static (all, one) => all.Cancel(one));
    }

    internal static OperationRejectedException IsOver() =>
        new("The call is over. A replicated grain must not go on in the background.");

    internal ValueTask Remind(string reminder) => OnReminder(reminder);

    /// <summary>Writes the state as it is now; nothing if it must be deleted, and null if it was not used.</summary>
    internal virtual ReadOnlyMemory<byte>? Save() => null;

    /// <summary>True if the state is what it was when the transaction began.</summary>
    internal virtual bool IsUnchanged() => true;

    private Reminder Named(string name) => new(Id.Name, Id.Key, name, 0, 0);
}

/// <summary>The base of a replicated grain with a state.</summary>
/// <typeparam name="TState">
/// A class that is written as JSON. Its new instance is the state of a grain that was never called.
/// </typeparam>
public abstract class ReplicatedGrain<TState> : ReplicatedGrain
    where TState : class, new()
{
    private TState? _state;
    private bool _isCleared;

    /// <summary>
    /// The state. Change it, or put another object here: all replicas remember what it is when the call returns.
    /// </summary>
    protected TState State
    {
        get => Turn is { IsOpen: true } ? _state ??= (_isCleared ? null : Load()) ?? new() : throw IsOver();
        set
        {
            ArgumentNullException.ThrowIfNull(value);
            _state = value;
        }
    }

    private TState? Load()
    {
        if (Turn!.State.FindJson(Id.Path) is not { } json)
            return null;
        GrainMeter.Convert(json.Length);
        return ServiceState.FromJson<TState>(json);
    }

    /// <summary>Forgets the state, which then takes no more room.</summary>
    protected void ClearState() => (_state, _isCleared) = (null, true);

    internal override ReadOnlyMemory<byte>? Save() => Write(_state, isKept: true);

    internal override bool IsUnchanged()
    {
        if (Write(_state, isKept: false) is not { } now)
            return true;
        var stored = Turn!.State.FindJson(Id.Path) ?? ReadOnlyMemory<byte>.Empty;
        if (now.Span.SequenceEqual(stored.Span))
            return true;

        // A new state, or one that an older version stored, is written otherwise although nobody changed it.
        return now.Span.SequenceEqual(Write((stored.IsEmpty ? null : Load()) ?? new(), isKept: false)!.Value.Span);
    }

    private ReadOnlyMemory<byte>? Write(TState? state, bool isKept)
    {
        // With null here, this would always be the former.
        if (state is null)
            return _isCleared ? ReadOnlyMemory<byte>.Empty : default(ReadOnlyMemory<byte>?);
        var json = LimitedJson.Write(
            state,
            isKept ? ServiceJson.Stored : ServiceJson.Compared,
            "The value at ",
            Id.Path,
            isKept
        );
        GrainMeter.Convert(json.Length);
        return json;
    }
}

/// <summary>Other replicated grains, for a grain that calls them.</summary>
public interface IReplicatedGrains
{
    /// <summary>Gets a replicated grain.</summary>
    /// <param name="key">Its key.</param>
    /// <typeparam name="TGrain">Its interface.</typeparam>
    TGrain GetGrain<TGrain>(string key)
        where TGrain : class, IReplicatedGrain;
}
