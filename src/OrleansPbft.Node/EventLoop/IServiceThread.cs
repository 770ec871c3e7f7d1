namespace OrleansPbft.Node;

/// <summary>Runs the application's code for one replica, outside that replica's event loop.</summary>
internal interface IServiceThread
{
    /// <inheritdoc cref="IReplicaScheduler.IsDebugged"/>
    bool IsDebugged => false;

    /// <summary>Starts a job, and does not wait for it. The replica starts no other job before this one has ended.</summary>
    /// <param name="monitor">Is told when each request of the job begins, and may declare the job overdue.</param>
    /// <param name="onEnded">Is called once, on any thread, when the job has ended or was abandoned.</param>
    void Start(ServiceJob job, ICallMonitor monitor, Action onEnded);
}
