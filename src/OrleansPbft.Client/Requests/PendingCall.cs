using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>One call of a caller, until it has its answer. The lock of its dispatcher guards its fields.</summary>
internal abstract class QueuedCall(ReadOnlyMemory<byte>[] operations, Instant submitted, TimeSpan timeout)
    : TaskCompletionSource<BundleOutcome?>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    public ReadOnlyMemory<byte>[] Operations => operations;

    public Instant Submitted => submitted;

    /// <summary>How long the call may take; infinite for ever.</summary>
    public TimeSpan Timeout => timeout;

    /// <summary>When the client gives the call up.</summary>
    public Instant Deadline { get; } =
        timeout == System.Threading.Timeout.InfiniteTimeSpan ? Instant.Never : submitted.Plus(timeout);

    /// <summary>Its node in the queue; null while it is under way.</summary>
    public LinkedListNode<QueuedCall>? Node { get; set; }

    /// <summary>True if its result is too large to share a request.</summary>
    public bool NeedsOwnRequest { get; set; }

    public bool HasEnded => Task.IsCompleted;

    public CancellationTokenRegistration Cancellation { get; set; }
}

/// <summary>A call that is ordered. The task's result is never null.</summary>
internal sealed class PendingCall(
    RequestDispatcher dispatcher,
    ReadOnlyMemory<byte>[] operations,
    Instant submitted,
    TimeSpan timeout,
    Activity? activity
) : QueuedCall(operations, submitted, timeout)
{
    public RequestDispatcher Dispatcher => dispatcher;

    /// <summary>The span of the call; null if it is not traced.</summary>
    public Activity? Activity => activity;

    /// <summary>How many retransmissions the span lists.</summary>
    public int Retransmissions { get; set; }

    /// <summary>The request that carries it; null while it waits.</summary>
    public OpenRequest? Request { get; set; }

    /// <summary>True if the call may have left this client, and so may be executed.</summary>
    public bool WasSent => Request?.WasSent == true;

    /// <summary>Ends the call with its results, unless it has ended already.</summary>
    public void Accept(BundleOutcome outcome, Instant now)
    {
        if (HasEnded)
            return;
        Cancellation.Unregister();
        CallSpans.OnAccepted(this, outcome, now);
        TrySetResult(outcome);
    }
}

/// <summary>
/// One request that has a number and no answer yet: a bundle, or calls of one operation each. The lock of its
/// dispatcher guards its fields.
/// </summary>
/// <remarks>
/// It is also the work item that authenticates the request. Signing takes longer than everything else here, so it runs
/// by itself on the thread pool.
/// </remarks>
internal sealed class OpenRequest(ActiveSession session, long number, PendingCall[] calls) : IThreadPoolWorkItem
{
    public ActiveSession Session => session;

    public long Number => number;

    /// <summary>The replicas that its session last chose for it.</summary>
    public ReplicaSet To { get; set; }

    /// <summary>Its calls, in the order of its operations. Some may have ended.</summary>
    public PendingCall[] Calls { get; private set; } = calls;

    /// <summary>How many of its calls wait for the answer. At 0 it is never sent again.</summary>
    public int Waiting { get; set; } = calls.Length;

    /// <summary>What it carries; none until <see cref="Seal"/>.</summary>
    public ReadOnlyMemory<byte>[] Operations { get; private set; } = [];

    /// <summary>The trace context to send along: that of its first call that is recorded. Null if none is.</summary>
    public string? TraceParent { get; } =
        Spans.TraceParentOf(Array.Find(calls, static call => call.Activity?.Recorded == true)?.Activity);

    /// <summary>
    /// The signed request; null until it is authenticated. This is the only field that is also used without the lock.
    /// That is safe because it is a reference.
    /// </summary>
    public Request? Signed { get; set; }

    /// <summary>
    /// The epoch for which it was signed. In a later one it is signed again, with the same operations.
    /// </summary>
    public ClientContext? SignedIn { get; set; }

    /// <summary>How often the transport accepted it, including an attempt that is under way.</summary>
    public int TimesSent { get; set; }

    /// <summary>True if the request may have left this client, and so may be executed.</summary>
    public bool WasSent => TimesSent > 0;

    /// <summary>How long to wait, as advised by f + 1 replicas that were too busy; zero if they were not.</summary>
    public TimeSpan RetryAfter { get; set; }

    /// <summary>Fixes what the request will carry: the calls that still wait, of which there is at least one.</summary>
    public void Seal()
    {
        if (Operations.Length > 0)
            return;
        if (Waiting < Calls.Length)
            Calls = Array.FindAll(Calls, static call => !call.HasEnded);
        Operations = Calls is [var only] ? only.Operations : Array.ConvertAll(Calls, static call => call.Operations[0]);
    }

    void IThreadPoolWorkItem.Execute() => Calls[0].Dispatcher.AuthenticateAndSend(this);
}

/// <summary>
/// A call that is answered without ordering. The task's result is null if it must be ordered instead.
/// </summary>
internal sealed class PendingQuery(
    ReadDispatcher dispatcher,
    ReadOnlyMemory<byte>[] operations,
    Instant submitted,
    TimeSpan timeout
) : QueuedCall(operations, submitted, timeout)
{
    public ReadDispatcher Dispatcher => dispatcher;

    /// <summary>The read that carries it; null while it waits.</summary>
    public OpenRead? Read { get; set; }
}

/// <summary>
/// One READ under way: a bundle, or queries of one operation each. The lock of its dispatcher guards it.
/// </summary>
internal sealed class OpenRead(long number, PendingQuery[] queries, QuorumRead machine)
{
    public long Number => number;

    /// <summary>Its queries, in the order of its operations. Some may have ended.</summary>
    public PendingQuery[] Queries => queries;

    public ReadOnlyMemory<byte>[] Operations { get; } =
        queries is [var only] ? only.Operations : Array.ConvertAll(queries, static query => query.Operations[0]);

    /// <summary>How many of its queries wait for the answer. At 0 it is given up.</summary>
    public int Waiting { get; set; } = queries.Length;

    public QuorumRead Machine => machine;

    /// <summary>The signed read; null while another thread signs it, which then sends it.</summary>
    public Read? Signed { get; set; }
}
