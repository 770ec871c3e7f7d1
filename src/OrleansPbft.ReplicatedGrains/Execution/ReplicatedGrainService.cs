using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Receives notifications about the grains of a replica. The methods run outside of grain calls, and must not throw.
/// </summary>
internal interface IGrainServiceObserver
{
    /// <summary>An ordered operation that called grains has ended.</summary>
    void OnEnded(GrainOperationTrace operation);

    /// <summary>A reminder, a one-way call or a nested call has failed, and no client learns of it.</summary>
    void OnFailed(string call, Exception failure);

    /// <summary>The outbox, which stores the grains' requests to external systems, may have new requests.</summary>
    void OnOutboxChanged();
}

/// <summary>
/// The service that runs replicated grains. Each call from outside is one transaction. Scheduled work, such as
/// reminders and one-way calls, runs only in a poll: an ordered <see cref="GrainCall.Remind"/> operation that a silo
/// sends when work is due.
/// </summary>
/// <remarks>
/// A replica has two instances (ADR 0063). The runner tries calls and answers reads, on a fork of the state. The
/// replica's own instance runs no grain: it follows the outcomes that the replicas have agreed on.
/// </remarks>
/// <param name="clock">Is told when scheduled work is due; null if nobody polls for reminders.</param>
internal sealed class ReplicatedGrainService(GrainClasses classes, ReminderClock? clock = null)
    : IEndorsedService,
        ICountedService,
        IHistorySource,
        ICallRecorder,
        IWatchedService,
        IPrefetchedService,
        IBacklogSource
{
    public const string TableName = ExportedEntry.GrainsTable;

    private const int MaxRecordedOperations = 256;
    private const int MaxChangedTopics = 100_000;
    private const int MaxPostponedBytes = 1 << 20; // of the arguments that one failed poll moves

    private static readonly byte[] EncodedRemind = GrainCall.Remind.Encode();

    private readonly OrderedStore _store = new();
    private readonly DecodedStateCache _decodedStates = new(); // only a runner loads grains
    private readonly Queue<(long Sequence, List<GrainCallTrace> Calls)> _recorded = [];
    private Instant _lastCalledAt;
    private HashSet<string> _changed = [];
    private OperationEffects _batchEffects; // of the operations that the current batch has applied so far
    private ReplicatedGrainService? _owner; // at a runner: the replica's instance, which has the settings
    private bool _hasLedger; // at a runner
    private OperationNotes? _notes; // of the last operation that was run or applied; null if that has failed
    private List<GrainCallTrace>? _calls; // at a runner: of the last operation
    private bool _hasAllChanged;
    private string[]? _awaited;
    private string? _lastPostponed; // only for reports, and always null at a runner
    private ICallMonitor? _monitor; // at a runner
    private bool _hasFollowedClasses; // caches that ChangeFeed.FollowClasses has run, and affects no result
    private volatile ImmutableSortedDictionary<string, int> _waiting = ImmutableSortedDictionary<string, int>.Empty;
    private volatile WaitingWork? _oldestWork;
    private volatile WaitingWork? _oldestRequest;

    public string Name => TableName;

    public StateTable State => _store.State;

    public ServiceState Values => field ??= new(_store, GrainMeter.ChargeLoaded);

    /// <summary>The clients that may give names and roles. They are part of the cluster's configuration.</summary>
    public ImmutableArray<ClientId> RoleAuthority { get; set; } = [];

    /// <summary>The clients that may use the cluster; null if all may.</summary>
    public IClientList? ListedClients { get; set; }

    /// <summary>
    /// The members (the organisations that run the replicas) to which grains can send outbox requests.
    /// </summary>
    public MemberKeys Members { get; set; } = MemberKeys.None;

    /// <summary>The cluster's options, for checking stored data against its limits; null for the defaults.</summary>
    public ProtocolOptions? Options { get; set; }

    public IReadOnlyDictionary<string, int> Waiting => _waiting;

    public WaitingWork? OldestWork => _oldestWork;

    public WaitingWork? OldestRequest => _oldestRequest;

    public IGrainServiceObserver? Observer { get; init; }

    /// <summary>
    /// When the next poll for scheduled work is needed, in microseconds on the replicated clock; null if nothing is
    /// scheduled. A poll is due at once if outbox requests wait for a former member, because the poll ends that wait.
    /// </summary>
    private long? NextDue => _waiting.Keys.Except(Members.Names).Any() ? 0 : new Reminders(Values).FirstDue;

    /// <summary>True if outbox requests wait for a former member.</summary>
    private bool HasOrphans => new OutboxStore(Values).FindOrphan(Members) is not null;

    private RequestMeter Meter => field ??= new(Values);

    public int Steps => Meter.Steps;

    /// <summary>
    /// This service, and not the replica, enforces the quota on the size of the state, for calls and reminders. One-way
    /// calls were accepted earlier, so they always run.
    /// </summary>
    bool IStateMachine.ChecksQuota => true;

    /// <summary>
    /// True if the last operation changed the state, apart from storing the result of a call with an idempotency key.
    /// Any client can send operations that change nothing, so the ledger (the log of executed operations) limits the
    /// space for such operations.
    /// </summary>
    public bool WasLastPrivileged { get; private set; }

    IEnumerable<ReadOnlyMemory<byte>> IHistorySource.LastChanged => _notes?.Grains ?? [];

    /// <remarks>
    /// Keys of records are grain paths. All other keys, those of collections too, begin with a tilde.
    /// </remarks>
    private IEnumerable<ReadOnlyMemory<byte>> ChangedGrains =>
        Values
            .ChangedKeys.Select(static key => key.StartsWith('~') ? CollectionHeader.OwnerOf(key)?.ToString() : key)
            .OfType<string>()
            .Distinct(StringComparer.Ordinal)
            .Select(static path => new ReadOnlyMemory<byte>(Encoding.UTF8.GetBytes(path)));

    public bool Restore(StateTable state)
    {
        // A runner is restored for every trial and read. The runner's table has only the rows of the replica's own
        // instance, and the runner's writes.
        if (
            !_store.Restore(state, mayHaveHidden: _owner is null || _owner._store.MayHaveHidden || _store.MayHaveHidden)
        )
            return false;
        (_hasAllChanged, _hasFollowedClasses) = (true, false);
        _batchEffects = OperationEffects.None;
        if (_owner is { } owner)
        {
            RoleAuthority = owner.RoleAuthority;
            ListedClients = owner.ListedClients;
            Members = owner.Members;
            return true;
        }

        OnOutboxChanged();
        (_oldestWork, _oldestRequest) = (new Reminders(Values).Oldest, new OutboxStore(Values).Oldest);
        clock?.OnScheduled(_store.MayHaveHidden ? 0 : NextDue);
        return true;
    }

    public string[]? TakeAwaited() => Interlocked.Exchange(ref _awaited, null);

    public IReadOnlyCollection<string>? TakeChanged()
    {
        if (_changed.Count == 0 && !_hasAllChanged)
            return [];
        var changed = _hasAllChanged ? null : _changed;
        (_changed, _hasAllChanged) = ([], false);
        return changed;
    }

    public IEnumerable<GrainCallTrace> CallsIn(long sequence) =>
        _recorded.Where(recorded => recorded.Sequence == sequence).SelectMany(static recorded => recorded.Calls);

    public void BeginRequest() => Meter.BeginRequest();

    /// <summary>Keeps the monitor, to which each transaction announces its own grain and method.</summary>
    public void OnRunning(ClientId client, ICallMonitor? monitor) => _monitor = monitor;

    public bool IsPoll(ReadOnlySpan<byte> operation) => operation.SequenceEqual(EncodedRemind);

    /// <summary>
    /// Tells the reminder clock when work is due. Also purges entries of cleared collections, and requests another poll
    /// while some are left. Clearing a large collection only hides its entries, and each batch with a poll deletes a
    /// limited number of them.
    /// </summary>
    /// <remarks>
    /// Silos delay their polls so that scheduled work takes only a fraction of the replicas' time. If every batch
    /// purged, one large cleared collection would slow all calls. Purging runs no grain, so it needs no endorsement.
    /// </remarks>
    void IStateMachine.EndBatch()
    {
        // Finding the next due work takes several scans, so that is done once for the whole batch.
        if (_batchEffects.HasFlag(OperationEffects.Polled))
        {
            clock?.OnPolled(NextDue, hasRun: _batchEffects.HasFlag(OperationEffects.RanScheduled));
            _store.Purge();
        }
        else if (_batchEffects.HasFlag(OperationEffects.Scheduled))
        {
            clock?.OnScheduled(NextDue);
        }

        if ((_batchEffects & (OperationEffects.Polled | OperationEffects.Scheduled)) != 0)
            _oldestWork = new Reminders(Values).Oldest;
        if (_batchEffects.HasFlag(OperationEffects.ChangedOutbox))
            _oldestRequest = new OutboxStore(Values).Oldest;
        _batchEffects = OperationEffects.None;
        if (_store.MayHaveHidden)
            clock?.OnScheduled(_lastCalledAt.Microseconds);
    }

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        Meter.BeginOperation(operation.Length);
        var call = GrainCall.Decode(operation);
        // Any client may poll for scheduled work, and the ledger keeps every poll that runs something. So a padded poll
        // is refused, because it would let that client fill the ledger. With only one encoding, IsPoll also
        // recognizes every poll.
        if (call is { Grain: "", Call: nameof(GrainCall.Remind) } && !IsPoll(operation))
            throw new OperationRejectedException($"Send Remind exactly as {Encoding.UTF8.GetString(EncodedRemind)}.");
        var ordered = new GrainOperation(context);
        _store.Begin();
        try
        {
            using var scope = ExecutionScope.Enter();
            Write(Apply(call, ordered), result);
            scope.ThrowIfEscaped();
            if (!_hasFollowedClasses)
                new ChangeFeed(Values, classes).FollowClasses(ordered);
            if (classes.Fed.Length > 0)
                new ChangeFeed(Values, classes).Record(ordered);
        }
        catch (Exception failure)
        {
            _store.Rollback();
            Report(ordered, failure);
            throw;
        }

        _store.Commit();
        _hasFollowedClasses = true;
        _notes = new(
            ordered.Effects | (WasLastPrivileged ? OperationEffects.Privileged : 0),
            ordered.Topics,
            _hasLedger ? ChangedGrains : []
        );
        Report(ordered, failure: null);
    }

    public IEndorsedService CreateRunner(ProtocolOptions options) =>
        new ReplicatedGrainService(classes)
        {
            _owner = this,
            _hasLedger = options.LedgerMiB > 0,
            Observer = Observer,
        };

    public object? TakeNotes(ArrayBufferWriter<byte> notes)
    {
        _notes?.Write(notes);
        var calls = _calls;
        (_notes, _calls) = (null, null);
        return calls;
    }

    public void OnWritten(IReadOnlyList<RowWrite> writes) => _store.OnWritten(writes);

    public void OnApplied(in OperationContext context, ReadOnlyMemory<byte> notes, object? trace)
    {
        _lastCalledAt = context.Timestamp;
        Follow(OperationNotes.Read(notes));
        if (trace is List<GrainCallTrace> calls)
            Record(context, calls);
    }

    /// <summary>Postpones the scheduled work on which the replicas did not agree.</summary>
    public void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context)
    {
        if (!IsPoll(operation))
            return;
        if (Blame(context.Timestamp) is { } work)
        {
            Postpone(work, context.Timestamp);
            _lastPostponed = $"{work.Path}.{work.Name}";
            ReportFailed(
                work,
                new("The replicas did not agree on its outcome. It changed nothing, and is tried again later.")
            );
        }

        Follow(OperationNotes.OfFailedPoll);
    }

    /// <summary>Fails scheduled work that writes too much, like work that exceeds any other limit.</summary>
    public void OnTooLarge(ReadOnlySpan<byte> operation, in OperationContext context, string reason)
    {
        if (!IsPoll(operation))
            return;
        var now = context.Timestamp;
        if (Blame(now) is { } work)
            Fail(Dequeue(work, now), now, new($"{work.Path}.{work.Name} writes too much. {reason}"));
        _notes = OperationNotes.OfFailedPoll;
    }

    public string Describe(ReadOnlySpan<byte> operation) =>
        _lastPostponed is not null && IsPoll(operation)
            ? $"scheduled work (last postponed: {_lastPostponed})"
            : GrainCall.NameIn(operation) ?? "a malformed call";

    public byte[]? ToText(ReadOnlyMemory<byte> value) => StoredForm.TryToJson(value);

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        Query(operation, client: default, result);

    public void Query(ReadOnlySpan<byte> operation, ClientId client, IBufferWriter<byte> result)
    {
        Meter.BeginOperation(operation.Length);
        var call = GrainCall.Decode(operation);
        if (!IsReadOnly(call))
            throw new OperationRejectedException("The call is not read-only.");
        _store.Begin();
        try
        {
            using var scope = ExecutionScope.Enter();
            var answer = call is { Grain: "", Call: nameof(GrainCall.Describe) }
                ? ServiceJson.Encode(classes.Contracts)
                : Execute(call, operation: null, client);
            Write(answer, result);
            scope.ThrowIfEscaped();
        }
        finally
        {
            _store.Rollback(); // OnActivateAsync may have written, even in a read
        }
    }

    /// <summary>
    /// Reads keys, a state or events for the operator, without access checks. Call it between requests.
    /// </summary>
    /// <exception cref="OperationRejectedException">The call is malformed.</exception>
    public JsonElement Inspect(GrainCall call)
    {
        using var culture = CommonCulture.Enter();
        BeginRequest();
        var answer = Run(operation: null, caller: null, transaction =>
            new BuiltInCalls(transaction, RoleAuthority).Run(call, isOrdered: false)
        );
        return JsonElement.Parse(answer.Span);
    }

    /// <summary>
    /// Copies one grain's record into a service of its own, for <see cref="Inspect"/>. Showing a state runs
    /// constructors and properties of the application. They may hang, so they must not run while the replica waits.
    /// </summary>
    /// <exception cref="OperationRejectedException">There is no such class, or the key does not fit it.</exception>
    public ReplicatedGrainService CopyRecord(GrainPath grain)
    {
        var path = classes.Resolve(grain).Path.ToString();
        var copy = new ReplicatedGrainService(classes) { Members = Members };
        if (Values.FindBytes(path) is { } record)
            copy.Values.PutBytes(path, record.Span);
        return copy;
    }

    string IHistorySource.ResolveForHistory(string name, ClientId? reader)
    {
        var (grain, path) = classes.Resolve(
            GrainPath.Parse(name) ?? throw new OperationRejectedException("Name a grain such as Account/alice.")
        );
        return reader is not { } client || AllowsHistory(grain, path.Key, client)
            ? path.ToString()
            : throw new OperationRejectedException(grain.DescribeRefusal(GrainData.History, client));
    }

    /// <remarks>
    /// Decides whether a client may see another client's call in the ledger. Only the read rules of the directly called
    /// grain count. Otherwise a less protected grain that the call also changed would expose the call's arguments and
    /// result.
    /// </remarks>
    bool IHistorySource.MayRead(ClientId reader, ReadOnlySpan<byte> operation)
    {
        try
        {
            var call = GrainCall.Decode(operation);
            return call is { Grain: "", Call: nameof(GrainCall.Remind) }
                || (
                    classes.Find(call.Grain) is { } grain
                    && AllowsHistory(grain, grain.Interface.Normalize(call.Key), reader)
                );
        }
        catch (OperationRejectedException)
        {
            return false; // the operation is not a valid call, so no class allows reading it
        }
    }

    bool IHistorySource.IsNamed(ClientId client) => new ClientDirectory(Values).Contains(client);

    /// <summary>
    /// Returns the key of the called grain's record: <c>Account/alice</c> for <c>Account/alice.Deposit</c>.
    /// </summary>
    byte[] IPrefetchedService.PredictKey(ReadOnlySpan<byte> operation) =>
        GrainCall.NameIn(operation) is { } name && name.LastIndexOf('.') is > 0 and var length
            ? Encoding.UTF8.GetBytes(name, 0, length)
            : [];

    private static void Write(ReadOnlyMemory<byte> answer, IBufferWriter<byte> result)
    {
        (result as OperationResultsBuilder)?.RequireRoom(answer.Length);
        result.Write(answer.Span);
    }

    private void OnPollBegan() => clock?.OnPollBegan();

    private void OnOutboxChanged()
    {
        _waiting = new OutboxStore(Values).Waiting;
        Observer?.OnOutboxChanged();
    }

    /// <summary>Tells subscribers and the outbox worker what an operation has done.</summary>
    private void Follow(OperationNotes notes)
    {
        _notes = notes;
        WasLastPrivileged = notes.Effects.HasFlag(OperationEffects.Privileged);
        if (_changed.Count > MaxChangedTopics)
            (_changed, _hasAllChanged) = ([], true);
        _changed.UnionWith(notes.Topics);
        _batchEffects |= notes.Effects;
        if (notes.Effects.HasFlag(OperationEffects.ChangedOutbox))
            OnOutboxChanged();
    }

    /// <summary>Keeps the calls of an executed operation for the operator.</summary>
    private void Record(in OperationContext context, List<GrainCallTrace> calls)
    {
        var sequence = context.Sequence.Value;
        _recorded.Enqueue((sequence, calls));
        if (_recorded.Count > MaxRecordedOperations)
            _recorded.Dequeue();
        Observer?.OnEnded(
            new(sequence, context.Position, context.Timestamp.ToDateTimeOffset(), $"{context.Client}", calls)
        );
    }

    /// <summary>Completes the trace of an operation that was committed or rolled back.</summary>
    private void Report(GrainOperation operation, Exception? failure)
    {
        if (failure is null && operation.ScheduledRuns is null && operation.NestedFailure is var (call, caught))
            Observer?.OnFailed($"The nested call {call}", caught);
        if (operation.Calls is not [var first, ..])
            return;
        _calls = operation.Calls;
        if (failure is not null)
            first.Error ??=
                failure is ResultTooLargeException
                    ? "The request had no room left for it."
                    : GrainFailure.Shorten(
                        GrainClient.SplitDetails(failure.Message).Message,
                        GrainOperation.MaxTracedErrorChars
                    );
    }

    private ReadOnlyMemory<byte> Apply(GrainCall call, GrainOperation operation)
    {
        if (call is { Grain: "", Call: nameof(GrainCall.Remind) })
            return TrackChanges(() => ServiceJson.Encode(RunScheduled(operation)));
        // The result of an ordered operation is kept in the reply cache, which is part of the replicated state. The
        // result of Describe differs between silos during an upgrade, so Describe must never be ordered.
        if (call is { Grain: "", Call: nameof(GrainCall.Describe) })
            throw new OperationRejectedException(
                "The replicas did not agree in time on which grains there are. Try again."
            );
        var context = operation.Context;
        WasLastPrivileged = false; // a call that is repeated with its id does not run
        var size = Values.Size;
        var result =
            call.Id is null || IsReadOnly(call)
                ? TrackChanges(() => Execute(call, operation, context.Client))
                : Run(operation, context.Client, transaction =>
                {
                    transaction.SignIn(call.User); // the user is checked even if a stored result is returned
                    return new IdempotencyStore(Values, context).GetOrRun(call, () =>
                        TrackChanges(() => transaction.Run(call))
                    );
                });
        // An outbox answer is exempt from the quota, because its request was accepted earlier.
        if (call is not { Grain: "", Call: nameof(GrainCall.Answer) })
            StateQuota.Require(context, size, Values.Size);
        return result;
    }

    private ReadOnlyMemory<byte> TrackChanges(Func<ReadOnlyMemory<byte>> run)
    {
        var revision = Values.Revision;
        var result = run();
        WasLastPrivileged = Values.Revision != revision;
        return result;
    }

    private bool AllowsHistory(GrainClass grain, string key, ClientId reader) =>
        grain.AllowsRead(GrainData.History, new ClientDirectory(Values).Find(reader), key);

    private bool IsReadOnly(GrainCall call) =>
        call.Grain.Length == 0 || classes.Find(call.Grain)?.Find(call.Call)?.Method.IsReadOnly == true;

    private ReadOnlyMemory<byte> Execute(GrainCall call, GrainOperation? operation, ClientId caller)
    {
        if (call.Id is not null && IsReadOnly(call))
            throw new OperationRejectedException("A call id is for calls that change a grain. Call without one.");
        return Run(operation, caller, transaction =>
        {
            transaction.SignIn(call.User);
            if (call.Grain.Length > 0)
                return transaction.Run(call);
            var builtIn = new BuiltInCalls(transaction, RoleAuthority);
            var answer = builtIn.Run(call, isOrdered: operation is not null);
            _awaited = operation is null ? builtIn.Awaited : null;
            return answer;
        });
    }

    /// <summary>
    /// Runs one transaction within the remaining work budget of the request, which <see cref="GrainMeter"/> counts in
    /// steps.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// The transaction failed. The message ends with the serialized details of the exception.
    /// </exception>
    private ReadOnlyMemory<byte> Run(
        GrainOperation? operation,
        ClientId? caller,
        Func<GrainTransaction, ReadOnlyMemory<byte>> run
    )
    {
        _decodedStates.BeginTransaction();
        var budget = new CallBudget(Meter.CallSteps);
        using var transaction = new GrainTransaction(classes, Values, operation, caller, budget, Members)
        {
            ListedClients = ListedClients,
            Monitor = _monitor,
            DecodedStates = _decodedStates,
        };
        try
        {
            var savepoint = Values.Save();
            var result = run(transaction);
            if (operation is not null && classes.Fed.Length > 0)
                new ChangeFeed(Values, classes).Charge(savepoint);
            ExecutionScope.Current?.ThrowIfEscaped();
            return result;
        }
        catch (Exception failure)
            when (failure is not ResultTooLargeException && !ReplicatedState.IsOfThisMachine(failure))
        {
            if (budget.Failure is not null)
                GrainMeter.Use(new()); // the budget is used up, but writing the exception takes steps
            throw GrainFailure.ToRejection(
                failure,
                suffix: budget.Steps < GrainMeter.MaxSteps
                    ? ""
                    : $" {budget.EncodingSteps} of them went into reading and writing states, arguments and results."
                        + (
                            budget.Entries < 10_000
                                ? ""
                                : " It has used many entries of durable collections. They are sorted, so call Range, Reverse or Last directly on one, or read fewer in each call."
                        )
            );
        }
        finally
        {
            Meter.CallSteps += budget.Steps;
            Meter.ChargeAccesses();
        }
    }

    /// <summary>Runs the reminders and one-way calls that are due, each as a transaction of its own.</summary>
    private ReminderAnswer RunScheduled(GrainOperation operation)
    {
        _owner?.OnPollBegan();
        var scheduled = new Reminders(Values);
        var poll = scheduled.Poll;
        var suspect = scheduled.FindSuspect(operation.Context.Timestamp, HasOrphans);
        var isSuspectLane = suspect is not null && scheduled.Lanes.IsSuspect(Lane.Of(suspect));
        if (suspect is not null)
        {
            scheduled.Lanes.EndTurn(Lane.Of(suspect), operation.Context.Timestamp);
            RunScheduled(operation, scheduled, suspect);
        }

        operation.ScheduledRuns = suspect is null ? RunRegularWork(operation, scheduled, poll.Limit) : 1;
        if (isSuspectLane)
            scheduled.Poll = poll with { WasSuspect = true };
        else if (operation.ScheduledRuns > 0)
            scheduled.Poll = new(Math.Min(2 * poll.Limit, PollState.MaxLimit), WasSuspect: false);
        var next = HasOrphans ? 0 : scheduled.FirstDue;
        Meter.ChargeAccesses();
        return new(next);
    }

    /// <summary>Runs up to <paramref name="limit"/> items that are not suspect, and returns their number.</summary>
    private int RunRegularWork(GrainOperation operation, Reminders scheduled, int limit)
    {
        var now = operation.Context.Timestamp;
        var (outbox, done) = (new OutboxStore(Values), 0);
        for (; HasRoom(limit / 2) && outbox.FindOrphan(Members) is var (orphan, member); done++)
        {
            outbox.StopWaiting(orphan, member, now);
            operation.HasChangedOutbox = true;
        }

        for (var items = 0; HasRoom(limit) && scheduled.FindDue(now) is { } work; items++, done++)
        {
            var savepoint = Values.Save();
            try
            {
                if (items % FairQueue.ItemsPerTurn == 0) // includes the first item, so that every poll ends a turn
                    scheduled.Lanes.EndTurn(Lane.Of(work), now);
                RunScheduled(operation, scheduled, work);
            }
            // The request has run out of steps. The work stays due, and runs first in the next poll, with a full
            // budget.
            catch (ResultTooLargeException) when (done > 0)
            {
                Values.RollbackTo(savepoint);
                break;
            }
        }

        return done;

        bool HasRoom(int items)
        {
            Meter.ChargeAccesses();
            return done == 0 || (done < items && !Meter.IsSpent);
        }
    }

    /// <summary>
    /// Runs one scheduled work item. A failure is reported only to the observer, because any client may poll and must
    /// not see the error.
    /// </summary>
    private void RunScheduled(GrainOperation operation, Reminders scheduled, ScheduledWork work)
    {
        work = Dequeue(work, operation.Context.Timestamp);
        operation.HasChangedOutbox |= work is OutboxCallback { Status: OutboxStatus.Expired };
        var (savepoint, now) = (Values.Save(), operation.Context.Timestamp);
        if ((work as Reminder)?.AfterSuccess(now) is { } next)
            scheduled.Set(next);
        var size = Values.Size;
        try
        {
            Run(operation, caller: null, transaction => transaction.Run(work));
            if (work is Reminder)
                StateQuota.Require(operation.Context, size, Values.Size);
        }
        catch (OperationRejectedException failure)
        {
            Meter.ChargeFailure();
            Values.RollbackTo(savepoint);
            Fail(work, now, failure);
        }
    }

    /// <summary>
    /// After a poll has failed as a whole, returns the work that the poll ran alone. If the poll may have run several
    /// items, returns null, and makes the next poll run only one.
    /// </summary>
    private ScheduledWork? Blame(Instant now)
    {
        var scheduled = new Reminders(Values);
        if (scheduled.FindSuspect(now, HasOrphans) is not { } work)
        {
            scheduled.Poll = scheduled.Poll with { Limit = 1 };
            return null;
        }

        scheduled.Poll = scheduled.Poll with { WasSuspect = scheduled.Lanes.IsSuspect(Lane.Of(work)) };
        scheduled.Lanes.EndTurn(Lane.Of(work), now);
        return work;
    }

    /// <summary>Postpones work on which the replicas did not agree, and puts its lane on probation.</summary>
    /// <remarks>
    /// A grain's one-way calls run in order, so taking turns does not help the later calls of the same sender. When
    /// calls keep failing, the sender's next calls in that lane are therefore postponed too, without being tried. Their
    /// number doubles with each failure.
    /// </remarks>
    private void Postpone(ScheduledWork failed, Instant now)
    {
        var (scheduled, lane) = (new Reminders(Values), Lane.Of(failed) with { IsPostponed = false });
        if (failed.Postponements > 0)
        {
            scheduled.PostponeAgain(failed, now);
            return;
        }

        var failures = scheduled.Lanes.ProbationOf(lane)?.Failures ?? 0;
        scheduled.Add(Dequeue(failed, now).Postponed(now));
        var (count, bytes) = (0, 0);
        while (
            count < failures
            && bytes < MaxPostponedBytes
            && scheduled.FindFirstInChannelOf(failed) is OneWayCall next
            && Lane.Of(next) == lane
            && next.Origin == failed.Origin
        )
        {
            scheduled.Add(Dequeue(next, now).Postponed(now));
            bytes += next.Args.Sum(static argument => argument.Bytes.Length);
            count++;
        }

        scheduled.Lanes.SetProbation(
            lane,
            new(FairQueue.ProbationItems, Math.Min(failures + count + 1, PollState.MaxLimit))
        );
    }

    /// <summary>Removes work from its queue, with the effects that last whether or not the work succeeds.</summary>
    /// <returns>The work in the form in which it may be scheduled again.</returns>
    private ScheduledWork Dequeue(ScheduledWork work, Instant now)
    {
        var (scheduled, outbox) = (new Reminders(Values), new OutboxStore(Values));
        if (work is StreamItem item && new Subscriptions(Values).NextDelivery(item) is { } next)
            scheduled.Add(next, now);
        scheduled.Take(work, now);

        // Answered outbox requests are removed at once. So if this callback's request still exists, the callback is due
        // because the request has timed out. No late answer may be accepted, even if the callback fails.
        if (work is OutboxCallback callback && outbox.Find(callback.Id) is { } expired)
            outbox.Remove(expired);
        return work is StreamItem delivery ? delivery with { SubscribersAsOf = null } : work;
    }

    /// <summary>
    /// Schedules what follows a failure on which the replicas agree, such as a retry, and reports it.
    /// </summary>
    private void Fail(ScheduledWork work, Instant now, OperationRejectedException failure)
    {
        var error = GrainFailure.Shorten(
            GrainClient.SplitDetails(failure.Message).Message,
            GrainOperation.MaxTracedErrorChars
        );
        if (work.AfterFailure(now, error) is { } retry)
            new Reminders(Values).Add(retry with { Postponements = 0 }, now);
        ReportFailed(work, failure);
    }

    private void ReportFailed(ScheduledWork work, OperationRejectedException failure) =>
        ExecutionScope.RunOutside(() => Observer?.OnFailed($"The {work.Describe()} {work.Path}.{work.Name}", failure));
}
