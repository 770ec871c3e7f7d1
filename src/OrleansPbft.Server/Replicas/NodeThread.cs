using OrleansPbft.Client;
using OrleansPbft.Core;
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
internal sealed class NodeThread(HostClock clock, Action<PbftNode> activate) : IDisposable
{
    private static readonly TimeSpan ActivationInterval = TimeSpan.FromSeconds(1);

    private readonly int[] _activations = new int[Enum.GetValues<NodeRole>().Length];
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _gate = new();
    private bool _isStarted; // guarded by _gate
    private volatile bool _isStopping; // written under _gate

    public SocketPoller Poller { get; } = new();

    /// <summary>Set once, before <see cref="Start"/>.</summary>
    public PbftNode Node { get; set; } = null!;

    /// <summary>True while the thread runs, and both grains have an activation.</summary>
    public bool IsActive => _isStarted && !_isStopping && HasActivation(NodeRole.Replica) && HasActivation(NodeRole.Leader);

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
        for (Poller.Poll(TimeSpan.Zero); !_isStopping; Poller.Poll(Until(Instant.Min(Node.WakeAt, activateAt))))
        {
            Node.IsSuspended = !IsActive;
            if (Node.Step())
                Node.Flush();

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

        End();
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
