namespace OrleansPbft;

/// <summary>A replicated grain whose state follows from its events, in place of Orleans' <c>JournaledGrain</c>.</summary>
/// <remarks>
/// Events commit with their transaction. Events that are still unconfirmed at the end of the call are confirmed
/// automatically. The state is stored too, so the cost of a call does not grow with the number of past events. Unlike
/// in Orleans, an exception in <see cref="TransitionState"/> fails the call.
/// </remarks>
/// <typeparam name="TState">The type of the state. A new instance is the state before the first event.</typeparam>
/// <typeparam name="TEvent">
/// The base type of the events. The event classes must be declared in the assembly of this type or of the grain.
/// </typeparam>
[SuppressMessage("Naming", "CA1716", Justification = "Named as in Orleans, whose overrides are ported.")]
[SuppressMessage("Design", "CA1030", Justification = "Named as in Orleans.")]
public abstract class ReplicatedJournaledGrain<TState, TEvent> : ReplicatedGrain
    where TState : class, new()
    where TEvent : class
{
    private readonly Queue<TEvent> _unconfirmed = [];
    private TState? _tentative;
    private bool _isHalfApplied;

    /// <summary>The events that this call has raised, and not confirmed yet.</summary>
    public IEnumerable<TEvent> UnconfirmedEvents => [.. _unconfirmed.Select(Journal.Copy)];

    /// <summary>The state after the confirmed events. Change it only by raising events.</summary>
    protected TState State => Storage.State;

    /// <summary>How many events are confirmed.</summary>
    protected int Version => Journal.Count;

    /// <summary>
    /// The state after all raised events. While there are unconfirmed events, this is a separate object from
    /// <see cref="State"/>.
    /// </summary>
    protected TState TentativeState
    {
        get
        {
            if (_unconfirmed.Count == 0 || _tentative is not null)
                return _tentative ?? State;
            var copy = (TState)Activation.Copy(Activation.Class.Codecs.Of<TState>(), State)!;
            foreach (var @event in _unconfirmed)
                TransitionState(copy, Journal.Copy(@event)); // the state may keep parts of an event, and change them
            return _tentative = copy;
        }
    }

    private IPersistentState<TState> Storage => (IPersistentState<TState>)Activation.Facet(GrainFacet.DefaultState);

    private EventJournal<TEvent> Journal => (EventJournal<TEvent>)Activation.Facet(GrainRecord.Journal);

    /// <summary>
    /// Raises an event, which is applied to <see cref="TentativeState"/> at once, and to <see cref="State"/> when the
    /// event is confirmed.
    /// </summary>
    /// <exception cref="OperationRejectedException">The call is read-only, or an event cannot be serialized.</exception>
    /// <exception cref="ArgumentNullException">An event is null.</exception>
    protected virtual void RaiseEvent<T>(T @event)
        where T : TEvent => RaiseEvents([@event]);

    /// <summary>Raises several events.</summary>
    /// <inheritdoc cref="RaiseEvent"/>
    protected virtual void RaiseEvents<T>(IEnumerable<T> events)
        where T : TEvent
    {
        ArgumentNullException.ThrowIfNull(events);
        Activation.RequireWriter("raise an event");
        foreach (var @event in events)
        {
            ArgumentNullException.ThrowIfNull(@event);
            GrainMeter.Charge(GrainPrices.StepsPerLookup);
            var raised = Journal.Copy(Journal.Upcast(@event)); // it may share objects with a state that changes later
            var tentative = Interlocked.Exchange(ref _tentative, null); // rebuilt if TransitionState throws
            if (tentative is not null)
                TransitionState(tentative, Journal.Copy(raised));
            _unconfirmed.Enqueue(raised);
            _tentative = tentative;
        }

        OnTentativeStateChanged();
    }

    /// <summary>Raises and confirms an event.</summary>
    /// <returns>Always true, because no concurrent writer can cause a conflict.</returns>
    /// <inheritdoc cref="RaiseEvent"/>
    protected virtual Task<bool> RaiseConditionalEvent<T>(T @event)
        where T : TEvent => RaiseConditionalEvents([@event]);

    /// <summary>Raises and confirms several events.</summary>
    /// <returns>Always true, because no concurrent writer can cause a conflict.</returns>
    /// <inheritdoc cref="RaiseEvent"/>
    protected virtual Task<bool> RaiseConditionalEvents<T>(IEnumerable<T> events)
        where T : TEvent
    {
        RaiseEvents(events);
        Confirm();
        return Task.FromResult(true);
    }

    /// <summary>Appends the raised events to the journal, and applies them to <see cref="State"/>.</summary>
    /// <returns>A completed task.</returns>
    /// <exception cref="OperationRejectedException">
    /// The state has no <c>Apply</c> method for an event, or an earlier confirmation in this call has failed.
    /// </exception>
    protected Task ConfirmEvents()
    {
        Confirm();
        return Task.CompletedTask;
    }

    /// <summary>The same as <see cref="ConfirmEvents"/>, because no other instance can have newer events.</summary>
    /// <inheritdoc cref="ConfirmEvents"/>
    protected Task RefreshNow() => ConfirmEvents();

    /// <summary>Reads a range of past events. Only these events are loaded.</summary>
    /// <param name="fromVersion">The index of the first event. The oldest event has index 0.</param>
    /// <param name="toVersion">The index after the last event; at most <see cref="Version"/>.</param>
    /// <returns>
    /// Copies of the events, oldest first, after any <see cref="UpcastAttribute"/> has converted them. Changes to the
    /// copies are not stored.
    /// </returns>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The range is reversed, or is not within 0 to <see cref="Version"/>.
    /// </exception>
    protected Task<IReadOnlyList<TEvent>> RetrieveConfirmedEvents(int fromVersion, int toVersion)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(fromVersion);
        ArgumentOutOfRangeException.ThrowIfLessThan(toVersion, fromVersion);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(toVersion, Version);
        List<TEvent> page = [];
        for (var index = fromVersion; index < toVersion; index++)
            page.Add(Journal[index]);
        return Task.FromResult<IReadOnlyList<TEvent>>(page);
    }

    /// <summary>Deletes all events and resets the state. The cost has a small bound, whatever the number of events.</summary>
    /// <param name="cancellationToken">Not used.</param>
    /// <returns>A completed task.</returns>
    /// <exception cref="OperationRejectedException">The call is read-only.</exception>
    protected Task ClearLogAsync(CancellationToken cancellationToken = default)
    {
        Journal.Clear();
        _unconfirmed.Clear();
        _tentative = null;
        return Storage.ClearStateAsync(CancellationToken.None);
    }

    /// <summary>Applies an event to a state. By default it calls the state's public <c>Apply</c> for that event.</summary>
    /// <exception cref="OperationRejectedException">The state has no such method.</exception>
    protected virtual void TransitionState(TState state, TEvent @event)
    {
        ArgumentNullException.ThrowIfNull(@event);
        ApplyMethods.Invoke(state, @event);
    }

    /// <summary>Called after events were confirmed.</summary>
    protected virtual void OnStateChanged() { }

    /// <summary>Called after events were raised.</summary>
    protected virtual void OnTentativeStateChanged() { }

    internal sealed override void OnCallEnding()
    {
        do Confirm();
        while (_unconfirmed.Count > 0); // OnStateChanged may raise more
    }

    private void Confirm()
    {
        if (_isHalfApplied)
            throw new OperationRejectedException(
                $"{Activation.Path} cannot continue after one of its events has failed. Let the exception propagate."
            );
        if (_unconfirmed.Count == 0)
            return;
        (_tentative, _isHalfApplied) = (null, true);
        while (_unconfirmed.TryDequeue(out var @event))
        {
            Journal.Append(@event);
            TransitionState(State, @event);
        }

        _isHalfApplied = false;
        OnStateChanged();
    }
}

/// <summary>A journaled grain whose events are the types for which its state has an <c>Apply</c> method.</summary>
/// <typeparam name="TState">The type of the state. A new instance is the state before the first event.</typeparam>
/// <example>
/// <code>
/// public sealed record Added(int Amount);
///
/// public sealed class Total
/// {
///     public int Value { get; set; }
///
///     public void Apply(Added added) =&gt; Value += added.Amount;
/// }
///
/// public sealed class Counter : ReplicatedJournaledGrain&lt;Total&gt;, ICounter
/// {
///     public Task Add(int amount)
///     {
///         RaiseEvent(new Added(amount));
///         return ConfirmEvents();
///     }
/// }
/// </code>
/// </example>
public abstract class ReplicatedJournaledGrain<TState> : ReplicatedJournaledGrain<TState, object>
    where TState : class, new();
