using System.Diagnostics.CodeAnalysis;
using Orleans.Concurrency;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Testing;

namespace OrleansPbft;

/// <summary>The base class of a replicated grain, in place of Orleans' <see cref="Grain"/>.</summary>
/// <remarks>
/// <para>One call from outside is one transaction. A call that throws has changed nothing, also in the grains that it
/// called. The grain's fields are stored after each call, except injected services and those marked
/// <c>[NonSerialized]</c>. The constructor runs for each call.</para>
/// <para>Every replica runs the code by itself, so it must compute the same everywhere, and wait for nothing but other
/// replicated grains. The build checks this (docs/guides/determinism.md).</para>
/// </remarks>
[StatelessWorker] // both are for the Orleans activation that only forwards calls to the replicas
[Reentrant]
[RequiresReplica]
public abstract class ReplicatedGrain : IGrainBase
{
    private readonly GrainActivation _activation;

    /// <summary>Binds the grain to the call that a replica is executing.</summary>
    /// <exception cref="InvalidOperationException">
    /// Something other than a replica creates the grain. Its methods would run unreplicated and without authorization.
    /// </exception>
    protected ReplicatedGrain() =>
        _activation = GrainActivation.TakeConstructing()
            ?? throw new InvalidOperationException(
                $"Only a replica can create a {GetType().Name}. Get a reference with GetGrain. In a test, use {nameof(ReplicatedGrainTester)}."
            );

    /// <inheritdoc/>
    IGrainContext IGrainBase.GrainContext => Activation.Context;

    internal GrainActivation Activation => _activation.RequireOpen();

    /// <summary>
    /// The grain's key as text: a string, a decimal number or a Guid with hyphens, and after a plus sign the extension
    /// of a compound key.
    /// </summary>
    protected string Key => Activation.Path.Key;

    /// <summary>The time that all replicas agree on, in UTC. <c>DateTime.UtcNow</c> gives the same.</summary>
    protected DateTimeOffset Now => Transaction.Now;

    /// <summary>
    /// Random numbers, the same at all replicas and different for each call. <c>Random.Shared</c> and
    /// <c>Guid.NewGuid()</c> draw from them. They are predictable, so do not use them for secrets or to draw lots.
    /// </summary>
    protected Random Random => Transaction.Random;

    /// <summary>
    /// The client that signed the call. Grains that call each other see the one outside. HTTP and Orleans callers act
    /// as their silo.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// Nobody is the caller: in a reminder, an item of a stream, a callback of the outbox, or a one-way call whose caller
    /// was revoked (docs/guides/callers.md).
    /// </exception>
    protected ClientId Caller =>
        Transaction.Caller
        ?? throw new OperationRejectedException(
            "This transaction has no caller. It is a reminder, an item of a stream, a callback of the outbox, or a one-way call whose caller was revoked. Use CallingGrain, or pass the client as a value."
        );

    /// <summary>
    /// The name of the user for whom <see cref="Caller"/> calls, such as <c>ada@bank-a</c>, or else its
    /// <see cref="ClientName"/>. No user has the name of a client.
    /// </summary>
    protected string? CallerName => Transaction.CallerInfo?.Name;

    /// <summary>The name that the role authority gave to <see cref="Caller"/> itself; null if it has none.</summary>
    protected string? ClientName => Transaction.ClientInfo?.Name;

    /// <summary>Asks the members of the cluster to do something outside of it, such as a payment.</summary>
    protected GrainOutbox Outbox => new(Activation);

    /// <summary>The replicated grain that makes this call; null if it comes from a client or is a reminder.</summary>
    protected IReplicatedGrain? CallingGrain => Transaction.CallingGrain;

    /// <summary>Gets other replicated grains. Calls join this transaction, unless they are <c>[OneWay]</c>.</summary>
    protected IGrainFactory GrainFactory => Transaction;

    /// <summary>True if earlier calls have stored anything for this grain.</summary>
    protected bool Exists => Activation.Exists;

    private GrainTransaction Transaction => Activation.Transaction;

    /// <summary>
    /// Called before the first call, and again after <see cref="DeactivateOnIdle"/>. A replicated grain is never
    /// deactivated otherwise. If that first call is read-only, what this changes is dropped, and it runs again, unless
    /// it has used the time or random values.
    /// </summary>
    /// <param name="cancellationToken">Never cancelled.</param>
    [SuppressMessage("Naming", "CA1725", Justification = "Named as in Orleans' Grain, whose overrides are ported.")]
    public virtual Task OnActivateAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Schedules a call of the grain's <see cref="IRemindable"/>, as a transaction of its own.</summary>
    /// <param name="reminderName">1 to 200 characters. It replaces a reminder of the same name.</param>
    /// <param name="dueTime">How long from now, up to ten years.</param>
    /// <param name="period">From a second to ten years; <see cref="Timeout.InfiniteTimeSpan"/> for once.</param>
    /// <remarks>A reminder that throws is rolled back, and retried with a backoff from 1 s to 1 h.</remarks>
    /// <exception cref="OperationRejectedException">
    /// An argument is out of range, or the grain is not remindable.
    /// </exception>
    public Task<IGrainReminder> RegisterOrUpdateReminder(string reminderName, TimeSpan dueTime, TimeSpan period)
    {
        ArgumentNullException.ThrowIfNull(reminderName);
        if (this is not IRemindable)
            throw new OperationRejectedException(
                $"{GetType().Name} registers a reminder, so it must implement {nameof(IRemindable)}."
            );
        var reminder = Reminder.Create(Activation.Path, reminderName, Transaction.Timestamp, dueTime, period);
        Transaction.ChangeReminders(Key.Length + reminderName.Length).Set(reminder);
        return Task.FromResult<IGrainReminder>(new ReminderHandle(reminderName));
    }

