namespace OrleansPbft.Core;

/// <summary>The kinds of work that a replica's thread performs.</summary>
internal enum WorkloadKind
{
    /// <summary>Time-outs, making batches, and whatever has no other kind.</summary>
    Protocol = 0,

    /// <summary>Verifying and handling one message of a peer or a client.</summary>
    Message,

    /// <summary>Executing one ordered request.</summary>
    Request,

    /// <summary>
    /// Executing an operation that only runs work which earlier operations have scheduled: reminders, one-way grain
    /// calls, and purging deleted data.
    /// </summary>
    ScheduledWork,

    /// <summary>
    /// The work for a batch outside of its requests: expiring client sessions, pruning the ledger, and collecting the
    /// state's changes.
    /// </summary>
    Batch,

    /// <summary>Collecting the changes for a checkpoint's digest, or storing a stable checkpoint.</summary>
    Checkpoint,

    /// <summary>Verifying and storing the state that this replica fetches.</summary>
    StateTransfer,

    /// <summary>Authenticating and sending messages and replies.</summary>
    Sending,
}

/// <summary>The activity to which a replica's processing time is attributed.</summary>
/// <param name="Request">
/// The request that causes the work. The time counts against the share of the replica's time that the request's client
/// may use. Null if no client is responsible.
/// </param>
internal readonly record struct Workload(WorkloadKind Kind, Request? Request = null);

/// <summary>Attributes the replica's time to a workload, until it is disposed of. The default scope does nothing.</summary>
internal readonly ref struct WorkloadScope(IReplicaScheduler scheduler, WorkloadKind kind, Request? request = null)
    : IDisposable
{
    private readonly Workload _outer = scheduler.SwitchTo(new(kind, request));

    public void Dispose() => scheduler?.SwitchTo(_outer);
}
