namespace OrleansPbft.Client;

/// <summary>A call of the application that is waiting for its answer. The dispatcher's lock guards the fields.</summary>
internal abstract class QueuedCall(ReadOnlyMemory<byte>[] operations, Instant submitted, TimeSpan timeout)
    : TaskCompletionSource<BundleAnswer?>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    public const int NoUser = 0;

    public ReadOnlyMemory<byte>[] Operations { get; } = operations;

    /// <summary>A hash of the user or signer for whom the call is made. It only decides the order of calls.</summary>
    public int User { get; } = GrainCall.HashUser(operations[0].Span) ?? NoUser;

    public Instant Submitted => submitted;

    /// <summary>When the call last left the queue for a request.</summary>
    public Instant TakenAt { get; set; }

    /// <summary>The time limit of the call, which may be infinite.</summary>
    public TimeSpan Timeout => timeout;

    public Instant Deadline { get; } =
        timeout == System.Threading.Timeout.InfiniteTimeSpan ? Instant.Never : submitted.Plus(timeout);

    /// <summary>The call's node in the queue, or null once the call has left the queue.</summary>
    public LinkedListNode<QueuedCall>? Node { get; set; }

    public bool HasEnded => Task.IsCompleted;

    public CancellationTokenRegistration Cancellation { get; set; }
}

/// <summary>A call that the cluster must order. The task's result is never null.</summary>
internal sealed class PendingCall(
    RequestDispatcher dispatcher,
    ReadOnlyMemory<byte>[] operations,
    Instant submitted,
    TimeSpan timeout,
    Activity? activity,
    ActivityContext trace
) : QueuedCall(operations, submitted, timeout)
{
    public RequestDispatcher Dispatcher => dispatcher;

    /// <summary>The span of the call; null if it is not traced.</summary>
    public Activity? Activity => activity;

    public ActivityContext Trace => trace;

    /// <summary>How many retransmissions the span lists.</summary>
    public int Retransmissions { get; set; }

    /// <summary>The request that carries the call, or null while the call is queued.</summary>
    public OpenRequest? Request { get; set; }

    /// <summary>True if the call may have left this client, and so may be executed.</summary>
    public bool WasSent => Request?.WasSent == true;

    /// <summary>Ends the call with its results, unless it has ended already.</summary>
    public void Accept(BundleAnswer outcome, Instant now)
    {
        if (HasEnded)
            return;
        Cancellation.Unregister();
        CallSpans.OnAccepted(this, outcome, now);
        TrySetResult(outcome);
    }
}

/// <summary>
/// A request that has a number, but no accepted answer yet. The request carries either one multi-operation call or
/// several single-operation calls. The dispatcher's lock guards the fields.
/// </summary>
/// <remarks>
/// This object is also the thread-pool work item that signs the request. Signing is the most expensive step, so it runs
/// outside the lock.
/// </remarks>
internal sealed class OpenRequest(ActiveSession session, long number, PendingCall[] calls) : IThreadPoolWorkItem
{
    public ActiveSession Session => session;

    public long Number => number;

    /// <summary>The replicas to which the session last decided to send the request.</summary>
    public ReplicaSet To { get; set; }

    /// <summary>The calls, in the order of the request's operations. Some calls may have timed out or been cancelled.</summary>
    public PendingCall[] Calls { get; private set; } = calls;

    /// <summary>How many calls are still waiting for the answer. At 0, the request is never sent again.</summary>
    public int Waiting { get; set; } = calls.Length;

    /// <summary>The request's operations. Empty until <see cref="Seal"/> is called.</summary>
    public ReadOnlyMemory<byte>[] Operations { get; private set; } = [];

    /// <summary>The trace context that travels with the request.</summary>
    public ActivityContext Trace { get; } = CallSpans.OnCombined(calls);

    /// <summary>The signed request, or null before signing.</summary>
    public Request? Signed { get; set; }

    /// <summary>
    /// Identifies the epoch for which the request was signed. A signature is valid for one epoch only, so a later epoch
    /// needs a new signature over the same operations.
    /// </summary>
    public ClientContext? SignedIn { get; set; }

    /// <summary>How many times the transport has accepted the request, including an attempt that is in progress.</summary>
    public int TimesSent { get; set; }

    /// <summary>True if the request may have left this client, and so may be executed.</summary>
    public bool WasSent => TimesSent > 0;

    /// <summary>
    /// The delay that a busy primary or f + 1 busy replicas have advised. Zero if the request was not refused as busy.
    /// </summary>
    public TimeSpan RetryAfter { get; set; }

    /// <summary>
    /// Freezes the request's operations before signing, and leaves out the calls that have ended. At least one call
    /// must still be waiting.
    /// </summary>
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

/// <summary>A call that is answered without ordering. The task's result is null if it must be ordered instead.</summary>
internal sealed class PendingQuery(
    ReadDispatcher dispatcher,
    ReadOnlyMemory<byte>[] operations,
    Instant submitted,
    TimeSpan timeout
) : QueuedCall(operations, submitted, timeout)
{
    public ReadDispatcher Dispatcher => dispatcher;

    /// <summary>The READ that carries the query, or null while the query is queued.</summary>
    public OpenRead? Read { get; set; }
}

/// <summary>
/// A READ in flight, which carries either one multi-operation query or several single-operation queries. The
/// dispatcher's lock guards the fields.
/// </summary>
internal sealed class OpenRead(long number, PendingQuery[] queries, QuorumRead machine)
{
    public long Number => number;

    /// <summary>The queries, in the order of the READ's operations. Some queries may have timed out or been cancelled.</summary>
    public PendingQuery[] Queries => queries;

    public ReadOnlyMemory<byte>[] Operations { get; } =
        queries is [var only] ? only.Operations : Array.ConvertAll(queries, static query => query.Operations[0]);

    /// <summary>How many queries are still waiting for the answer. At 0, the READ is abandoned.</summary>
    public int Waiting { get; set; } = queries.Length;

    public QuorumRead Machine => machine;

    /// <summary>The signed read; null while another thread signs it, which then sends it.</summary>
    public Read? Signed { get; set; }
}