    /// <summary>Removes a reminder, if it still exists.</summary>
    public Task UnregisterReminder(IGrainReminder reminder)
    {
        ArgumentNullException.ThrowIfNull(reminder);
        Transaction
            .ChangeReminders(Key.Length + reminder.ReminderName.Length)
            .Cancel(Activation.Path, reminder.ReminderName);
        return Task.CompletedTask;
    }

    /// <summary>Gets a reminder of this grain; null if there is none with that name.</summary>
    public Task<IGrainReminder?> GetReminder(string reminderName)
    {
        ArgumentNullException.ThrowIfNull(reminderName);
        GrainMeter.Charge(GrainTransaction.StepsPerEntry + Key.Length + reminderName.Length);
        return Task.FromResult<IGrainReminder?>(
            new Reminders(Transaction.State).Has(Activation.Path, reminderName)
                ? new ReminderHandle(reminderName)
                : null
        );
    }

    /// <summary>Lists the reminders of this grain, by name.</summary>
    public Task<List<IGrainReminder>> GetReminders() =>
        Task.FromResult<List<IGrainReminder>>([
            .. new Reminders(Transaction.State)
                .NamesOf(Activation.Path)
                .Select(static name => new ReminderHandle(name)),
        ]);

    /// <summary>Runs when a method that may write, or the activation, has returned.</summary>
    internal virtual void OnCallEnding() { }

    /// <summary>
    /// Has the next call run <see cref="OnActivateAsync"/> again. It saves no memory, because no grain stays in memory
    /// between calls. The grain's states, collections and reminders stay.
    /// </summary>
    /// <exception cref="OperationRejectedException">The class has stored fields, which would be lost.</exception>
    protected void DeactivateOnIdle() => Activation.Deactivate();

    /// <summary>
    /// Deletes the grain's fields, states, collections, reminders and subscriptions when this call ends. That costs the same at any
    /// size. The events that it has published stay.
    /// </summary>
    protected void DeleteGrain() => Activation.Delete();

    /// <summary>True if <see cref="Caller"/> has this role, or the user for whom it calls.</summary>
    protected bool IsInRole(string role) => Transaction.CallerInfo?.Roles.Contains(role) == true;

    /// <summary>Publishes an event. Subscribers get it if the transaction commits, and only then.</summary>
    /// <param name="event">Up to 16 KiB as JSON. Its class's name or <c>[Alias]</c> names the event.</param>
    /// <exception cref="OperationRejectedException">It is too large or cannot be kept, or this is a read.</exception>
    protected void Publish(object @event)
    {
        ArgumentNullException.ThrowIfNull(@event);
        Transaction.Publish(Activation, @event);
    }

    /// <summary>Lists the keys of the grains of a type that exist, in the order of their UTF-8 bytes.</summary>
    /// <param name="after">The last key of the previous page; null for the first page.</param>
    /// <param name="limit">How many keys at most, from 1 to 1,000.</param>
    /// <typeparam name="TGrain">The grains' interface.</typeparam>
    protected KeyPage ListKeys<TGrain>(string? after = null, int limit = 100)
        where TGrain : IReplicatedGrain =>
        GrainRecord.ListKeys(
            Transaction.State,
            Transaction.Classes.Get(GrainInterface.Of(typeof(TGrain)).Name),
            after,
            limit
        );

    private sealed record ReminderHandle(string ReminderName) : IGrainReminder;
}

/// <summary>A replicated grain with one state, in place of Orleans' <see cref="Grain{TGrainState}"/>.</summary>
/// <typeparam name="TState">Its new instance is the state of a grain that was never changed.</typeparam>
public abstract class ReplicatedGrain<TState> : ReplicatedGrain
    where TState : class, new()
{
    /// <summary>The state. Change it, or put another object here: it is stored when the call returns.</summary>
    protected TState State
    {
        get => Storage.State;
        set => Storage.State = value;
    }

    private IPersistentState<TState> Storage => (IPersistentState<TState>)Activation.Facet(GrainFacet.DefaultState);

    /// <inheritdoc cref="Orleans.Core.IStorage.ClearStateAsync()"/>
    protected Task ClearStateAsync() => Storage.ClearStateAsync();

    /// <summary>Stores the state even if it is still the default. A changed state is stored without this.</summary>
    protected Task WriteStateAsync() => Storage.WriteStateAsync();

    /// <summary>Drops what this call has changed in the state since it was last written.</summary>
    protected Task ReadStateAsync() => Storage.ReadStateAsync();
}
