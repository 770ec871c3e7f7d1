namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Runs grain calls, and passes polls to the <see cref="WorkRunner"/>. Each call is one <see cref="GrainTransaction"/> with
/// one outcome. Between two calls the runner keeps only the snapshot's writes, and caches that change no result.
/// </summary>
/// <param name="getSettings">Called once for each snapshot.</param>
internal sealed class GrainRunner(GrainClasses classes, ProtocolOptions options, Func<GrainSettings> getSettings)
    : ICallRunner,
        IRunnerContext
{
    private readonly OrderedStore _store = new();
    private readonly CallOutcome.Encoder _encoder = new();
    private readonly ArrayBufferWriter<byte> _notes = new();
    private GrainFormat? _reconciledFormat; // caches that Reconcile has nothing to do in this FormatVersion
    private bool _hasReconciled; // it has written to this snapshot

    /// <summary>Receives each exception with which a call from outside fails.</summary>
    public OperationFailureHandler? OnFailed { get; init; }

    public IGrainServiceObserver? Observer { get; init; }

    /// <summary>Is told when a poll begins.</summary>
    public WorkClock? Clock { get; init; }

    /// <summary>The <see cref="RunningCall.NeedsOrder"/> of the last <see cref="Query"/>.</summary>
    public bool LastReadNeedsOrder { get; private set; }

    public GrainClasses Classes => classes;

    public ProtocolOptions Options => options;

    public GrainSettings Settings { get; private set; } = getSettings();

    public CallFeature[] Features { get; private set; } = [];

    public DecodedStateCache DecodedStates { get; } = new();

    public ServiceState State => field ??= new(_store, GrainMeter.ChargeLoaded);

    public void SetDeleter(string? member) => _store.Deleter = member;

    private WorkRunner Polls => field ??= new(this);

    public void Open(StateTable snapshot)
    {
        var restores = Settings.Restores;
        Settings = getSettings();
        Features = GrainFeatures.Create();
        // Committed rows that fit the classes go on fitting until the table is replaced. A snapshot's may be discarded.
        if (_hasReconciled || Settings.Restores != restores)
            _reconciledFormat = null;
        _hasReconciled = false;
        Invariant.Require(_store.Restore(snapshot, Settings.MayHaveHidden), "the snapshot is a table of grains");
    }

    public TriedCall Run(ReadOnlySpan<byte> operation, in OperationContext context, ICallMonitor? monitor)
    {
        var ordered = new GrainOperation(context);
        var call = new RunningCall(this, ordered, monitor, operation.Length);
        TriedCall tried;
        try
        {
            if (context.Quota is { } quota && !WorkScheduler.IsPoll(operation))
                ordered.ChargeTo(FindNamingMember(context.Client) ?? quota.MemberOf(context.Client));
            tried =
                WorkScheduler.IsPoll(operation) ? Polls.Run(call, ordered)
                : SignedCall.IsToken(operation) ? RunSigned(call, operation)
                : FileOperation.Matches(operation) ? Encode(call, Transfer(call, operation, context.Client), operation)
                : RunOrdered(call, ordered, GrainCall.Decode(operation));
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            // The item of such a poll would stay first in its queue for ever. Without an outcome, it is postponed.
            if (WorkScheduler.IsPoll(operation))
                throw;
            var result = Fail(call, operation, context.Client, failure);
            tried = CompleteFailure(call, () => result);
        }

        return tried with
        {
            Work = call.Work + tried.Result.Data.Length,
            Trace = ordered.Calls is [] ? null : ordered.Calls,
        };
    }

    public AnsweredCall Query(ReadOnlySpan<byte> operation, ClientId client, ICallMonitor? monitor)
    {
        var call = new RunningCall(this, ordered: null, monitor, operation.Length);
        OperationResult result;
        try
        {
            if (FileOperation.Matches(operation))
                return new(Transfer(call, operation, client), call.Work);
            var query = GrainCall.Decode(operation);
            call.NeedsOrder = !IsReadOnly(query);
            if (call.NeedsOrder)
                throw new OperationRejectedException("The call is not read-only.");
            if (query.Id is not null)
                throw new OperationRejectedException(UnsignedCallGuard.OnlyForWrites);
            result = Done(
                query is { Grain: "", Call: nameof(GrainCall.Describe) }
                    ? ServiceJson.Encode(classes.Contracts)
                    : Execute(call, query, client)
            );
            foreach (var feature in Features)
                feature.AfterCall(call);
        }
        catch (Exception failure)
        {
            result = ResultOf(call, operation, client, failure);
        }

        State.RollbackTo(call.Start); // OnActivateAsync may have written, even in a read
        LastReadNeedsOrder = call.NeedsOrder;
        return new(result, call.Work, call.Awaited);
    }

    /// <summary>Answers a built-in read for this replica's operator, to whom no rule of access applies.</summary>
    /// <exception cref="OperationRejectedException">The call is malformed.</exception>
    public ReadOnlyMemory<byte> Inspect(GrainCall query)
    {
        var call = new RunningCall(this, ordered: null, monitor: null, bytes: 0);
        try
        {
            return Execute(call, query, caller: null);
        }
        finally
        {
            State.RollbackTo(call.Start);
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
                "The replicas did not agree in time on which grains there are. That needs answers from a quorum, which this machine may not reach although the cluster works. Try again, or run 'pbft doctor'."
            );

        if (request.Id is not null)
            return RunOnce(call, ordered.Context.Client, new UnsignedCallGuard(call, request));
        Reconcile(call);
        var quota = new GrainQuota(call);
        var result = Done(Execute(call, request, ordered.Context.Client));
        if (!ordered.IsExemptFromQuota)
            quota.Require();
        return CompleteCall(call, request, result);
    }

    private OperationResult Transfer(RunningCall call, ReadOnlySpan<byte> operation, ClientId client)
    {
        using var copy = MemoryPool<byte>.Shared.Rent(operation.Length); // spares the large object heap
        operation.CopyTo(copy.Memory.Span);
        return Done(new FileTransfer(call, client, FileOperation.Decode(copy.Memory[..operation.Length])).Run());
    }

    private TriedCall CompleteCall(RunningCall call, GrainCall request, OperationResult result)
    {
        var tried = Complete(call, result, (new(request.Grain, request.Key), request.Call));
        if (call.Ordered!.NestedFailure is var (nested, caught))
            Observer?.OnFailed($"The nested call {nested}", caught);
        return tried;
    }

    /// <summary>Gives a token its <see cref="SignedOutcome"/>. An exception leaves that open, and changes nothing.</summary>
    private TriedCall RunSigned(RunningCall call, ReadOnlySpan<byte> token)
    {
        call.Steps += GrainPrices.StepsPerToken;
        var signed = SignedCall.Parse(token);
        var guard = new SignedCallGuard(call, signed);
        guard.Authenticate(Settings);
        if (!signed.Claims.IsRead)
            call.Steps += CallDigest.StepsOf(signed.Call);
        if (guard.TryGetOutcome(out var outcome))
            return Encode(call, Done(outcome));
        guard.RequireRunnable();
        return RunOnce(call, signed.Signer, guard);
    }

    /// <summary>Runs a call unless its id has an outcome, and stores its result or its failure under that id.</summary>
    private TriedCall RunOnce(RunningCall call, ClientId caller, CallIdGuard guard)
    {
        try
        {
            Reconcile(call);
            var quota = new GrainQuota(call);
            OperationResult? earlier = null;
            var value = call.InTransaction(caller, transaction =>
                (earlier = guard.Begin(transaction)) is null ? Dispatch(transaction, guard.Request) : default
            );
            // The id must not keep a deletion from freeing a full state. Without the reserve, the call must also pay for it.
            var isExempt = quota.IsExempt && (!call.Ordered!.Context.IsStateFull || guard.TryUseReserve());
            var result = earlier ?? guard.OnReturned(value);
            if (!isExempt)
                quota.Require();
            return CompleteCall(call, guard.Request, result);
        }
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            var isPassing = call.Ordered!.WaitsFor is not null;
            var reason = Fail(call, guard.Request.Encode(), caller, failure).Data;
            return CompleteFailure(call, () => guard.OnFailed(reason, isPassing));
        }
    }

    /// <summary>The member whose domain has named a client. A relay is in the domain of its signers.</summary>
    private string? FindNamingMember(ClientId client) =>
        Settings.RoleAuthority is { HasDomains: true } authority
            ? authority.Find(new ClientDirectory(State, authority).FindStored(client)?.Domain)?.Member
            : null;

    /// <summary>Fits the state to the classes, before a call can write. Returns false if it fits already.</summary>
    public bool Reconcile(RunningCall call)
    {
        if (_reconciledFormat == call.Format)
            return false;
        var cost = State.Cost;
        foreach (var feature in Features)
            feature.Reconcile(call);
        call.WaiveCostSince(cost);
        var hasWritten = State.Revision != call.Start.Revision;
        _reconciledFormat = hasWritten ? null : call.Format; // a write may still be rolled back with the call
        _hasReconciled |= hasWritten;
        return call.HasReconciled = hasWritten;
    }

    private static ReadOnlyMemory<byte> Execute(RunningCall call, GrainCall request, ClientId? caller) =>
        call.InTransaction(caller, transaction =>
        {
            transaction.SignIn(request.User);
            return Dispatch(transaction, request);
        });

    private static ReadOnlyMemory<byte> Dispatch(GrainTransaction transaction, GrainCall request)
    {
        var revision = transaction.State.Revision;
        var result = request.Grain.Length == 0 ? new BuiltInCall(transaction, request).Run() : transaction.Run(request);
        if (transaction.State.Revision == revision || transaction.Call!.Ordered is not { } ordered)
            return result;
        ordered.Effects |= OperationEffects.Privileged;
        if (transaction.User is { } user)
            transaction.Clients.AddUser(user.Name);
        return result;
    }

    /// <summary>Encodes the outcome of a call from its writes.</summary>
    /// <exception cref="OperationRejectedException">The outcome is too large.</exception>
    public TriedCall Complete(RunningCall call, OperationResult result, (GrainPath Grain, string Method) name)
    {
        foreach (var feature in Features)
            feature.AfterCall(call);
        var tried = Encode(call, result);
        if (
            tried.Outcome.Length > options.MaxOutcomeBytes
            && (call.WasAccepted || GrainQuota.IsDeletion(tried.Changes, call.Format))
        )
        {
            foreach (var feature in Features)
                feature.Abridge(call, tried.Changes, tried.Outcome.Length - options.MaxOutcomeBytes);
            tried = Encode(call, result);
        }

        if (tried.Outcome.Length <= options.MaxOutcomeBytes)
            return tried;
        var upgrade = call.Migration ?? (call.HasReconciled ? "the record of an upgrade" : null);
        call.Ordered!.WaitsFor ??= upgrade;
        throw new OperationRejectedException(
            $"{name.Grain}.{name.Method} writes too much. Its changes total {tried.Outcome.Length} bytes, and the limit is {options.MaxOutcomeBytes}. "
                + "Nothing changed. Spread the work over several calls, or have MaxBatchBytes raised."
                + (upgrade is null ? "" : " But first try again, because this call also had to record an upgrade.")
        );
    }

    /// <summary>Rolls a failed call back, reports its failure, and returns its result.</summary>
    private OperationResult Fail(RunningCall call, ReadOnlySpan<byte> operation, ClientId caller, Exception failure)
    {
        State.RollbackTo(call.Start);
        call.Ordered!.OnFailed(failure);
        return ResultOf(call, operation, caller, failure);
    }

    /// <summary>
    /// Encodes the outcome of a failed call, without its writes. Those of <see cref="Reconcile"/> stay if they fit,
    /// because otherwise each failing call would repeat that step, and a call that needs their room would never succeed.
    /// </summary>
    /// <param name="answer">Gives the result, and may store it under the call's id.</param>
    private TriedCall CompleteFailure(RunningCall call, Func<OperationResult> answer)
    {
        call.Reset(OperationEffects.None);
        if (call.HasReconciled)
        {
            Reconcile(call);
            if (Encode(call, answer()) is var tried && tried.Outcome.Length <= options.MaxOutcomeBytes)
                return tried;
            State.RollbackTo(call.Start);
            call.Reset(OperationEffects.None);
        }

        return Encode(call, answer());
    }

    /// <param name="operation">The operation, if the rows repeat much of it.</param>
    private TriedCall Encode(RunningCall call, OperationResult result, ReadOnlySpan<byte> operation = default)
    {
        var changes = State.ChangesSince(call.Start);
        _notes.ResetWrittenCount();
        if (result.Status == ExecutionStatus.Done || changes is not [])
            call.Ordered!.Notes.Write(_notes);
        return _encoder.Encode(result, _store.State.Header, _notes.WrittenSpan, changes, operation);
    }

    public OperationResult Done(ReadOnlyMemory<byte> result, int reservedBytes = 0) =>
        result.Length <= options.MaxResultDataBytes - reservedBytes
            ? new(ExecutionStatus.Done, result)
            : throw new ResultTooLargeException(
                $"The result is {result.Length} bytes; the limit is {options.MaxResultDataBytes - reservedBytes}."
            );

    private OperationResult ResultOf(RunningCall call, ReadOnlySpan<byte> operation, ClientId caller, Exception failure)
    {
        call.Steps += GrainPrices.StepsPerFailure;
        if (failure is not ResultTooLargeException)
            OnFailed?.Invoke(operation, caller, failure);
        return OperationRunner.ResultOf(failure, options);
    }

    public bool IsReadOnly(GrainCall call) => call.Grain.Length == 0 || classes.FindMethod(call)?.IsReadOnly == true;
}
