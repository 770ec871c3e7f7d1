namespace OrleansPbft.Client;

/// <summary>
/// The calls that wait for a request or a read. It decides which of them share one (ADR 0032). Its owner's lock guards
/// it.
/// </summary>
/// <param name="onResumed">Is called without the lock when <see cref="IsPaused"/> has ended.</param>
internal sealed class CallQueue<TCall>(Func<ClientContext> context, Lock gate, Action onResumed)
    where TCall : QueuedCall
{
    /// <summary>How often other work of the thread pool may go first during a pause.</summary>
    private const int MaxYields = 2;

    private readonly LinkedList<QueuedCall> _calls = [];
    private int _maxShared = context().Protocol.MaxOperationsPerRequest; // how many calls the next request may have

    public int Count => _calls.Count;

    /// <summary>True if the calls nearly fill a request, so that they gain little by waiting for others.</summary>
    public bool IsNearlyFull => 2 * Count > _maxShared;

    /// <summary>True if the first call could share its request with calls that are still to come.</summary>
    public bool IsFirstShared => _calls.First?.Value is { NeedsOwnRequest: false } first && MayShare(first);

    /// <summary>
    /// True until callers that were answered together have run. They usually call again at once, and without
    /// a pause the first of them would get a request of its own.
    /// </summary>
    public bool IsPaused { get; private set; }

    public IEnumerable<TCall> Calls => _calls.Cast<TCall>();

    public void Add(TCall call) => call.Node = _calls.AddLast(call);

    /// <summary>Puts calls that were certainly not executed before all that wait.</summary>
    public void Requeue(TCall[] calls)
    {
        for (var i = calls.Length - 1; i >= 0; i--)
        {
            if (!calls[i].HasEnded)
                calls[i].Node = _calls.AddFirst(calls[i]);
        }
    }

    public void Remove(QueuedCall call)
    {
        if (call.Node is { } node)
            _calls.Remove(node);
        call.Node = null;
    }

    /// <summary>Takes the first call, and those after it that fit into its request.</summary>
    /// <param name="isShared">True if the first call is of a kind that can share a request.</param>
    public TCall[] Take(out bool isShared)
    {
        isShared = MayShare(_calls.First!.Value);
        var limit = isShared && !_calls.First.Value.NeedsOwnRequest ? _maxShared : 1;
        List<TCall> taken = [];
        var bytes = 0L;
        for (var node = _calls.First; node is not null && taken.Count < limit; )
        {
            var call = node.Value;
            node = node.Next;
            if (taken.Count > 0 && (!MayShare(call) || call.NeedsOwnRequest))
                continue;
            bytes += call.Operations[0].Length;
            if (taken.Count > 0 && context().RequestBytes(taken.Count + 1, bytes) > context().Protocol.MaxRequestBytes)
                break;
            Remove(call);
            taken.Add((TCall)call);
        }

        return [.. taken];
    }

    /// <summary>
    /// Gives each call of a request its own results. Those for whose results the others left no room have changed
    /// nothing, and are requeued.
    /// </summary>
    public void Complete(TCall[] calls, BundleOutcome outcome, Action<TCall, BundleOutcome> accept)
    {
        for (var i = 0; i < calls.Length; i++)
        {
            if (calls.Length == 1)
                accept(calls[i], outcome);
            else if (outcome.Results[i].Status != OperationStatus.ResultTooLarge)
                accept(calls[i], outcome with { Results = [outcome.Results[i]] });
        }

        if (!MayShare(calls[0]))
            return;
        calls[0].NeedsOwnRequest = true; // if it is still unanswered, it had nearly all the room
        Requeue(calls);
        AdjustSize(calls.Length, outcome);
        if (IsPaused || calls.Length == 1)
            return;
        IsPaused = true;
        ResumeAfter(MaxYields);
    }

    /// <summary>Lets the next requests have as many calls as are likely to fit.</summary>
    private void AdjustSize(int calls, BundleOutcome outcome)
    {
        var (fitted, bytes, limits) = (0, 1L, context().Protocol);
        foreach (var result in outcome.Results)
        {
            if (result.Status != OperationStatus.ResultTooLarge)
                (fitted, bytes) = (fitted + 1, bytes + result.Data.Length);
        }

        var limit = fitted < calls ? fitted : Math.Min(2 * _maxShared, (long)fitted * limits.MaxResultBytes / bytes);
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

        lock (gate)
            IsPaused = false;
        onResumed();
    }

    /// <summary>
    /// A bundle shares with nobody. Its operations must follow each other, so none could be sent again alone.
    /// </summary>
    private bool MayShare(QueuedCall call) => context().Options.SharesRequests && call.Operations.Length == 1;
}
