namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// One <em>transaction</em> at one replica: a call from outside, and all its nested calls
/// (docs/internals/endorsement.md#grains-as-one-service).
/// </summary>
/// <remarks>
/// Everything runs on one thread, and a nested call has already ended when its proxy returns. <see cref="CallStack"/>
/// gives each call a savepoint, so a call that throws has changed nothing. Its caller learns of that through
/// <see cref="NestedFailures"/>.
/// </remarks>
internal sealed class GrainTransaction : GrainFactoryBase, IValueContext, IDisposable
{
    private readonly GrainOperation? _operation;
    private readonly CallStack _calls;
    private readonly (IValueContext? Transaction, CallBudget? Count, SynchronizationContext? Context) _outer;
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private IServiceScope? _scope;
    private Func<ClientInfo?>? _findCaller;
    private GrainUser? _claimedUser; // with the roles that the client has sent
    private bool _isOver;

    /// <summary>Begins a transaction on this thread.</summary>
    /// <param name="operation">
    /// The ordered operation that is being executed; null for a read that the replica answers without ordering.
    /// </param>
    /// <param name="budget">The limits on the work of the grain code; null if no grain is called.</param>
    public GrainTransaction(
        GrainClasses classes,
        ServiceState state,
        GrainFormat format,
        GrainOperation? operation = null,
        ClientId? caller = null,
        CallBudget? budget = null,
        MemberKeys? members = null
    )
    {
        Classes = classes;
        State = state;
        Format = format;
        _operation = operation;
        Caller = caller;
        Budget = budget ?? new();
        Members = members ?? MemberKeys.None;
        _calls = new(this, Budget, operation);
        _outer = (IValueContext.OfThread, GrainMeter.Use(budget), SynchronizationContext.Current);
        IValueContext.OfThread = this;
        SynchronizationContext.SetSynchronizationContext(new InlineContext(this, _calls));
    }

    /// <summary>The transaction whose grains this thread runs; null if it runs anything else.</summary>
    public static GrainTransaction? Current => (GrainTransaction?)IValueContext.Current;

    public GrainClasses Classes { get; }

    public ServiceState State { get; }

    /// <summary>The runner's call; null in a transaction that stores nothing, such as a check or a probe.</summary>
    public RunningCall? Call { get; init; }

    public CallFeature[] Features => Call?.Runner.Features ?? [];

    public GrainFormat Format { get; }

    public CallBudget Budget { get; }

    /// <summary>The client that signed the call; null if there is none, as in a reminder.</summary>
    public ClientId? Caller { get; private set; }

    /// <summary>The client that relayed the caller's <see cref="SignedCall"/>; null for other calls. It gives no rights.</summary>
    public ClientId? Relay { get; set; }

    /// <summary>
    /// The client and the user that have caused the work, directly or through other scheduled work, as a
    /// <see cref="WorkOrigin"/>; null if an import names none. Fair queuing uses the client, and the quarantine uses
    /// both. The origin grants no rights.
    /// </summary>
    public string? Origin =>
        IsMigrating ? null
        : Work is not null ? Work.Origin
        : Caller is not null ? OwnOrigin.ToString()
        : null;

    /// <summary>
    /// The user on whose behalf the client calls, with only the roles that the client may grant; null if the client
    /// calls for itself.
    /// </summary>
    public ClientInfo? User { get; private set; }

    /// <summary>The name and roles of the caller's key; null if it has none.</summary>
    public ClientInfo? ClientInfo
    {
        get => Caller is { } caller ? field ??= Clients.Find(caller) : null;
        init;
    }

    /// <summary>The name and roles that the access rules see.</summary>
    public ClientInfo? CallerInfo => User ?? ClientInfo;

    /// <summary>
    /// The calling client and its user, in the form that is saved with a one-way call or a stream subscription so that
    /// their rights can be checked later; null if there is no caller.
    /// </summary>
    public StoredCaller? StoredCaller =>
        Caller is { } client ? new(client, User is { } user ? new(user.Name, [.. user.Roles]) : null, Relay) : null;

