namespace OrleansPbft.Core;

/// <summary>Executes or defers the requests of one batch at a time, and records them in their sessions.</summary>
internal sealed class BatchExecutor(ReplicatedState state, IReplicatedService[] services)
{
    private readonly ProtocolOptions _options = state.Options;
    private readonly RequestExecutor _executor = new(state);
    private readonly Dictionary<ClientId, long> _workInBatch = [];
    private readonly HashSet<RequestId> _deferred = [];
    private readonly GrowthCounters _growth = new();
    private long _weightBeforeBatch;
    private long _uncommittedWork;

    /// <summary>
    /// The <em>deferred</em> requests of the last batch: they were not executed, and must be ordered again. Either
    /// their client had reached its work limit, or the changes since the last checkpoint had reached their memory
    /// limit.
    /// </summary>
    public IReadOnlySet<RequestId> Deferred => _deferred;

    private SessionTable Sessions => state.SessionTable;

    /// <summary>The size of the application's services, with this batch's changes. The others have limits of their own.</summary>
    private long ApplicationSize =>
        services.Sum(static service =>
            service is ILedger or IClientList or IConfigurationService ? 0 : service.State.Size
        );

    public void Begin()
    {
        _workInBatch.Clear();
        _deferred.Clear();
        _growth.Clear();
        (_weightBeforeBatch, _uncommittedWork) = (state.ChangedWeight, 0);
    }

    /// <summary>Replies to every request that is not deferred.</summary>
    /// <param name="isOwnProposal">
    /// True if this replica has chosen the requests. It affects only whether clients are charged for the time spent on
    /// requests that are not executed.
    /// </param>
    public void Execute(
        Batch batch,
        OperationContext context,
        View view,
        ReplicaId self,
        EffectBuffer output,
        IReplicaScheduler scheduler,
        EndorsedTrial? ownTrial,
        bool isOwnProposal
    )
    {
        using var culture = CommonCulture.Enter();
        Sessions.Expire(context.Timestamp);
        var agreed = batch.Outcome?.Base == state.OutcomeChain ? batch.Outcome : null;
        var calls = agreed is null ? SettledCalls.None : Settle(batch, agreed, ownTrial);
        foreach (var request in batch.Requests)
        {
            // A client that is charged much processing time is throttled. A faulty primary could cause that by
            // proposing a correct client's request again and again. So only the replica that proposed the batch charges
            // the client for a request that is not executed.
            using var measured = new WorkloadScope(scheduler, WorkloadOf(request), isOwnProposal ? request : null);
            context = context with { Client = request.Id.Client };
            var reply = state.Admission.FindAnswer(request, context.Timestamp, view, self);
            if (reply is not null && calls.IsSettled(context.Position))
            {
                // The request was admitted when it was tried, but is not admitted now. Only a disaster recovery that
                // left out requests can cause that. Later outcomes rely on this request's writes, or on the work that
                // its failure has postponed, so they are dropped too.
                Sessions.OutcomeChain = BatchOutcome.ChainOf(agreed!.Base, agreed.Outcomes.Take(context.Position));
                (agreed, calls) = (null, SettledCalls.None);
            }

            if (
                reply is null
                && (state.Endorsed.Includes(request) ? calls.IsSettled(context.Position) : HasRoomFor(request))
            )
            {
                using var executing = new WorkloadScope(scheduler, WorkloadOf(request), request);
                var end = context.Position + request.Operations.Length;
                if (agreed is not null && state.Endorsed.Includes(request))
                    scheduler.OnApplying(agreed.SumBytes(context.Position, end));
                reply = RequestAdmission.ReplyOf(request, Execute(batch, request, context, calls), view, self);
            }

            if (reply is not null)
                output.Add(Effect.Answer(reply));
            else
                _deferred.Add(request.Id);
            context = context with { Position = context.Position + request.Operations.Length };
        }

        // A call that has failed also extends the chain, because postponing scheduled work changes rows.
        if (agreed is not null)
            Sessions.OutcomeChain = agreed.FailsNext ? Endorsement.Extend(agreed.Chain, [1]) : agreed.Chain;
    }

