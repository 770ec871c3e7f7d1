using OrleansPbft.Testing;

namespace OrleansPbft;

/// <summary>The base class of a replicated grain, in place of Orleans' <see cref="Grain"/>.</summary>
/// <remarks>
/// <para>One call from outside is one transaction. A call that throws has changed nothing, also in the grains that it
/// called. The grain's fields are stored after each call, except injected services and those marked
/// <c>[NonSerialized]</c>. The constructor runs for each call.</para>
/// <para>Several replicas run each call independently, so the code must be deterministic, and wait for nothing but
/// other replicated grains. The build finds most mistakes, and a call on which the replicas cannot agree fails without
/// effect (see <c>pbft docs determinism</c>).</para>
/// </remarks>
/// <example>
/// <code>
/// [Authorize(Roles = "teller")]
/// public sealed class Account : ReplicatedGrain, IAccount
/// {
///     private long _cents;
///
///     public Task Deposit(long cents)
///     {
///         ArgumentOutOfRangeException.ThrowIfNegativeOrZero(cents);
///         _cents = checked(_cents + cents);
///         return Task.CompletedTask;
///     }
///
///     public Task&lt;long&gt; GetBalance() =&gt; Task.FromResult(_cents);
/// }
/// </code>
/// </example>
[StatelessWorker] // this and [Reentrant] apply only to the Orleans activation that forwards calls to the replicas
[Reentrant]
[RequiresReplica(IsReplicated = true)]
public abstract class ReplicatedGrain : IGrainBase, IGrainInstance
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

    GrainPath IGrainPathSource.Path => Activation.Path;

    internal GrainActivation Activation => _activation.RequireOpen();

    /// <summary>
    /// The grain's key as text: a string, an integer in decimal notation, or a Guid with hyphens. The extension of a
    /// compound key follows a plus sign, as in <c>42+savings</c>.
    /// </summary>
    protected string Key => Activation.Path.Key;

    /// <summary>The time that all replicas agree on, in UTC. <c>DateTime.UtcNow</c> returns the same.</summary>
    protected DateTimeOffset Now => Transaction.Now;

    /// <summary>
    /// Random numbers, the same at all replicas and different for each call. <c>Random.Shared</c> and
    /// <c>Guid.NewGuid()</c> draw from them. They are predictable, so do not use them for secrets or for lotteries.
    /// </summary>
    protected Random Random => Transaction.Random;

    /// <summary>
    /// The client that signed the call. In a call between grains, this is still the client that started the
    /// transaction. For a call through HTTP or Orleans, that is the silo's key, or the application's key from
    /// <c>AddPbftClient</c>. For a call through a <see cref="SigningClient"/>, it is the user's key.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// The transaction has no caller. It runs a reminder, a stream item, an outbox callback, or a one-way call whose
    /// caller was revoked (see <c>pbft docs authorization</c>).
    /// </exception>
    protected ClientId Caller =>
        Transaction.Caller
        ?? throw new OperationRejectedException(
            "This transaction has no caller. It is a reminder, an item of a stream, a callback of the outbox, or a one-way call whose caller was revoked. Use CallingGrain, or pass the client as a value."
        );

    /// <summary>
    /// The name of the user on whose behalf <see cref="Caller"/> calls, such as <c>ada@bank-a</c>. Without a user, this
    /// is <see cref="ClientName"/>, which may be null. A user never has the same name as a client.
    /// </summary>
    protected string? CallerName => Transaction.CallerInfo?.Name;

    /// <summary>
    /// The organisation that vouches for <see cref="CallerName"/>, such as <c>bank-a</c>; null if there is no name, or
    /// the name has no domain. A role means the same in all domains, so check this too if several domains use the role.
    /// </summary>
    protected string? CallerDomain => Transaction.CallerInfo?.Domain;

    /// <summary>The name that a role authority assigned to <see cref="Caller"/> itself; null if it has none.</summary>
    protected string? ClientName => Transaction.ClientInfo?.Name;

    /// <summary>Sends requests to the cluster's members to act in the outside world, for example to make a payment.</summary>
    protected GrainOutbox Outbox => new(Activation.UseCall());

    /// <summary>The replicated grain that made this call; null for a call from a client, a reminder or an outbox callback.</summary>
    protected IReplicatedGrain? CallingGrain => Transaction.CallingGrain;

    /// <summary>Gets other replicated grains. Calls join this transaction, unless they are <c>[OneWay]</c>.</summary>
    protected IGrainFactory GrainFactory => Activation.Transaction;

    /// <summary>True if earlier calls have stored anything for this grain, and always in the getter of an index or of <see cref="Owners"/>.</summary>
    protected bool Exists => Activation.Exists || Activation.Transaction.RunningGetter is not null;

    /// <summary>
    /// Who may read this grain's data under a rule with <see cref="AllowReadAttribute.OwnerOnly"/>; by default
    /// <see cref="Key"/>. An owner is a name, such as <c>ada@bank</c>, or all names of a domain, such as <c>@bank</c>.
    /// </summary>
    /// <remarks>
    /// <para>An override is evaluated and stored whenever the grain is saved, and for all grains after its code has
    /// changed. It may read only the grain's key and stored data. It may return at most 32 strings of up to 320 characters, of
    /// which null and empty ones are ignored. Otherwise the call fails.</para>
    /// <para>An owner can also read the history and events that predate its ownership, but not those of a deleted grain
    /// with the same key. Owners do not restrict who may call a method (see <c>pbft docs authorization owners</c>).</para>
    /// </remarks>
    /// <example>
    /// <code>
    /// protected override IEnumerable&lt;string&gt; Owners =&gt; [$"@{_payerBank}", $"@{_payeeBank}"];
    /// </code>
    /// </example>
    protected virtual IEnumerable<string> Owners => [Key];

    private GrainTransaction Transaction => Activation.UseCall().Transaction;

    /// <summary>
    /// Called before the grain's first call, and again after <see cref="DeactivateOnIdle"/> or
    /// <see cref="DeleteGrain"/>. A replicated grain is never deactivated otherwise.
    /// </summary>
    /// <remarks>
    /// If the first call is read-only, the changes of this method are discarded, and the method runs again before the
    /// next call. However, the changes are stored if the method has used the time or random values, because a second
    /// run would give a different result.
    /// </remarks>
    /// <param name="cancellationToken">Never cancelled.</param>
    /// <returns>A task that may wait only for other replicated grains. If the task fails, the call fails.</returns>
    [SuppressMessage("Naming", "CA1725", Justification = "Named as in Orleans' Grain, whose overrides are ported.")]
    public virtual Task OnActivateAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Schedules a call of the grain's <see cref="IRemindable"/>, as a transaction of its own.</summary>
    /// <param name="reminderName">A name of 1 to 200 characters. An existing reminder with this name is replaced.</param>
    /// <param name="dueTime">The delay until the first tick, from zero to ten years.</param>
    /// <param name="period">
    /// The time between ticks, from one second to ten years; <see cref="Timeout.InfiniteTimeSpan"/> for a single tick.
    /// </param>
    /// <remarks>A reminder that throws is rolled back, and retried with a backoff from 1 s to 1 h.</remarks>
    /// <returns>A handle to pass to <see cref="UnregisterReminder"/>.</returns>
    /// <exception cref="OperationRejectedException">
    /// An argument is out of range, the grain does not implement <see cref="IRemindable"/>, or the call is read-only.
    /// </exception>
    /// <exception cref="ArgumentNullException"><paramref name="reminderName"/> is null.</exception>
    /// <example>
    /// <code>
    /// await RegisterOrUpdateReminder("interest", dueTime: TimeSpan.FromDays(1), period: TimeSpan.FromDays(1));
    /// </code>
    /// </example>
    public Task<IGrainReminder> RegisterOrUpdateReminder(string reminderName, TimeSpan dueTime, TimeSpan period)
    {
        ArgumentNullException.ThrowIfNull(reminderName);
        if (this is not IRemindable)
            throw new OperationRejectedException(
                $"{GetType().Name} registers a reminder, so it must implement {nameof(IRemindable)}."
            );
        var reminder = Reminder.Create(Activation.Path, reminderName, Transaction.Timestamp, dueTime, period);
        Transaction.ChangeWork(Key.Length + reminderName.Length).Add(reminder with { Origin = Transaction.Origin });
        return Task.FromResult<IGrainReminder>(new ReminderHandle(reminderName));
    }

    /// <summary>Removes a reminder, if it still exists.</summary>
    /// <returns>A completed task.</returns>
    /// <exception cref="OperationRejectedException">The call is read-only.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="reminder"/> is null.</exception>
    public Task UnregisterReminder(IGrainReminder reminder)
    {
        ArgumentNullException.ThrowIfNull(reminder);
        Transaction
            .ChangeWork(Key.Length + reminder.ReminderName.Length)
            .Cancel(Activation.Path, reminder.ReminderName);
        return Task.CompletedTask;
    }

    /// <summary>Finds a reminder of this grain by name.</summary>
    /// <returns>The reminder's handle; null if there is no such reminder.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="reminderName"/> is null.</exception>
    public Task<IGrainReminder?> GetReminder(string reminderName)
    {
        ArgumentNullException.ThrowIfNull(reminderName);
        GrainMeter.Charge(GrainPrices.StepsPerLookup + Key.Length + reminderName.Length);
        return Task.FromResult<IGrainReminder?>(
            new WorkStore(Transaction.State).Has(Activation.Path, reminderName)
                ? new ReminderHandle(reminderName)
                : null
        );
    }

    /// <summary>Lists the reminders of this grain.</summary>
    /// <returns>The handles of the reminders, sorted by name.</returns>
    public Task<List<IGrainReminder>> GetReminders() =>
        Task.FromResult<List<IGrainReminder>>([
            .. new WorkStore(Transaction.State)
                .NamesOf(Activation.Path)
                .Select(static name => new ReminderHandle(name)),
        ]);

    IEnumerable<string>? IGrainInstance.ListOwners() => Owners;

    void IGrainInstance.OnCallEnding() => OnCallEnding();

    /// <summary>Runs after the grain is activated, and after each method that is not read-only has returned.</summary>
    internal virtual void OnCallEnding() { }

    /// <summary>
    /// Makes the next call run <see cref="OnActivateAsync"/> again. This saves no memory, because no grain stays in
    /// memory between calls. The grain keeps its states, collections and reminders.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// The class has stored fields, which would be lost, or the call is read-only.
    /// </exception>
    protected void DeactivateOnIdle() => Activation.Deactivate();

    /// <summary>
    /// Deletes the grain's fields, states, collections, files, reminders and subscriptions when this call ends. Even very
    /// large collections are cheap to delete. Its history and its events remain, unless it calls
    /// <see cref="EraseHistory"/> too.
    /// </summary>
    /// <exception cref="OperationRejectedException">The call is read-only.</exception>
    protected void DeleteGrain() => Activation.Delete();

    /// <summary>
    /// Erases the grain's history, and the events that it has published so far. That is cheap, however many there are.
    /// The history continues with an entry that names this call's caller, but contains none of the call's values.
    /// </summary>
    /// <remarks>
    /// No client gets the grain's stream items, calls of observers or entries of the ledger from earlier transactions
    /// either. The replicas still store those, and the results of call ids (see <c>pbft docs erasure</c>).
    /// The log of a journaled grain is part of its state, which <see cref="DeleteGrain"/> deletes.
    /// </remarks>
    /// <exception cref="OperationRejectedException">The call is read-only.</exception>
    protected void EraseHistory() => HistoryFeature.Erase(Activation.UseCall());

    /// <summary>
    /// Checks a role of the user on whose behalf <see cref="Caller"/> calls, or of the client itself if there is no
    /// user.
    /// </summary>
    /// <returns>True if that user or client has the role; false otherwise, and if the transaction has no caller.</returns>
    protected bool IsInRole(string role) => Transaction.CallerInfo?.Roles.Contains(role) == true;

    /// <summary>Checks that an organisation has a domain in this cluster, for example before a transfer to it.</summary>
    /// <param name="domain">Its name without an @, such as <c>bank</c>.</param>
    /// <returns>
    /// True if the cluster lists the domain. In a cluster without a list, and in a tester, true if a client has a name
    /// in the domain, or may call for its users.
    /// </returns>
    /// <exception cref="ArgumentNullException"><paramref name="domain"/> is null.</exception>
    protected bool DomainExists(string domain)
    {
        ArgumentNullException.ThrowIfNull(domain);
        GrainMeter.Charge(GrainPrices.StepsPerLookup + domain.Length);
        return Transaction.Clients.HasDomain(domain);
    }

    /// <summary>Checks that a name exists in <see cref="CallerDomain"/>, for example before a transfer to it.</summary>
    /// <param name="name">The whole name, such as <c>ada@bank</c>.</param>
    /// <returns>True if a key has the name, or a server has written for that user. Until then, a user is unknown.</returns>
    /// <exception cref="OperationRejectedException">
    /// The caller has no name, or the name is in another domain, whose names are not the caller's to learn.
    /// </exception>
    /// <exception cref="ArgumentNullException"><paramref name="name"/> is null.</exception>
    protected bool NameExists(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        GrainMeter.Charge((3 * GrainPrices.StepsPerLookup) + name.Length);
        var (caller, clients) = (Transaction.CallerInfo, Transaction.Clients);
        if (caller is null || (Domain.In(name) ?? caller.Domain) != caller.Domain)
            throw new OperationRejectedException(
                $"{nameof(NameExists)} needs a caller with a name, and answers only for that caller's domain. For other names, use {nameof(DomainExists)}."
            );
        return UserName.IsValid(name) && clients.DomainOf(name) == caller.Domain && clients.HasName(name);
    }

    /// <summary>Keeps a file that the caller has uploaded for this grain, until the grain deletes it. That caller may repeat this.</summary>
    /// <returns>The domains that can read the file, in ordinal order; none if it is public.</returns>
    /// <exception cref="OperationRejectedException">
    /// The file has expired, is for another grain or from another caller, or does not match. Or the call is read-only.
    /// </exception>
    /// <exception cref="ArgumentNullException"><paramref name="file"/> is null.</exception>
    protected IReadOnlyList<string> AcceptFile(FileReference file)
    {
        ArgumentNullException.ThrowIfNull(file);
        return FileFeature.Accept(Activation.UseCall(), file);
    }

    /// <summary>Deletes a file that this grain has accepted. Its uploader's member gets the space back soon after.</summary>
    /// <returns>False if the file is deleted already, or was never accepted.</returns>
    /// <exception cref="OperationRejectedException">The file is for another grain or does not match, or the call is read-only.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="file"/> is null.</exception>
    protected bool DeleteFile(FileReference file)
    {
        ArgumentNullException.ThrowIfNull(file);
        return FileFeature.Delete(Activation.UseCall(), file);
    }

    /// <summary>Publishes an event. Subscribers receive it if the transaction commits, and only then.</summary>
    /// <param name="event">The event, of up to 16 KiB as JSON. Its name is the <c>[Alias]</c> or the name of its class.</param>
    /// <exception cref="OperationRejectedException">
    /// The event is too large or cannot be serialized, or the call is read-only.
    /// </exception>
    /// <exception cref="ArgumentNullException"><paramref name="event"/> is null.</exception>
    /// <typeparam name="TEvent">The silo's OpenAPI document describes this type or its cases, and their derived types.</typeparam>
    protected void Publish<TEvent>(TEvent @event)
        where TEvent : notnull
    {
        ArgumentNullException.ThrowIfNull(@event);
        EventFeature.Publish(Activation.UseCall(), @event);
    }

    /// <summary>
    /// Lets a private grain publish a value to the whole cluster, as a <see cref="Disclosure"/>. That happens when the
    /// circle has confirmed the call, and only then.
    /// </summary>
    /// <param name="value">The value, of up to 2 KiB as JSON. One transaction can disclose eight values.</param>
    /// <exception cref="OperationRejectedException">
    /// The grain is not private, the call is read-only, or a limit is exceeded.
    /// </exception>
    /// <exception cref="ArgumentNullException"><paramref name="value"/> is null.</exception>
    protected void Disclose(object value)
    {
        ArgumentNullException.ThrowIfNull(value);
        DisclosedValue.Add(Activation.UseCall(), value);
    }

    /// <summary>Lists the keys of the grains of a type that exist, in the order of their UTF-8 bytes.</summary>
    /// <param name="after"><see cref="KeyPage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of keys, from 1 to 1,000.</param>
    /// <typeparam name="TGrain">The grains' interface.</typeparam>
    /// <returns>A page of keys. A page of long keys may be shorter than the limit.</returns>
    /// <exception cref="OperationRejectedException">
    /// The limit is out of range, or the interface does not identify exactly one grain class.
    /// </exception>
    protected KeyPage ListKeys<TGrain>(string? after = null, int limit = 100)
        where TGrain : IReplicatedGrain =>
        GrainRecord.ListKeys(
            Transaction.State,
            Transaction.Format,
            Transaction.Classes.Get(GrainInterface.Of(typeof(TGrain)).Name).Name,
            after,
            limit
        );

    /// <summary>Finds grains by the value of a property with an <see cref="IndexedAttribute"/>.</summary>
    /// <remarks>
    /// The query sees all changes of this transaction, also those of this grain and of the grains that wait for it. No
    /// <see cref="AllowReadAttribute"/> applies, so check to whom you return the result.
    /// </remarks>
    /// <param name="index">The index, as the grains' interface declares it.</param>
    /// <param name="range">The values to find. A string may be up to 256 characters long.</param>
    /// <param name="after"><see cref="IndexPage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of keys, from 1 to 1,000.</param>
    /// <typeparam name="TGrain">The grains' interface.</typeparam>
    /// <returns>A page of keys.</returns>
    /// <exception cref="PbftIndexNotReadyException">
    /// The index is being filled. Or it lacks grains, and the range lacks <see cref="ValueRange.AllowIncomplete"/>.
    /// </exception>
    /// <exception cref="OperationRejectedException">There is no such index, or an argument does not fit it.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="index"/> or <paramref name="range"/> is null.</exception>
    protected IndexPage FindKeys<TGrain>(
        IndexName<TGrain> index,
        ValueRange range,
        string? after = null,
        int limit = 100
    )
        where TGrain : IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(index);
        ArgumentNullException.ThrowIfNull(range);
        var grain = Transaction.Classes.Get(GrainInterface.Of(typeof(TGrain)).Name);
        return new IndexQuery(Transaction, grain, reader: null).Find(
            $"{index}",
            range.Query,
            after,
            limit,
            range.AllowsIncomplete
        );
    }

    private sealed record ReminderHandle(string ReminderName) : IGrainReminder;
}

