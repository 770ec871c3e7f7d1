namespace OrleansPbft.Core;

/// <summary>Asks the host to run one <see cref="ServiceJob"/> at a time, and reports its completion.</summary>
internal sealed class ServiceJobTracker(ReplicaContext context) : ReplicaComponent(context)
{
    private bool _isStale; // the state that the job reads is wrong or was replaced

    /// <inheritdoc cref="IReplicaState.RunningJob"/>
    public ServiceJob? Job { get; private set; }

    public void Start(ServiceJob job)
    {
        Invariant.Require(Job is null, "one job at a time reads the tables");
        (Job, _isStale) = (job, false);
        Context.Scheduler.Start(job);
        Poll();
    }

    public override void Poll()
    {
        if (Job is not { } job)
            return;
        if (Replica.NeedsState)
            DiscardResult();
        if (!job.IsDone)
            return;
        Job = null;
        Raise(new ReplicaEvent.ServiceJobEnded(job, IsValid: !_isStale));
    }

    /// <summary>Invalidates the running job's result, because the state that the job reads is damaged or is being replaced.</summary>
    public void DiscardResult()
    {
        if (!_isStale)
            Job?.Abandon("This replica is fetching its state.");
        _isStale = true;
    }
}