    /// <summary>Ends a batch that had requests.</summary>
    public void End()
    {
        foreach (var service in services)
        {
            service.EndBatch();
            service.Growth?.MoveTo(_growth);
        }

        if (state.QuotaMembers is not null)
            Sessions.SetGrowth(_growth.AddTo(Sessions.Growth, ApplicationSize));
    }

    private SettledCalls Settle(Batch batch, BatchOutcome agreed, EndorsedTrial? own)
    {
        // Every endorsement ends after the tried calls, so a faulty primary can "prove" that the next operation fails.
        var hasFailed = agreed.FailsNext && agreed.Outcomes.Length < state.Endorsed.CountTried(batch);
        return new(
            agreed.Outcomes,
            hasFailed ? agreed.StatusOfFailure(_options) : null,
            own?.IsOf(state.LastExecuted, batch.DraftDigest) == true ? own.Calls[..own.CountEqual(agreed)] : default
        );
    }

    /// <summary>Returns false if a request of a built-in service must be deferred.</summary>
    /// <remarks>
    /// The work limit is for each client separately. With a shared limit, a faulty primary could censor a request by
    /// putting costly requests before it. The one shared limit within a batch is MaxChangedWeightInBatch, which is
    /// needed to bound the memory whatever the batch contains.
    /// </remarks>
    private bool HasRoomFor(Request request) =>
        _workInBatch.GetValueOrDefault(request.Id.Client) < _options.MaxClientWork
        && _weightBeforeBatch < _options.MaxChangedWeight
        && state.ChangedWeight < _options.MaxChangedWeightInBatch;

    /// <summary>Executes a request that is admitted, and records it in its session and in the ledger.</summary>
    private CachedReply Execute(Batch batch, Request request, OperationContext context, SettledCalls calls)
    {
        var sessionWork = Sessions.WorkDone;
        var session = Sessions.Find(request.Id) ?? Sessions.TryOpen(request.Id, state.Clients)!;
        if (state.Ledger?.DependsOnProgram(request) == true)
            return ExecuteAsRead(request, session);
        _executor.Begin(request, state.Ledger);
        if (state.Endorsed.Includes(request))
        {
            _executor.Apply(request, context, calls);
        }
        else
        {
            var (member, size) = (context.Quota?.MemberOf(context.Client), ApplicationSize);
            _executor.Run(batch, request, context with { Member = member });
            _growth.Add(member, ApplicationSize - size);
        }

        var results = _executor.End(out var work);
        var reply = new CachedReply(request.Id.Number, context.Sequence, request.ComputeDigest(), results);
        Sessions.Record(session, reply);
        work += Sessions.WorkDone - sessionWork;
        _workInBatch[request.Id.Client] = _workInBatch.GetValueOrDefault(request.Id.Client) + work;
        if ((_uncommittedWork += work) > _options.MaxClientWork / 16)
        {
            state.Commit(); // so that ChangedWeight includes these changes when the next request is checked
            _uncommittedWork = 0;
        }

        return reply;
    }

    /// <summary>
    /// Answers an ordered read whose results depend on the application's build. A replay may use another build, so
    /// neither the results nor their cost enter the state: the session keeps no results, the ledger gets no entry, and
    /// the request uses up its client's work in this batch.
    /// </summary>
    private CachedReply ExecuteAsRead(Request request, Session session)
    {
        var results = state.Query(request.Id.Client, request.Operations, out _) ?? throw new DamagedStateException();
        var reply = new CachedReply(request.Id.Number, state.LastExecuted, request.ComputeDigest(), Results: null);
        Sessions.Record(session, reply);
        _workInBatch[request.Id.Client] = _options.MaxClientWork;
        return reply with { Results = results };
    }

    private WorkloadKind WorkloadOf(Request request) =>
        IsPoll(request.Operations[0]) && request.Operations.All(IsPoll)
            ? WorkloadKind.ScheduledWork
            : WorkloadKind.Request;

    private bool IsPoll(ReadOnlyMemory<byte> operation) =>
        state.FindService(operation)?.IsPoll(ServiceAddress.Remove(operation, services.Length).Span) == true;
}
