namespace OrleansPbft.Server;

/// <summary>
/// Keeps a node for the life of the process, and leases it to one activation of the replica grain at a time.
/// Thread-safe.
/// </summary>
/// <remarks>
/// The node must outlive activations, because a replica without a journal would otherwise forget its votes. The node
/// must also exist before any activation, because it reads the cluster's membership from disk, which the silo needs
/// before Orleans starts. Other processes are excluded by the journal's file lock.
/// </remarks>
internal sealed class HostedNode : IDisposable
{
    private readonly PbftNode _node;
    private readonly Func<long> _grainKey;
    private readonly Lock _gate = new(); // guards the writing of the next three fields
    private volatile NodeLease? _newest;
    private volatile Task _returned = Task.CompletedTask;
    private volatile bool _isStopped;

    /// <param name="create">Makes the node. Its argument wakes whoever holds the lease.</param>
    public HostedNode(Func<long> grainKey, Func<Action, PbftNode> create)
    {
        _grainKey = grainKey;
        _node = create(Wake);
    }

    /// <summary>The key that the node's <see cref="IReplicaGrain"/> and <see cref="ILeaderGrain"/> share.</summary>
    public long GrainKey => _grainKey();

    /// <inheritdoc cref="PbftNode.Replica"/>
    public ReplicaHost? Replica => _node.Replica;

    /// <inheritdoc cref="PbftNode.Epochs"/>
    public EpochManager? Epochs => _node.Epochs;

    public bool IsLeased
    {
        get
        {
            lock (_gate)
                return _newest is { IsRevoked: false };
        }
    }

    public bool IsStopped => _isStopped;

    /// <summary>Ends when all leases up to now are returned, with the last holder's exception if it has thrown.</summary>
    public Task Returned => _returned;

    /// <summary>Revokes the current lease, and starts a new holder on the thread pool once that lease is returned.</summary>
    /// <param name="holder">
    /// Runs the node's event loop until its lease is revoked. The end of its task returns the lease.
    /// </param>
    /// <remarks>The newest activation wins, because Orleans sends no calls to an activation that it has abandoned.</remarks>
    public NodeLease Lease(Func<PbftNode, NodeLease, Task> holder)
    {
        var lease = new NodeLease();
        lock (_gate)
        {
            _newest?.Revoke();
            _newest = lease;
            if (_isStopped)
                lease.Revoke();

            // The holder outlives the call that has activated its grain, and must not inherit that call's context.
            var previous = _returned;
            using (ExecutionContext.SuppressFlow())
                _returned = Task.Run(() => HoldAsync(previous, lease, holder));
        }

        return lease;
    }

    /// <summary>Tells the holder that the node has new work. A new holder looks for work without being woken.</summary>
    public void Wake() => _newest?.Wake();

    /// <summary>
    /// Stops the node for good. Completes when the current iteration of its loop has ended, which includes any flush of
    /// the journal.
    /// </summary>
    public Task StopAsync()
    {
        lock (_gate)
        {
            _isStopped = true;
            _newest?.Revoke();
            return EndOf(_returned);
        }
    }

    /// <summary>Waits for the last iteration, and closes the node.</summary>
    /// <remarks>This method blocks, because a service container may be disposed of synchronously.</remarks>
    public void Dispose()
    {
        StopAsync().GetAwaiter().GetResult();
        _node.Dispose();
    }

    /// <summary>Waits for a holder without rethrowing its exception, which <see cref="Returned"/> reports.</summary>
    private static Task<Task> EndOf(Task holder) => Task.WhenAny(new[] { holder });

    private async Task HoldAsync(Task previous, NodeLease lease, Func<PbftNode, NodeLease, Task> holder)
    {
        await EndOf(previous);
        try
        {
            if (!lease.IsRevoked)
                await holder(_node, lease);
        }
        finally
        {
            lease.Revoke();
        }
    }
}
