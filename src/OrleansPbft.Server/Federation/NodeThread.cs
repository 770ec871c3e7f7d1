using OrleansPbft.Client;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// Runs the node of a federation's member on one thread, for the grain activation that holds the node's lease. The
/// thread waits for the sockets, reads them, steps the replica and its leader, flushes and sends. So no message has to
/// move between threads (ADR 0058).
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
            LeaderCall leader = new InlineLeader().Order;
            lease.WakeWith(Wake);
            for (Poller.Poll(TimeSpan.Zero); !lease.IsRevoked; Poller.Poll(TimeUntil(node.WakeAt)))
            {
                if (node.Step(leader))
                    node.Flush();
            }

            ended.SetResult();
        }
    }

    /// <summary>Leaves the connections to the thread pool. The node must have stopped.</summary>
    public void Dispose() => Poller.Dispose();

    void IThreadPoolWorkItem.Execute()
    {
        Interlocked.Exchange(ref _isWakeUpQueued, 0);
        Poller.Wake();
    }

    /// <remarks>
    /// While the thread pool is busy, its other work probably brings more messages. So the wake-up queues behind that
    /// work, and one iteration takes all the messages.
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
