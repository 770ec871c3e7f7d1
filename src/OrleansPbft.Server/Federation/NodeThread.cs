namespace OrleansPbft.Server;

/// <summary>
/// Runs a replica on one dedicated thread, in a federation. The thread lasts as long as the replica grain's activation
/// holds the <see cref="NodeLease"/>. It waits for the sockets, reads them, runs the protocol, flushes the journal and
/// sends. So no message has to move between threads.
/// </summary>
internal sealed class NodeThread(HostClock clock) : IDisposable, IThreadPoolWorkItem
{
    private int _isWakeUpQueued;

    /// <summary>Polls the sockets. The poller outlives the grain's activations, because the connections do.</summary>
    public SocketPoller Poller { get; } = new();

    /// <summary>Starts the thread. The task ends with the thread, after the lease was revoked.</summary>
    public Task RunAsync(PbftNode node, NodeLease lease)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        new Thread(Run) { IsBackground = true, Name = "pbft node" }.UnsafeStart();
        return ended.Task;

        void Run()
        {
            LeaderCall leader = new AppointedLeader().Order;
            lease.WakeWith(Wake);
            for (Poller.Poll(TimeSpan.Zero); !lease.IsRevoked; Poller.Poll(TimeUntil(node.WakeAt)))
            {
                if (node.Step(leader))
                    node.Flush();
            }

            ended.SetResult();
        }
    }

    /// <summary>Stops polling, so that the thread pool serves the remaining connections. The replica must have stopped.</summary>
    public void Dispose() => Poller.Dispose();

    void IThreadPoolWorkItem.Execute()
    {
        Interlocked.Exchange(ref _isWakeUpQueued, 0);
        Poller.Wake();
    }

    /// <remarks>
    /// Pending work items of the thread pool probably deliver more messages to the replica. So the wake-up queues
    /// behind those items, and the thread then handles all the messages with one journal flush.
    /// </remarks>
    private void Wake()
    {
        if (!Thread.CurrentThread.IsThreadPoolThread || ThreadPool.PendingWorkItemCount == 0)
            Poller.Wake();
        else if (Interlocked.Exchange(ref _isWakeUpQueued, 1) == 0)
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    private TimeSpan TimeUntil(Instant due) => due == Instant.Never ? TimeSpan.MaxValue : due.Since(clock.Now);
}