    public RoleAuthorityList RoleAuthority => Call?.Runner.Settings.RoleAuthority ?? [];

    public ClientDirectory Clients => field ??= new(State, RoleAuthority);

    public OwnerStore Owners => new(State, Classes, Format);

    public MemberKeys Members { get; }

    /// <summary>The id of the call from outside; null if it has none, and in scheduled work.</summary>
    public string? CallId { get; private set; }

    /// <summary>The scheduled work that the transaction runs; null for a call from outside.</summary>
    public ScheduledWork? Work { get; private set; }

    /// <summary>True while a <see cref="MigrationInvocation"/> runs, with the calls that it makes.</summary>
    public bool IsMigrating => Migrating is not null;

    /// <summary>The class of the innermost running <see cref="MigrationInvocation"/>; null for none.</summary>
    public GrainClass? Migrating { get; private set; }

    /// <summary>By default a cache of this transaction alone, which therefore never has a hit.</summary>
    public DecodedStateCache DecodedStates
    {
        get => field ??= new();
        init;
    }

    /// <summary>Why the transaction's outermost call runs.</summary>
    public InvocationKind Kind =>
        Work is not null ? InvocationKind.Scheduled
        : _operation is null ? InvocationKind.Read
        : InvocationKind.Ordered;

    /// <summary>The grain whose code runs.</summary>
    /// <exception cref="OperationRejectedException">No grain is running, or the grain is still in its constructor.</exception>
    public static GrainActivation Running =>
        Current?._calls.Activation
        ?? throw new OperationRejectedException(
            "Only a method of a replicated grain can use its streams and observers."
        );

    /// <summary>The grain that made the running call; null if none did.</summary>
    public IReplicatedGrain? CallingGrain =>
        _calls.Sender is { } sender ? (IReplicatedGrain)CreateReference(typeof(IReplicatedGrain), sender) : null;

    public Instant Timestamp => Ordered.Context.Timestamp;

    public DateTimeOffset Now => Timestamp.ToDateTimeOffset();

    public Random Random => Ordered.Random;

    /// <summary>The services that grains inject. Each transaction has its own service scope.</summary>
    public UncountedServices Services => field ??= new((_scope = Classes.Services.CreateScope()).ServiceProvider);

    /// <summary>
    /// True while the transaction is running on the current thread. False for code that was left running after the
    /// call, or that runs on another thread.
    /// </summary>
    public bool IsOpen => !_isOver && Environment.CurrentManagedThreadId == _thread;

    /// <summary>
    /// How often grain code in this transaction has read the clock or the random generator. Both give the same values
    /// at all replicas, but other values in a later call.
    /// </summary>
    public int EnvironmentReads { get; private set; }

    /// <summary>
    /// How many loaded objects were initialized from the clock or the random generator (see <see cref="OnLoaded"/>). If
    /// the count grows during a read-only call, the grain is saved instead of rolled back, so that later calls see the
    /// same initial values.
    /// </summary>
    public int EnvironmentDefaults { get; private set; }

    /// <summary>Names the getter that <see cref="GrainActivation.RunGetter"/> runs; null for none.</summary>
    public string? RunningGetter { get; set; }

    /// <inheritdoc cref="CallStack.Unsaved"/>
    public IEnumerable<GrainActivation> UnsavedGrains => _calls.Unsaved;

    // The ordered operation, which supplies the agreed time and random values. An unordered read has none, so the
    // getter stops the call, and the client resubmits the call as an ordered request.
    public GrainOperation Ordered
    {
        get
        {
            EnvironmentReads++;
            Call?.NeedsOrder = _operation is null;
            return _operation
                ?? throw Budget.Abort("The read needs an agreed time or random values, so it must be ordered.");
        }
    }

    public bool IsStateFull => _operation?.Context.IsStateFull == true;

