namespace OrleansPbft.Core;

/// <summary>What a replica's thread spends its time on.</summary>
internal enum WorkloadKind
{
    /// <summary>Time-outs, the leader, and whatever has no other kind.</summary>
    Protocol = 0,

    /// <summary>Verifying and handling one envelope of a peer or a client.</summary>
    Message,

    /// <summary>Executing one ordered request.</summary>
    Request,

    /// <summary>Executing a poll for work that is due: reminders, one-way calls, and purging deleted rows.</summary>
    ScheduledWork,

    /// <summary>The rest of a batch: expiring sessions, pruning the ledger, and committing the changes.</summary>
    Batch,

    /// <summary>Sealing a checkpoint, or storing a stable one.</summary>
    Checkpoint,

    /// <summary>Verifying and storing the state that this replica fetches.</summary>
    StateTransfer,

    /// <summary>Authenticating and sending messages and replies.</summary>
    Sending,
}

/// <param name="Request">The request whose client pays for the time; null if no client does.</param>
internal readonly record struct Workload(WorkloadKind Kind, Request? Request = null);

/// <summary>Attributes the replica's time to a workload, until it is disposed of. The default scope does nothing.</summary>
internal readonly ref struct WorkloadScope(IReplicaScheduler scheduler, WorkloadKind kind, Request? request = null)
    : IDisposable
{
    private readonly Workload _outer = scheduler.SwitchTo(new(kind, request));

    public void Dispose() => scheduler?.SwitchTo(_outer);
}
