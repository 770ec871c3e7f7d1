namespace OrleansPbft.Core;

/// <summary>Lets the host decide when a replica's costly work is done, and attribute that work to a peer or client.</summary>
/// <remarks>A scheduler can delay work, as a slow network can. It cannot change a vote, a result or a digest.</remarks>
internal interface IReplicaScheduler
{
    /// <summary>True while a debugger is attached, so that a <see cref="ServiceJob"/> may take any time.</summary>
    bool IsDebugged => false;

    /// <summary>Runs a job on any thread. Then sets <see cref="Job.IsDone"/> between two steps, and steps the replica.</summary>
    void Start(Job job);

    /// <summary>
    /// Starts a job with the application's code, which the host may abandon if the code hangs. By default the job runs
    /// at once, on the calling thread.
    /// </summary>
    void Start(ServiceJob job)
    {
        job.Run(monitor: null);
        job.IsDone = true;
    }

    /// <summary>Returns true while a client has exceeded its share of the time.</summary>
    bool IsThrottled(ClientId client) => false;

    /// <summary>Gives the size of the agreed outcomes of the request that is being executed.</summary>
    void OnApplying(int outcomeBytes) { }

    /// <summary>Returns false if the next batch must wait for a later step, because messages need to leave first.</summary>
    bool TryBeginBatch();

    /// <summary>
    /// Queues a read that had to wait for a batch, which is now executed. The host shares the replica's time between
    /// clients, and delivers the read again when it next schedules the read's client.
    /// </summary>
    /// <returns>False if the read is to be answered at once.</returns>
    bool TryRequeue(Read read);

    /// <summary>Charges the replica's time to <paramref name="workload"/> from now on, and returns the previous workload.</summary>
    Workload SwitchTo(Workload workload);
}

/// <summary>
/// Does all work at once, and measures nothing. Recovery and tools use it, because a long step delays no peer or client
/// there.
/// </summary>
internal sealed class InlineScheduler : IReplicaScheduler
{
    public static InlineScheduler Instance { get; } = new();

    public void Start(Job job)
    {
        job.Run();
        job.IsDone = true;
    }

    public bool TryBeginBatch() => true;

    public bool TryRequeue(Read read) => false;

    public Workload SwitchTo(Workload workload) => default;
}
