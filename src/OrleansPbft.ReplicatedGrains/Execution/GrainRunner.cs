using System.Buffers;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>What calls see of the cluster beside the table of the grains.</summary>
/// <param name="RoleAuthority">The clients that may give names and roles.</param>
/// <param name="ListedClients">The clients that may use the cluster; null if all may.</param>
/// <param name="MayHaveHidden">See <see cref="OrderedStore.MayHaveHidden"/>.</param>
/// <param name="Restores">See <see cref="GrainOutcomeApplier.Restores"/>.</param>
internal sealed record GrainSettings(
    RoleAuthorityList RoleAuthority,
    IClientList? ListedClients,
    MemberKeys Members,
    bool MayHaveHidden,
    int Restores
)
{
    /// <summary>The cluster's id, as the entries of histories have it.</summary>
    public required string Cluster { get; init; }
}

/// <summary>
/// Runs grain calls. Each call from outside, and each item of scheduled work, is one <see cref="GrainTransaction"/> with
/// one outcome. Between two calls the runner keeps only the snapshot's writes, and caches that change no result.
/// </summary>
/// <param name="getSettings">Is asked once for each snapshot.</param>
internal sealed class GrainRunner(GrainClasses classes, ProtocolOptions options, Func<GrainSettings> getSettings)
    : ICallRunner
{
    private static readonly byte[] True = [.. "true"u8];
    private static readonly byte[] False = [.. "false"u8];

    private readonly OrderedStore _store = new();
    private readonly DecodedStateCache _decodedStates = new();
    private readonly CallOutcome.Encoder _encoder = new();
    private readonly ArrayBufferWriter<byte> _notes = new();
    private readonly HashSet<SchemaUse> _recorded = []; // caches what the schemas of this snapshot cover
    private GrainSettings _settings = getSettings();
    private HistoryPeriods? _periods; // of this snapshot
    private bool _hasFollowedClasses; // caches that ChangeFeed.FollowClasses has run on this snapshot
    private bool _hasCurrentSchemas; // caches that earlier calls on this snapshot have updated all schemas
    private bool _hasCurrentIndexes; // likewise for the catalog of indexes
    private bool _isFirstCall; // of this snapshot, which then has only committed rows

    // Only an earlier version commits an outdated schema. So once a table has none, it gets none until it is replaced.
    private bool _mayHaveOutdatedSchemas = true;

    /// <summary>Receives each exception with which a call from outside fails.</summary>
    public OperationFailureHandler? OnFailed { get; init; }

    /// <summary>Is told of the failures that no client sees.</summary>
    public IGrainServiceObserver? Observer { get; init; }

    /// <summary>Is told when a poll begins.</summary>
    public ReminderClock? Clock { get; init; }

    private ServiceState Values => field ??= new(_store, GrainMeter.ChargeLoaded);

    private Func<HistoryPeriods> GetPeriods => field ??= () => _periods ??= new(Values, classes);

    private SchemaStore Schemas => field ??= new(Values, classes);

    public void Open(StateTable snapshot)
    {
        var restores = _settings.Restores;
        _settings = getSettings();
        _mayHaveOutdatedSchemas |= _settings.Restores != restores;
        _isFirstCall = true;
        _periods = null;
        _recorded.Clear();
        _hasCurrentSchemas = false;
        _hasCurrentIndexes = false;
        _hasFollowedClasses = false;
        Invariant.Require(_store.Restore(snapshot, _settings.MayHaveHidden), "the snapshot is a table of grains");
    }

    public TriedCall Run(ReadOnlySpan<byte> operation, in OperationContext context, ICallMonitor? monitor)
    {
        if (_isFirstCall && _mayHaveOutdatedSchemas)
            _mayHaveOutdatedSchemas = Schemas.HasOutdated;
        _isFirstCall = false;
        var ordered = new GrainOperation(context);
        var call = new RunningCall(Values, ordered, monitor, operation.Length);
        TriedCall tried;
        try
        {
            tried =
                WorkScheduler.IsPoll(operation) ? RunScheduled(call, ordered)
                : SignedCall.IsToken(operation) ? RunSigned(call, ordered, operation)
                : RunOrdered(call, ordered, GrainCall.Decode(operation));
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            // The item of such a poll would stay first in its queue for ever. Without an outcome, it is postponed.
            if (WorkScheduler.IsPoll(operation))
                throw;
            Values.RollbackTo(call.Start);
            ordered.OnFailed(failure);
            tried = _encoder.Encode(ResultOf(call, operation, failure), _store.State.Header, notes: [], changes: []);
        }

        return tried with
        {
            Work = call.Work + tried.Result.Data.Length,
            Trace = ordered.Calls is [] ? null : ordered.Calls,
        };
    }

    public AnsweredCall Query(ReadOnlySpan<byte> operation, ClientId client, ICallMonitor? monitor)
    {
        var call = new RunningCall(Values, ordered: null, monitor, operation.Length);
        OperationResult result;
        try
        {
            var query = GrainCall.Decode(operation);
            if (!IsReadOnly(query))
                throw new OperationRejectedException("The call is not read-only.");
            result = Done(
                query is { Grain: "", Call: nameof(GrainCall.Describe) }
                    ? ServiceJson.Encode(classes.Contracts)
                    : Execute(call, query, client)
            );
            RecordSchemas(call, ordered: null);
        }
        catch (Exception failure)
        {
            result = ResultOf(call, operation, failure);
        }

        Values.RollbackTo(call.Start); // OnActivateAsync may have written, even in a read
        return new(result, call.Work, call.Awaited);
    }

    /// <summary>Answers a built-in read for this replica's operator, to whom no rule of access applies.</summary>
    /// <exception cref="OperationRejectedException">The call is malformed.</exception>
    public ReadOnlyMemory<byte> Inspect(GrainCall query)
    {
        var call = new RunningCall(Values, ordered: null, monitor: null, bytes: 0);
        try
        {
            return Execute(call, query, caller: null);
        }
        finally
        {
            Values.RollbackTo(call.Start);
        }
    }

    private TriedCall RunOrdered(RunningCall call, GrainOperation ordered, GrainCall request)
    {
        // Any client may poll, and the ledger keeps each poll that runs something. With padding, that client could fill
        // the ledger.
        if (request is { Grain: "", Call: nameof(GrainCall.Remind) })
            throw new OperationRejectedException(
                $"Send Remind exactly as {Encoding.UTF8.GetString(GrainCall.Remind.Encode())}."
            );

        // The result of an ordered call enters the reply cache, which is replicated state. The result of Describe
        // differs between silos during an upgrade.
        if (request is { Grain: "", Call: nameof(GrainCall.Describe) })
            throw new OperationRejectedException(
                "The replicas did not agree in time on which grains there are. Try again."
            );

        UpdateIndexes(call, ordered);
        var size = Values.Size;
        var result = Execute(call, request, ordered.Context.Client);

        // An outbox answer is exempt from the quota, because its request was accepted earlier.
        if (request is not { Grain: "", Call: nameof(GrainCall.Answer) } && !ordered.IsExemptFromQuota)
            RequireQuota(ordered, size, call.Start);
        return CompleteCall(call, ordered, request, result);
    }

    private TriedCall CompleteCall(
        RunningCall call,
        GrainOperation ordered,
        GrainCall request,
        ReadOnlyMemory<byte> result
    )
    {
        var tried = Complete(call, ordered, result, (new(request.Grain, request.Key), request.Call));
        if (ordered.NestedFailure is var (nested, caught))
            Observer?.OnFailed($"The nested call {nested}", caught);
        return tried;
    }

    /// <summary>Gives a token its <see cref="SignedOutcome"/>. An exception leaves that open, and changes nothing.</summary>
    private TriedCall RunSigned(RunningCall call, GrainOperation ordered, ReadOnlySpan<byte> token)
    {
        call.Steps += GrainPrices.StepsPerToken;
        var signed = SignedCall.Parse(token);
        var request = signed.Call;
        var guard = new SignedCallGuard(signed, Values, ordered.Context);
        guard.Authenticate(_settings);
        if (!signed.Claims.IsRead)
            call.Steps += CallDigest.StepsOf(request);
        if (guard.TryGetOutcome(out var outcome))
            return Encode(call, ordered, outcome);
        guard.RequireRunnable();
        try
        {
            if (signed.Claims.IsRead && !IsReadOnly(request))
                throw new OperationRejectedException("The call was signed as a read, but names no [ReadOnly] method.");
            if (!signed.Claims.IsRead && request.Grain.Length == 0)
                throw new OperationRejectedException("A built-in call must be signed as a read.");
            UpdateIndexes(call, ordered);
            var size = Values.Size;
            var value = InTransaction(call, signed.Signer, transaction =>
            {
                transaction.Relay = ordered.Context.Client;
                return Dispatch(call, request, transaction);
            });
            outcome = Done(SignedOutcome.Returned(value.Span), SignedOutcome.RepetitionBytes).Data;
            // A signer cannot call without an id, so the id must not keep a deletion from freeing a full state.
            var isExempt = ordered.Context.IsStateFull && HistoryLimits.IsDeletion(Values.ChangesSince(call.Start));
            guard.Spend(outcome);
            if (!isExempt)
                RequireQuota(ordered, size, call.Start);
            return CompleteCall(call, ordered, request, outcome);
        }
        // A full state has no room for the id of a failed call. That call stays open until it expires.
        catch (Exception failure)
            when (!ReplicatedState.IsOfThisMachine(failure) && (signed.Claims.IsRead || !ordered.Context.IsStateFull))
        {
            ordered.OnFailed(failure);
            var tried = Fail(ResultOf(call, request.Encode(), failure).Data.Span);
            return tried.Outcome.Length <= options.MaxOutcomeBytes ? tried : Fail(reason: []);
        }

        TriedCall Fail(ReadOnlySpan<byte> reason)
        {
            Values.RollbackTo(call.Start);
            var failed = SignedOutcome.Failed(reason, options.MaxResultDataBytes - SignedOutcome.RepetitionBytes);
            guard.Spend(failed);
            return Encode(call, new(ordered.Context), failed);
        }
    }

    /// <summary>Runs the next due item. Any client may poll, so only the observer learns of the item's failure.</summary>
    private TriedCall RunScheduled(RunningCall call, GrainOperation ordered)
    {
        const OperationEffects Ran =
            OperationEffects.Polled | OperationEffects.RanScheduled | OperationEffects.Privileged;
        Clock?.OnPollBegan();
        // This poll runs no item, because the applier must find the item of a failed poll in the committed state.
        if (UpdateIndexes(call, ordered))
        {
            ordered.Effects = Ran;
            return Complete(call, ordered, True, name: default);
        }

        var scheduler = new WorkScheduler(Values, _settings.Members, ordered.Context);
        if (scheduler.FindNext() is not { } due)
        {
            var hasRun = scheduler.TryEndOrphan();
            ordered.Effects = hasRun ? Ran | OperationEffects.ChangedOutbox : OperationEffects.Polled;
            var tried = Complete(call, ordered, hasRun ? True : False, name: default);
            return tried with { IsIdle = tried.Changes is [] };
        }

        var work = scheduler.Take(due);
        var taken = Values.Save();
        var effects = ordered.Effects = work is OutboxCallback ? Ran | OperationEffects.ChangedOutbox : Ran;
        try
        {
            if ((work as Reminder)?.AfterSuccess(ordered.Context.Timestamp) is { } next)
                new Reminders(Values).Set(next);
            var size = Values.Size;
            var start = Values.Save();
            call.WasAccepted = work is not Reminder;
            if (work is IndexFill fill)
                Fill(call, fill);
            else
                InTransaction(call, caller: null, transaction => transaction.Run(work));
            if (work is Reminder) // all other work was accepted earlier, so it is exempt from the quota
                RequireQuota(ordered, size, start);
            return Complete(call, ordered, True, (work.Path, work.Name));
        }
        catch (OperationRejectedException failure)
        {
            Values.RollbackTo(taken);
            var isKept = ordered.NeedsIndex || NeedsAnotherVersion(call, work);
            Values.RollbackTo(taken); // reading arguments may have run constructors
            call.SchemaUses.Clear();
            call.Steps += GrainPrices.StepsPerFailure;
            var error = ordered.OnFailed(failure);
            if (isKept)
                new Reminders(Values).Add(work.Postponed(ordered.Context.Timestamp));
            else
                scheduler.Fail(work, error);
            Observer?.OnFailed($"The {work.Describe()} {work.Path}.{work.Name}", failure);
            return Complete(call, new(ordered.Context) { Effects = effects }, True, (work.Path, work.Name));
        }
    }

    /// <summary>Fits the stored indexes to the classes, before a call can write. Returns false if they fit already.</summary>
    private bool UpdateIndexes(RunningCall call, GrainOperation ordered)
    {
        var cost = Values.Cost;
        _hasCurrentIndexes = _hasCurrentIndexes || classes.Indexes.IsCurrent(Values);
        if (!_hasCurrentIndexes) // stays false, because this call may still be rolled back
            classes.Indexes.Update(Values, ordered);

        call.WaiveCostSince(cost);
        return !_hasCurrentIndexes;
    }

    private void Fill(RunningCall call, IndexFill fill)
    {
        const int OutcomeBytesPerChar = 16; // three bytes in each of two rows, and room for the rest of the outcome
        IndexProbe? probe = null;
        InTransaction(call, caller: null, transaction =>
        {
            fill.Run(transaction, probe = new(transaction), options.MaxOutcomeBytes / OutcomeBytesPerChar);
            return default;
        });

        call.Steps += probe!.Steps;
        if (probe.Failure is var (key, reason))
            Observer?.OnFailed($"The getter of the index {fill.Grain}/{key}.{fill.Name}", reason);
    }

    /// <summary>
    /// True if failed work has met a class that conflicts with its schema, or is a one-way call that this version cannot
    /// read. Calls go on after the check of an upgrade, so that check cannot rule out either.
    /// </summary>
    private bool NeedsAnotherVersion(RunningCall call, ScheduledWork work)
    {
        if (call.SchemaUses.Exists(use => Schemas.IsBlocked(use.Grain)))
            return true;
        if (work is not OneWayCall)
            return false;
        string? loss = null;
        InTransaction(call, caller: null, transaction =>
        {
            loss = new StoredStateCheck(transaction, options, checkEnum: null).FindLoss(work);
            return default;
        });
        return loss is not null;
    }

    private ReadOnlyMemory<byte> Execute(RunningCall call, GrainCall request, ClientId? caller)
    {
        if (request.Id is not null && IsReadOnly(request))
            throw new OperationRejectedException("A call id is for calls that change a grain. Call without one.");
        return InTransaction(call, caller, transaction =>
        {
            transaction.SignIn(request.User); // the user is checked even if a stored result is returned
            return request.Id is null ? Dispatch(call, request, transaction) : DispatchOnce(call, request, transaction);
        });
    }

    private ReadOnlyMemory<byte> DispatchOnce(RunningCall call, GrainCall request, GrainTransaction transaction)
    {
        var method = FindMethod(request);
        call.Steps += CallDigest.StepsOf(request);
        var context = call.Ordered!.Context;
        var ids = new IdempotencyStore(Values, context.Timestamp);
        var key = IdempotencyStore.KeyOf(context.Client, request, isSigned: false);
        var complete = () => transaction.TryCompleteArguments(request, method!);
        if (ids.Find(key) is not { Result: var result } spent)
        {
            var room = ids.RequireRoom(context.Client, isListed: _settings.ListedClients is not null);
            var retention = TimeSpan.FromSeconds(options.CallIdRetentionSeconds) + IdempotencyStore.SkewMargin;
            var expiry = context.Timestamp.Plus(retention);
            result = Dispatch(call, request, transaction);
            var row = new SpentId(expiry, CallDigest.Of(request, method, complete), result, room);
            ids.Add(key, ids.LimitResult(row, context.Client, request.User?.Name));
            return result;
        }

        if (!CallDigest.Matches(spent.Digest.Span, request, method, complete))
            throw new PbftCallIdConflictException(
                $"This client has given the id {request.Id} to another call, which has executed. Choose a new id only for a new call. "
                    + "If this is a retry and the method has changed since, do not send it again."
            );
        if (spent.IsResultDropped)
            throw new PbftResultDroppedException(
                $"This call with the id {request.Id} has executed, but its result was not kept, because this user has too many large results. "
                    + "Do not send it again with another id. Read the grain instead.",
                sequence: default
            );
        if (method is null)
            return result;
        var completed = method.CompleteResult(result, transaction.Reader);
        return completed.Length <= options.MaxResultDataBytes ? completed : result;
    }

    private ReadOnlyMemory<byte> Dispatch(RunningCall call, GrainCall request, GrainTransaction transaction)
    {
        var revision = Values.Revision;
        var builtIn = request.Grain.Length == 0 ? new BuiltInCalls(transaction, options.MaxResultDataBytes) : null;
        var result = builtIn is null
            ? transaction.Run(request)
            : builtIn.Run(request, mayWrite: call.Ordered is not null && transaction.Relay is null);
        call.Awaited = builtIn?.Awaited;
        if (Values.Revision != revision)
            call.Ordered?.Effects |= OperationEffects.Privileged;
        return result;
    }

    /// <summary>Runs code with the full limits of one call.</summary>
    /// <exception cref="OperationRejectedException">
    /// The transaction failed. The message ends with the serialized details of the exception.
    /// </exception>
    private ReadOnlyMemory<byte> InTransaction(
        RunningCall call,
        ClientId? caller,
        Func<GrainTransaction, ReadOnlyMemory<byte>> run
    )
    {
        _decodedStates.BeginTransaction();
        var budget = new CallBudget();
        using var scope = ExecutionScope.Enter();
        using var transaction = new GrainTransaction(classes, Values, call.Ordered, caller, budget, _settings.Members)
        {
            RoleAuthority = _settings.RoleAuthority,
            ListedClients = _settings.ListedClients,
            MaxStateBytes = options.MaxStateBytes,
            Monitor = call.Monitor,
            Cluster = _settings.Cluster,
            HistoryPeriods = GetPeriods,
            DecodedStates = _decodedStates,
            SchemaUses = call.SchemaUses,
        };
        try
        {
            var result = run(transaction);
            if (call.Ordered is not null && call.UsesFedClass)
                new ChangeFeed(Values, classes).Charge(call.Start);
            scope.ThrowIfEscaped();
            return result;
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            if (budget.Failure is not null)
                GrainMeter.Use(new()); // the budget is used up, but writing the exception takes steps
            throw GrainFailure.ToRejection(failure, suffix: budget.Advice);
        }
        finally
        {
            call.Steps += budget.Steps;
        }
    }

    /// <summary>Encodes the outcome of a call from its writes.</summary>
    /// <exception cref="OperationRejectedException">The outcome is too large.</exception>
    private TriedCall Complete(
        RunningCall call,
        GrainOperation ordered,
        ReadOnlyMemory<byte> result,
        (GrainPath Grain, string Method) name
    )
    {
        if (!_hasFollowedClasses)
        {
            new ChangeFeed(Values, classes).FollowClasses(ordered);
            var cost = Values.Cost;
            GetPeriods().Save(Values);
            call.WaiveCostSince(cost);
        }

        if (call.UsesFedClass)
            new ChangeFeed(Values, classes).Record(ordered, call.Start);
        RecordSchemas(call, ordered);
        var tried =
            _mayHaveOutdatedSchemas && !_hasCurrentSchemas
                ? EncodeWithSchemas(call, ordered, result)
                : Encode(call, ordered, result);
        if (
            tried.Outcome.Length > options.MaxOutcomeBytes
            && (call.WasAccepted || HistoryLimits.IsDeletion(tried.Changes))
        )
        {
            HistoryLimits.Abridge(
                Values,
                tried.Changes,
                tried.Outcome.Length - options.MaxOutcomeBytes,
                onlyRemovals: !call.WasAccepted
            );
            tried = Encode(call, ordered, result);
        }

        if (tried.Outcome.Length > options.MaxOutcomeBytes)
            throw new OperationRejectedException(
                $"{name.Grain}.{name.Method} writes too much. Its changes take {tried.Outcome.Length} bytes, and may take {options.MaxOutcomeBytes}. "
                    + "Nothing changed. Spread the work over several calls, or have MaxBatchBytes raised."
            );
        _hasFollowedClasses = true;
        return tried;
    }

    private void RequireQuota(GrainOperation ordered, long sizeAtStart, Savepoint start)
    {
        if (ordered.Context.IsStateFull && !HistoryLimits.IsDeletion(Values.ChangesSince(start)))
            StateQuota.Require(ordered.Context, sizeAtStart, Values.Size);
    }

    private void RecordSchemas(RunningCall call, GrainOperation? ordered)
    {
        var cost = Values.Cost;
        var hasWritten = ordered is not null && call.HasWritten;
        var revision = Values.Revision;
        foreach (var use in call.SchemaUses)
        {
            // A schema that this call writes may still be rolled back.
            if (!_recorded.Contains(use) && Schemas.Record(use, ordered, hasWritten) && Values.Revision == revision)
                _recorded.Add(use);
        }

        call.WaiveCostSince(cost);
    }

    /// <summary>Lets an outcome that has room also update the schemas of other classes.</summary>
    private TriedCall EncodeWithSchemas(RunningCall call, GrainOperation ordered, ReadOnlyMemory<byte> result)
    {
        var own = Values.Save();
        var cost = Values.Cost;
        Schemas.UpdateOutdated(ordered, options.MaxOutcomeBytes / 2);
        call.WaiveCostSince(cost);
        var tried = Encode(call, ordered, result);
        if (tried.Outcome.Length <= options.MaxOutcomeBytes)
        {
            _hasCurrentSchemas = Values.Revision == own.Revision;
            return tried;
        }

        Values.RollbackTo(own);
        return Encode(call, ordered, result);
    }

    private TriedCall Encode(RunningCall call, GrainOperation ordered, ReadOnlyMemory<byte> result)
    {
        _notes.ResetWrittenCount();
        ordered.Notes.Write(_notes);
        return _encoder.Encode(Done(result), _store.State.Header, _notes.WrittenSpan, Values.ChangesSince(call.Start));
    }

    private OperationResult Done(ReadOnlyMemory<byte> result, int reservedBytes = 0) =>
        result.Length <= options.MaxResultDataBytes - reservedBytes
            ? new(ExecutionStatus.Done, result)
            : throw new ResultTooLargeException(
                $"The result has {result.Length} bytes, and may have {options.MaxResultDataBytes - reservedBytes}."
            );

    private OperationResult ResultOf(RunningCall call, ReadOnlySpan<byte> operation, Exception failure)
    {
        call.Steps += GrainPrices.StepsPerFailure;
        if (failure is not ResultTooLargeException)
            OnFailed?.Invoke(operation, failure);
        return OperationRunner.ResultOf(failure, options);
    }

    private bool IsReadOnly(GrainCall call) => call.Grain.Length == 0 || FindMethod(call)?.IsReadOnly == true;

    private GrainMethod? FindMethod(GrainCall call) => classes.Find(call.Grain)?.Find(call.Call)?.Method;

    /// <summary>What the runner knows of one call while it runs.</summary>
    /// <param name="ordered">Null for a read that is not ordered.</param>
    /// <param name="bytes">The size of the encoded call.</param>
    private sealed class RunningCall(ServiceState state, GrainOperation? ordered, ICallMonitor? monitor, int bytes)
    {
        private long _costAtStart = state.Cost;

        public bool HasWritten => state.Revision != Start.Revision;

        public List<SchemaUse> SchemaUses { get; } = [];

        /// <summary>False if the call has nothing for the <see cref="ChangeFeed"/>. Only a loaded grain changes its rows.</summary>
        public bool UsesFedClass => SchemaUses.Exists(static use => use.Grain.IsFed);

        public Savepoint Start { get; } = state.Save();

        public GrainOperation? Ordered => ordered;

        public ICallMonitor? Monitor => monitor;

        /// <summary>True for work that an earlier call has queued, and whose sender cannot react to a failure.</summary>
        public bool WasAccepted { get; set; }

        /// <inheritdoc cref="BuiltInCalls.Awaited"/>
        public string[]? Awaited { get; set; }

        public long Steps { get; set; } = GrainPrices.StepsPerOperation + (GrainPrices.StepsPerOperationByte * bytes);

        /// <summary>The steps with the accesses to rows. These never fail the call, and only delay later calls.</summary>
        public long Work => Steps + ((state.Cost - _costAtStart) / GrainPrices.RowBytesPerStep);

        /// <summary>Leaves the accesses since an earlier <see cref="ServiceState.Cost"/> out of <see cref="Work"/>.</summary>
        public void WaiveCostSince(long cost) => _costAtStart += state.Cost - cost;
    }
}