    /// <inheritdoc cref="OperationContext.Member"/>
    public string? Member => _operation?.Context.Member;

    // An organisation can enroll any number of keys, so a signer counts as a user of its relay.
    private WorkOrigin OwnOrigin =>
        Relay is { } relay ? new(relay, ClientInfo?.Name, Member) : new(Caller ?? default, User?.Name, Member);

    /// <summary>
    /// Refuses a call before it begins, because the state is full. Rolling back only the calls that enlarge the state
    /// would keep or undo a call depending on its result.
    /// </summary>
    public OperationRejectedException StateIsFull() =>
        new(
            StateQuota.Describe(
                _operation!.Context,
                "so only reads and methods with [AllowWhenFull] run. Delete something with such a method"
            )
        );

    public static OperationRejectedException CallEnded() =>
        new("The call is over. A replicated grain must not keep running in the background.");

    /// <summary>Makes the transaction run on behalf of a user of the calling client. Null means the client itself.</summary>
    /// <inheritdoc cref="ClientDirectory.Admit"/>
    public void SignIn(GrainUser? user) =>
        (User, _claimedUser) = (user is null ? null : Clients.Admit(Caller!.Value, ClientInfo?.Users, user), user);

    /// <inheritdoc cref="ClientDirectory.Readmit"/>
    public (ClientId Client, ClientInfo? User)? Readmit(StoredCaller? caller) =>
        Clients.Readmit(caller, Call!.Runner.Settings.ListedClients);

    /// <inheritdoc cref="ICallMonitor.OnCall"/>
    public void Announce(GrainPath grain, string method)
    {
        var (client, user, _) = WorkOrigin.Parse(Work?.Origin) ?? OwnOrigin;
        Call?.Monitor?.OnCall(new($"{grain.Name}.{method}", grain.Key, client, user));
    }

    /// <summary>Runs the top-level call of the transaction, and returns its result as JSON.</summary>
    /// <exception cref="Exception">The call failed and was rolled back. The message is equal at all replicas.</exception>
    public ReadOnlyMemory<byte> Run(GrainCall call)
    {
        var (grain, path) = Classes.Resolve(new(call.Grain, call.Key));
        var invocation = new RootInvocation(grain, path, call);
        if (IsStateFull && !invocation.IsReadOnly && !invocation.Rule.IsAllowedWhenFull)
            throw StateIsFull();
        if (call.Id is not null && invocation.Method.Result is not null)
            UseSchema(grain, new(SchemaKind.Result, invocation.Method.Name));
        CallId = call.Id;
        Announce(path, invocation.Name);
        _calls.Run(invocation);
        return invocation.Result;
    }

    public void Begin(ScheduledWork work)
    {
        Invariant.Require(Caller is null, "scheduled work does not get the rights of the client that polls for it");
        Work = work;
    }

    public void RunOneWay(OneWayCall call)
    {
        var (grain, path) = Classes.Resolve(call.Path);
        // The client that caused this one-way call may have lost its access since. The call then still runs, but
        // without a caller and so without that client's rights. Dropping the call could leave work half done, such
        // as a transfer that has debited one account but not credited the other.
        if (Readmit(call.Caller) is { } caller)
            (Caller, User) = caller;
        Relay = call.Caller?.Relay;
        var invocation = new OneWayInvocation(grain, path, call, GrainPath.Parse(call.Sender!));
        Announce(path, invocation.Name);
        _calls.Run(invocation);
    }

    /// <summary>Runs scheduled work that calls no grain interface: a reminder, a stream item or a callback.</summary>
    public void RunCallback(GrainPath? sender, Func<GrainActivation, Task> invoke)
    {
        var (grain, path) = Classes.Resolve(Work!.Path);
        Announce(path, Work.Method);
        _calls.Run(new CallbackInvocation(grain, path, Work, sender, invoke));
    }

    /// <inheritdoc cref="CallStack.BeginErrorHandler"/>
    public void BeginErrorHandler() => _calls.BeginErrorHandler();