/// <summary>A replicated grain with one state, in place of Orleans' <see cref="Grain{TGrainState}"/>.</summary>
/// <typeparam name="TState">
/// The type of the state. A grain without a stored state starts with a new instance.
/// </typeparam>
public abstract class ReplicatedGrain<TState> : ReplicatedGrain
    where TState : class, new()
{
    /// <summary>The grain's state, which you can modify or replace. Changes are stored when the call returns.</summary>
    /// <exception cref="OperationRejectedException">The grain's constructor uses the state.</exception>
    protected TState State
    {
        get => Storage.State;
        set => Storage.State = value;
    }

    private IPersistentState<TState> Storage => (IPersistentState<TState>)Activation.Facet(GrainFacet.DefaultState);

    /// <summary>Deletes the stored state, so that <see cref="State"/> is a new instance again.</summary>
    /// <returns>A completed task.</returns>
    /// <exception cref="OperationRejectedException">The call is read-only.</exception>
    protected Task ClearStateAsync() => Storage.ClearStateAsync();

    /// <summary>Stores the state even if it is still the default. A changed state is stored without calling this method.</summary>
    /// <returns>A completed task.</returns>
    /// <exception cref="OperationRejectedException">The state cannot be serialized, or the call is read-only.</exception>
    protected Task WriteStateAsync() => Storage.WriteStateAsync();

    /// <summary>Discards the changes that this call has made to the state since the state was last written.</summary>
    /// <returns>A completed task.</returns>
    protected Task ReadStateAsync() => Storage.ReadStateAsync();
}
