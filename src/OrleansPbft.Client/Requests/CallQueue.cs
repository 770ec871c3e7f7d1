using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Queues the calls that have not been sent yet, and decides which calls are combined into one request or read (ADR
/// 0032). The lock of the owning dispatcher guards the queue.
/// </summary>
/// <param name="onResumed">Called outside the lock when <see cref="IsPaused"/> becomes false.</param>
internal sealed class CallQueue<TCall>(Func<ClientContext> context, Lock gate, Action onResumed)
    where TCall : QueuedCall
{
    /// <summary>How many times a pause yields to other thread-pool work before the queue resumes.</summary>
    private const int MaxYields = 2;

    private readonly LinkedList<QueuedCall> _calls = [];
    private int _maxShared = context().Protocol.MaxOperationsPerRequest; // how many calls the next request may have

    public int Count => _calls.Count;

    /// <summary>
    /// True if the queued calls fill more than half of a request, so that waiting for more calls gains little.
    /// </summary>
    public bool IsNearlyFull => 2 * Count > _maxShared;

    /// <summary>True if the first call could share its request with calls that are still to come.</summary>
    public bool IsFirstShared => _calls.First?.Value is { } first && MayShare(first);

    /// <summary>
    /// True for a moment after a shared request has completed, while its callers' continuations run. Those callers
    /// usually call again at once. Without the pause, the first new call would be sent alone. Also true after
    /// <see cref="Pause"/>.
    /// </summary>
    public bool IsPaused { get; private set; }

    public IEnumerable<TCall> Calls => _calls.Cast<TCall>();

    public void Add(TCall call) => call.Node = _calls.AddLast(call);

    /// <summary>Returns calls to the front of the queue. The calls must certainly not have been executed.</summary>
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

    /// <summary>Dequeues the first call, and the later calls that can share its request.</summary>
    /// <param name="isShared">True if the first call is of a kind that can share a request.</param>
    public TCall[] Take(out bool isShared)
    {
        isShared = MayShare(_calls.First!.Value);
        var limit = isShared ? _maxShared : 1;
        List<TCall> taken = [];
        var bytes = 0L;
        for (var node = _calls.First; node is not null && taken.Count < limit; )
        {
            var call = node.Value;
            node = node.Next;
            if (taken.Count > 0 && !MayJoin(call, taken[0]))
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
    /// Gives each call of a request its own result, and requeues the calls that were not executed.
    /// </summary>
    public void Complete(TCall[] calls, BundleOutcome outcome, Action<TCall, BundleOutcome> accept)
    {
        for (var i = 0; i < calls.Length; i++)
        {
            if (calls.Length == 1)
                accept(calls[i], outcome);
            else if (outcome.Results[i].Status != ExecutionStatus.NotExecuted)
                accept(calls[i], outcome with { Results = [outcome.Results[i]] });
        }

        if (!MayShare(calls[0]))
            return;
        Requeue(calls); // skips the calls that have ended
        AdjustSize(calls.Length, outcome);
        if (calls.Length > 1)
            Pause();
    }

    /// <summary>Holds calls back until the thread pool has begun the work that is in its queue now.</summary>
    public void Pause()
    {
        if (IsPaused)
            return;
        IsPaused = true;
        ResumeAfter(MaxYields);
    }

    /// <summary>
    /// Adapts the number of calls in a request to what the replicas execute at once, and to what fits in a reply.
    /// </summary>
    private void AdjustSize(int calls, BundleOutcome outcome)
    {
        var fitted = 0;
        var bytes = 1L;
        var limits = context().Protocol;
        foreach (var result in outcome.Results)
        {
            if (result.Status != ExecutionStatus.NotExecuted)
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
    /// Only single-operation calls share a request. The operations of a multi-operation call must execute
    /// consecutively, so an operation that was not executed could not be retried alone.
    /// </summary>
    private bool MayShare(QueuedCall call) => context().Options.SharesRequests && call.Operations.Length == 1;

    /// <summary>
    /// A request has the calls of only one service, because replicas try the calls of some services before ordering.
    /// </summary>
    private bool MayJoin(QueuedCall call, QueuedCall first) =>
        MayShare(call)
        && ServiceAddress.Find(call.Operations[0].Span, context().Info.Services.Count)
            == ServiceAddress.Find(first.Operations[0].Span, context().Info.Services.Count);
}