    /// <summary>Runs a step of a migration, which must not depend on whose call has happened to reach the grain first.</summary>
    public void RunWithoutCaller(MigrationInvocation step)
    {
        var outer = (Caller, User, Relay, Migrating);
        (Caller, User, Relay, Migrating) = (null, null, null, step.Class);
        try
        {
            _calls.Run(step);
        }
        finally
        {
            (Caller, User, Relay, Migrating) = outer;
        }
    }

    /// <summary>
    /// Creates a reference that implements all grain interfaces of the class, and not only <paramref name="contract"/>.
    /// </summary>
    public override object CreateReference(Type contract, GrainPath grain)
    {
        GrainMeter.Allocate(GrainPrices.BytesPerGrainReference);
        var (found, path) = Classes.Resolve(grain, contract);
        return GrainProxy.Create(this, found.Interface, path, found.WholeInterface);
    }

    /// <summary>Calls another grain. The arguments and the result are copied unless they are immutable.</summary>
    public override Task<object?> InvokeAsync(GrainPath grain, GrainMethod method, object?[] arguments, string? callId)
    {
        RequireNoGetter();
        if (!IsOpen || _calls.Running is not { } sender)
            throw CallEnded();
        try
        {
            Budget.Charge(Math.Max(GrainPrices.StepsPerNestedCall, grain.Key.Length));
            if (callId is not null)
                throw new OperationRejectedException(
                    "A call between replicated grains cannot have an id. Give the id to the call from outside."
                );
            if (!method.IsReadOnly && _calls.ReadOnlyMethod is not null)
                RequireWriter($"call {grain.Name}.{method.Name}, which is not");
            var call = new NestedInvocation(Classes.Get(grain.Name), grain, method.Name, sender);
            Classes.Find(sender.Name)?.RequireReaches(call.Class);
            if (method.IsOneWay)
                return Schedule(call, method.StoreArguments(arguments, Reader));
            RequireJoinable(call);
            call.Arguments = method.CopyArguments(arguments, Reader);
            _calls.Run(call);
            return Task.FromResult(call.Result);
        }
        catch (Exception problem) // the calling grain sees the exception when it awaits the task
        {
            return Format.FailsIfUnhandled && Budget.Failure is null
                ? _calls.Defer($"{grain.Name}.{method.Name}", problem)
                : Task.FromException<object?>(problem);
        }
    }

    /// <summary>
    /// Called after a grain, a state or a collection element has been constructed or deserialized. Returns true if that
    /// ran code which read the clock or the random generator, such as the initializer <c>Id = Guid.NewGuid()</c>. The
    /// object must then be stored even if the call does not change it. Otherwise the next call would run the
    /// initializer again, and see another id.
    /// </summary>
    /// <param name="readsBefore">The value of <see cref="EnvironmentReads"/> before the loading began.</param>
    public bool OnLoaded(int readsBefore)
    {
        if (EnvironmentReads == readsBefore)
            return false;
        EnvironmentDefaults++;
        return true;
    }

    /// <exception cref="OperationRejectedException">A read-only method is running.</exception>
    public void RequireWriter(string change)
    {
        RequireNoGetter();
        if (_calls.ReadOnlyMethod is { } reader)
            throw new OperationRejectedException(
                $"{reader} is [ReadOnly], so it cannot {change}. Remove the attribute."
            );
    }

    /// <summary>Stops the call if the getter of an index or of owners runs. Its value must follow from its grain's stored data.</summary>
    public void RequireNoGetter()
    {
        if (RunningGetter is { } name && IsOpen)
            throw Budget.Abort(
                $"The getter of {name} may only read its grain's key and stored data. It cannot use the time, random values, the caller or other grains, or change anything. Store such a value in a field."
            );
    }

