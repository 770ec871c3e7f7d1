namespace OrleansPbft.Client;

/// <summary>
/// Queues the calls that have not been sent yet, and decides which calls are combined into one request or read
/// (docs/internals/requests.md#concurrent-calls-share-requests). The users who share the client key are served
/// round-robin. The lock of the owning dispatcher guards the queue.
/// </summary>
/// <param name="timer">Fires when a paused user may call again.</param>
/// <param name="onResumed">Called outside the lock when <see cref="IsPaused"/> becomes false.</param>
internal sealed class CallQueue<TCall>(
    Func<ClientContext> context,
    Lock gate,
    DeadlineTimer timer,
    SlowUsers slowUsers,
    bool isRead,
    Action onResumed
)
    where TCall : QueuedCall
{
    /// <summary>How many times a pause yields to other thread-pool work before the queue resumes.</summary>
    private const int MaxYields = 2;

    /// <summary>How many times a pause then yields the processor, while it <see cref="HasStragglers"/>.</summary>
    private const int MaxStragglerYields = 32;

    private const int RequestsPerDraft = 4;
    private const int MinCallsForDraft = 64;

    private readonly RoundRobin<int, QueuedCall> _calls = new();
    private int _maxShared = context().Protocol.MaxOperationsPerRequest; // how many calls the next request may have
    private bool _wasCut; // the replicas have not executed all calls of the last shared request
    private int _answered; // the calls whose callers this pause waits for
    private int _returned; // the calls that were added during this pause

    public int Count => _calls.Count;

    /// <summary>True if the queued calls fill more than half of a request, so that waiting for more calls gains little.</summary>
    public bool IsNearlyFull => 2 * Count > _maxShared;

    /// <summary>True if the queued calls fill a whole request.</summary>
    public bool IsFull => Count > 0 && Count >= Math.Min(_maxShared, MaxCallsBeside(_calls.Next.Item));

    /// <summary>True if the first call could share its request with calls that are still to come.</summary>
    public bool IsFirstShared => Count > 0 && MayShare(_calls.Next.Item);

    /// <summary>
    /// True for a moment after a shared request has completed, while its callers' continuations run. Those callers
    /// usually call again at once. Without the pause, the first new call would be sent alone.
    /// </summary>
    public bool IsPaused { get; private set; }

    /// <summary>True if the last reply was at least half full, so that bytes limit the requests, and not time.</summary>
    public bool HasLargeResults { get; private set; }

    public IEnumerable<TCall> Calls => _calls.InTurns().Cast<TCall>();

    public void Add(TCall call)
    {
        slowUsers.OnCalled(call, isRead);
        if (IsPaused)
            _returned++;
        _calls.Add(call.User, call.Node = new(call));
    }

    /// <summary>Gives the turn to the first user whose calls may leave now. Returns false if there is none.</summary>
    public bool TryFindTurn(Instant now)
    {
        for (var left = _calls.Parties; left > 0; left--)
        {
            var user = _calls.Next.Party;
            var due = slowUsers.PausedUntil(user, now) ?? now;
            if (due <= now)
                return true;
            timer.FireBy(due, now);
            _calls.EndTurn(user);
        }

        return false;
    }

    /// <summary>Returns calls to the front of the queue. The calls must certainly not have been executed.</summary>
    public void Requeue(TCall[] calls)
    {
        for (var i = calls.Length - 1; i >= 0; i--)
        {
            if (!calls[i].HasEnded)
                _calls.Add(calls[i].User, calls[i].Node = new(calls[i]), goesFirst: true);
        }
    }

    public void Remove(QueuedCall call)
    {
        if (call.Node is { } node)
            _calls.Remove(call.User, node);
        call.Node = null;
    }

    /// <summary>After <see cref="TryFindTurn"/>, dequeues the first call, and the calls that can share its request.</summary>
    /// <param name="isShared">True if the first call is of a kind that can share a request.</param>
    public TCall[] Take(Instant now, out bool isShared)
    {
        var first = (TCall)_calls.Next.Item;
        var isIsolated = slowUsers.PausedUntil(first.User, now) is not null;
        isShared = MayShare(first);
        TCall[] taken = isShared && !isIsolated && Count > 1 ? Gather(first, now) : [first];
        foreach (var call in taken)
        {
            _calls.EndTurn(call.User);
            Remove(call);
            call.TakenAt = now;
        }

        return taken;
    }

    /// <summary>Notes that the replicas took too long for these calls, so that later requests are smaller.</summary>
    public void OnTimedOut(TCall[] calls)
    {
        slowUsers.OnEnded(calls, isRead, isCut: true, hasFailed: false, context().Now);
        if (calls.Length > 1)
            _maxShared = Math.Min(_maxShared, calls.Length / 2);
    }

    /// <summary>Gives each call of a request its own result, and requeues the calls that were not executed.</summary>
    public void Complete(TCall[] calls, BundleAnswer outcome, Action<TCall, BundleAnswer> accept)
    {
        for (var i = 0; i < calls.Length; i++)
        {
            if (calls.Length == 1)
                accept(calls[i], outcome);
            else if (outcome.Results[i].Status != ExecutionStatus.NotExecuted)
                accept(calls[i], outcome with { Results = [outcome.Results[i]] });
        }

        var ran = calls.Length;
        while (ran > 1 && outcome.Results[ran - 1].Status == ExecutionStatus.NotExecuted)
            ran--;
        var hasFailed = outcome.Results.Any(static result =>
            result.Status is ExecutionStatus.NotAgreed or ExecutionStatus.NotFinished
        );
        slowUsers.OnEnded(new(calls, 0, ran), isRead, isCut: ran < calls.Length, hasFailed, context().Now);
        if (!MayShare(calls[0]))
            return;
        Requeue(calls); // skips the calls that have ended
        if (_calls.CountOf(calls[ran - 1].User) > 0)
            _calls.EndTurn(calls[ran - 1].User);
        AdjustSize(calls.Length, outcome);
        _answered = IsPaused ? _answered + ran : ran;
        if (IsPaused || calls.Length == 1)
            return;
        IsPaused = true;
        ResumeAfter(MaxYields);
    }

    private TCall[] Gather(TCall first, Instant now)
    {
        List<TCall> gathered = [];
        var (bytes, most) = (0L, Math.Min(_maxShared, MaxCallsBeside(first)));
        foreach (var call in _calls.InTurns(user => slowUsers.PausedUntil(user, now) is null))
        {
            if (!MayJoin(call, first))
                continue;
            bytes += call.Operations[0].Length;
            var fits =
                gathered.Count < most
                && context().RequestBytes(gathered.Count + 1, bytes) <= context().Protocol.MaxRequestBytes;
            if (call != first && !fits)
                break;
            gathered.Add((TCall)call);
        }

        return [.. gathered];
    }

    /// <summary>A draft takes only whole requests. So large requests of grain calls would leave much of it empty.</summary>
    private int MaxCallsBeside(QueuedCall first)
    {
        var services = context().Info.Services;
        return
            !isRead && services[ServiceAddress.Find(first.Operations[0].Span, services.Count) ?? 0] == GrainCall.Service
            ? Math.Max(MinCallsForDraft, context().Protocol.MaxDraftCalls / RequestsPerDraft)
            : int.MaxValue;
    }

    /// <summary>Adapts the number of calls in a request to what the replicas execute at once, and to what fits in a reply.</summary>
    private void AdjustSize(int calls, BundleAnswer outcome)
    {
        var fitted = 0;
        var bytes = 1L;
        var limits = context().Protocol;
        foreach (var result in outcome.Results)
        {
            if (result.Status != ExecutionStatus.NotExecuted)
                (fitted, bytes) = (fitted + 1, bytes + result.Data.Length);
        }

        HasLargeResults = 2 * bytes >= limits.MaxResultBytes;
        // A full batch cuts its last request at any call. So only a second cut in a row says that requests are too large.
        var isCut = fitted < calls;
        var runnable =
            !isCut ? 2 * _maxShared
            : _wasCut ? Math.Max(fitted, calls / 2)
            : _maxShared;
        var limit = Math.Min(runnable, Math.Max(isCut ? fitted : 0, (long)fitted * limits.MaxResultBytes / bytes));
        _wasCut = isCut;
        _maxShared = (int)Math.Clamp(limit, 1, limits.MaxOperationsPerRequest);
    }

    private void ResumeAfter(int yields) => ThreadPool.UnsafeQueueUserWorkItem(Resume, yields, preferLocal: false);

    private void Resume(int yields)
    {
        if (yields > 0 && ThreadPool.PendingWorkItemCount > 0)
        {
            ResumeAfter(yields - 1);
            return;
        }

        var deadline = context().Now.Plus(TimeSpan.FromMilliseconds(1)); // on a busy processor, a yield takes long
        for (var i = 0; i < MaxStragglerYields && HasStragglers() && context().Now < deadline; i++)
            Thread.Yield();
        lock (gate)
            (IsPaused, _returned) = (false, 0);
        onResumed();
    }

    /// <summary>
    /// True if most callers have called again, and the rest may be running on other threads right now. Those would need
    /// a request of their own, and often a batch.
    /// </summary>
    private bool HasStragglers()
    {
        lock (gate)
            return _returned < _answered && _answered - _returned < Math.Min(_returned, ThreadPool.ThreadCount);
    }

    /// <summary>
    /// Only single-operation calls share a request. The operations of a multi-operation call must execute
    /// consecutively, so an operation that was not executed could not be retried alone.
    /// </summary>
    private bool MayShare(QueuedCall call) => context().Options.SharesRequests && call.Operations.Length == 1;

    /// <summary>A request addresses only one service, because some services' calls need a trial before ordering.</summary>
    private bool MayJoin(QueuedCall call, QueuedCall first) =>
        MayShare(call)
        && ServiceAddress.Find(call.Operations[0].Span, context().Info.Services.Count)
            == ServiceAddress.Find(first.Operations[0].Span, context().Info.Services.Count);
}
