using OrleansPbft.Client;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>The two grains of a node.</summary>
internal enum NodeRole
{
    Replica,
    Leader,
}

/// <summary>The one thread of a node. It waits for the node's sockets, reads them, steps, flushes and sends.</summary>
/// <remarks>
/// The node is here, once in the process, and not in its grains: Orleans restarts grains, and for a moment a grain may
/// even have two activations. Both then feed the same node, which cannot vote twice. Replica and leader run while each
/// has an activation (ADR 0058).
/// </remarks>
/// <param name="activate">Calls the node's grains, because one has no activation. It must not wait.</param>
internal sealed class NodeThread(HostClock clock, Action<PbftNode> activate) : IDisposable, IThreadPoolWorkItem
{
    private static readonly TimeSpan ActivationInterval = TimeSpan.FromSeconds(1);

    private readonly int[] _activations = new int[Enum.GetValues<NodeRole>().Length];
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _gate = new();
    private readonly Lock _iterating = new(); // guards the node and the next field
    private Instant _sleepsUntil = Instant.Never;
    private int _wakeUps; // that the queued work item has yet to serve
    private bool _isStarted; // guarded by _gate
    private volatile bool _isStopping; // written under _gate

    public SocketPoller Poller { get; } = new();

    /// <summary>
    /// True if the thread pool runs the iterations for the messages that it has brought, and this thread only those for
    /// time-outs. That takes at most one thread of the pool, also for the flush.
    /// </summary>
    public bool UsesThreadPool { get; init; }

    /// <summary>Set once, before <see cref="Start"/>.</summary>
    public PbftNode Node { get; set; } = null!;

    /// <summary>True while the thread runs, and both grains have an activation.</summary>
    public bool IsActive =>
        _isStarted && !_isStopping && HasActivation(NodeRole.Replica) && HasActivation(NodeRole.Leader);

    public void Start(string name)
    {
        lock (_gate)
        {
            if (_isStarted || _isStopping)
                return;
            _isStarted = true;
            new Thread(Run) { IsBackground = true, Name = name }.UnsafeStart();
        }
    }

    /// <summary>Tells the thread that its node has new work.</summary>
    /// <remarks>
    /// While the thread pool is busy, its other work probably brings more. So the wake-up queues behind that, and one
    /// iteration takes it all.
    /// </remarks>
    public void Wake()
    {
        var isPoolBusy = Thread.CurrentThread.IsThreadPoolThread && ThreadPool.PendingWorkItemCount > 0;
        if (!isPoolBusy && !UsesThreadPool)
            Poller.Wake();
        else if (Interlocked.Increment(ref _wakeUps) == 1)
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    void IThreadPoolWorkItem.Execute()
    {
        var served = Volatile.Read(ref _wakeUps);
        if (!UsesThreadPool || !TryIterateHere())
            Poller.Wake();
        if (Interlocked.Add(ref _wakeUps, -served) > 0)
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    /// <summary>Counts an activation of a grain, until the result is disposed of.</summary>
    public IDisposable Attach(NodeRole role)
    {
        Count(role, 1);
        return new Activation(this, role);
    }

    /// <summary>Completes when the node's last iteration has ended. That takes as long as its flush.</summary>
    public Task StopAsync()
    {
        lock (_gate)
        {
            if (!_isStarted && !_isStopping)
                End();
            _isStopping = true;
        }

        Poller.Wake();
        return _ended.Task;
    }

    /// <summary>Waits for the thread. Service containers that are disposed of synchronously need this.</summary>
    public void Dispose()
    {
        StopAsync().GetAwaiter().GetResult();
        Node?.Dispose();
    }

    private bool HasActivation(NodeRole role) => Volatile.Read(ref _activations[(int)role]) > 0;

    private void Count(NodeRole role, int change)
    {
        Interlocked.Add(ref _activations[(int)role], change);
        Poller.Wake();
    }

    private void Run()
    {
        var activateAt = Instant.Never;
        for (Poller.Poll(TimeSpan.Zero); !_isStopping; Poller.Poll(Until(Instant.Min(_sleepsUntil, activateAt))))
        {
            lock (_iterating)
            {
                _sleepsUntil = Iterate();
                if (!Node.IsSuspended || Node.Replica is null)
                {
                    activateAt = Instant.Never;
                }
                else if (activateAt == Instant.Never || clock.Now >= activateAt)
                {
                    activateAt = clock.Now.Plus(ActivationInterval);
                    activate(Node);
                }
            }
        }

        lock (_iterating) // waits for an iteration on the thread pool
            End();
    }

    /// <summary>Returns false if the node's own thread must look too, because work is due before it would wake.</summary>
    private bool TryIterateHere()
    {
        lock (_iterating)
            return IsActive && Iterate() >= _sleepsUntil;
    }

    /// <returns>When the next iteration is due.</returns>
    private Instant Iterate()
    {
        Node.IsSuspended = !IsActive;
        if (Node.Step())
            Node.Flush();
        return Node.WakeAt;
    }

    private TimeSpan Until(Instant due) => due == Instant.Never ? TimeSpan.MaxValue : due.Since(clock.Now);

    private void End()
    {
        Poller.Dispose();
        _ended.SetResult();
    }

    private sealed class Activation(NodeThread thread, NodeRole role) : IDisposable
    {
        public void Dispose() => thread.Count(role, -1);
    }
}