    /// <summary>
    /// Prepares a change to a reminder or other scheduled work, and returns the store of that work. Checks that the
    /// call may write, and charges a fixed cost plus one step for each of the <paramref name="chars"/> characters to
    /// store.
    /// </summary>
    public WorkStore ChangeWork(int chars)
    {
        RequireWriter("change a reminder, a subscription or the outbox");
        Budget.Charge(GrainPrices.StepsPerRecord + chars);
        Ordered.Effects |= OperationEffects.Scheduled;
        return new(State);
    }

    /// <exception cref="UnauthorizedAccessException">The caller may not call this method.</exception>
    public void Authorize(MethodInvocation call)
    {
        var allowed = call.Rule.FindRefusal(
            call.Sender is { } other ? Classes.Find(other.Name)?.Type : null,
            _findCaller ??= () => CallerInfo
        );
        if (allowed is null)
            return;
        var caller =
            Caller is not { } client ? "scheduled work without a caller"
            : User is not null ? $"the user {User.Name} of the client {client}, who has {DescribeRoles(User)}"
            : ClientInfo is { } named ? $"the client {named.Name} ({client}), which has {DescribeRoles(named)}"
            : $"the client {client}, which has no name and no role";
        var origin = call.Sender is null ? caller : $"{call.Sender}, for {caller}";
        throw _calls.MarkDeterministic(
            new UnauthorizedAccessException($"{call} is only for {allowed}. The call came from {origin}.")
        );
    }

    /// <summary>Names the <see cref="Caller"/> or its user, as the subject of the sentence that refuses a read.</summary>
    public string DescribeReader(ClientId caller) =>
        User is { } user ? $"The user {user.Name} of the client {caller}"
        : ClientInfo is { } named ? $"The client {named.Name} ({caller})"
        : $"The client {caller}";

    /// <summary>Notes that the call relies on the schema of a class, or of one of its messages.</summary>
    public void UseSchema(GrainClass grain, MessageSlot? slot = null)
    {
        if (Call?.SchemaUses.Contains(new(grain, slot)) == false)
            Call.SchemaUses.Add(new(grain, slot));
    }

    public void Dispose()
    {
        _isOver = true;
        IValueContext.OfThread = _outer.Transaction;
        GrainMeter.Use(_outer.Count);
        SynchronizationContext.SetSynchronizationContext(_outer.Context);
        if (_scope is not null)
            ExecutionScope.RunOutside(_scope.Dispose);
    }

    /// <summary>Lists a caller's roles, and blames the client's grant only if it has left out a role of its user.</summary>
    private string DescribeRoles(ClientInfo caller) =>
        caller.Roles switch
        {
            [] => "no role",
            [var role] => $"the role {role}",
            var roles => $"the roles {string.Join(", ", roles)}",
        }
        + (
            _claimedUser?.Roles.Except(caller.Roles).Any() == true
                ? ". The client's grant lacks the user's other roles"
                : ""
        );

    private static void RequireJoinable(MethodInvocation call)
    {
        if (
            call.Method.Transaction
            is not (TransactionOption.Create or TransactionOption.Suppress or TransactionOption.NotAllowed)
        )
            return;
        throw new OperationRejectedException(
            $"{call} has TransactionOption.{call.Method.Transaction}, but a call between replicated grains joins its caller's transaction. Use CreateOrJoin, or [OneWay] for a transaction of its own."
        );
    }

    private Task<object?> Schedule(NestedInvocation call, Payload[] arguments)
    {
        Authorize(call); // fail now, while the sender can still see the error
        var (grain, key) = call.Path;
        ServiceState.RequireUnicode(key, "The key of a grain");
        var scheduled = ChangeWork(key.Length);
        UseSchema(call.Class);
        scheduled.Add(
            new OneWayCall(
                grain,
                key,
                call.Name,
                Timestamp.Microseconds,
                Ordered.NextPosition(),
                $"{call.Sender}",
                StoredCaller,
                arguments
            )
            {
                Origin = Origin,
            }
        );
        return Task.FromResult<object?>(null);
    }
}
