namespace OrleansPbft.Server;

/// <summary>
/// Lists the nodes of this process, and keeps their replica grains active. A local cluster has all its nodes in one
/// process. Any other silo has a single node.
/// </summary>
/// <remarks>Probes and metrics read the replicas through this list, so that they work even when grain calls fail.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class SiloNodes(IGrainFactory grains, HostClock clock, ILogger<SiloNodes> log)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopped = new();
    private ImmutableArray<HostedNode> _nodes = [];

    public HostClock Clock => clock;

    /// <summary>The replicas that this process runs now.</summary>
    public ImmutableArray<ReplicaHost> All => [.. _nodes.Select(static node => node.Replica).OfType<ReplicaHost>()];

    /// <summary>
    /// The replica of a silo with a single node; null while that node runs no replica, or if there are several nodes.
    /// </summary>
    public ReplicaHost? Own => _nodes is [var only] ? only.Replica : null;

    /// <summary>Is cancelled when the event loops of all nodes have ended.</summary>
    public CancellationToken Stopped => _stopped.Token;

    /// <summary>Adds a node before the silo starts. The caller disposes of the node.</summary>
    public void Add(HostedNode node) => _nodes = _nodes.Add(node);

    /// <summary>Activates the replica grains, and completes when each replica has begun to run.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        foreach (var node in _nodes)
        {
            await StartGrainAsync(node).WaitAsync(cancellationToken);
            _ = KeepRunningAsync(node); // logs its own failures
        }

        while (All.Any(static replica => replica is { Monitor.HasStepped: false, Halted: null, DiskFullReason: null }))
            await Task.Delay(TimeSpan.FromMilliseconds(1), cancellationToken);
    }

    /// <summary>Stops all nodes for good. Their status can still be read.</summary>
    public async Task StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static node => node.StopAsync()));
        await _stopped.CancelAsync();
    }

    /// <summary>Gets the host of replica <paramref name="id"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This process runs no such replica.</exception>
    public ReplicaHost Replica(long id) =>
        All.FirstOrDefault(replica => replica.Id.Index == id)
        ?? throw new ArgumentOutOfRangeException(nameof(id), id, $"There is no replica {id} in this process.");

    /// <summary>Finds the node of the grains with this key; null if it is not in this process.</summary>
    public HostedNode? Find(long grainKey) => _nodes.FirstOrDefault(node => node.GrainKey == grainKey);

    /// <summary>Reads a service of the replica that has executed the most; null if none runs.</summary>
    public TResult? TryInspect<TService, TResult>(Func<TService, TResult?> read)
        where TResult : class => All.MaxBy(static replica => replica.Gauges.LastExecuted)?.InspectService(read);

    private Task StartGrainAsync(HostedNode node) => grains.GetGrain<IReplicaGrain>(node.GrainKey).Start();

    /// <summary>
    /// Starts the replica grain again whenever its activation has stopped running the node. Orleans would reactivate
    /// the grain only for a call, which may never come.
    /// </summary>
    private async Task KeepRunningAsync(HostedNode node)
    {
        while (!node.IsStopped)
        {
            try
            {
                if (!node.IsLeased)
                    await StartGrainAsync(node);
                await node.Returned;
            }
            catch (Exception failure) // the application's activators and call filters can throw anything
            {
                if (!node.IsStopped)
                    log.ReplicaGrainFailed(node.GrainKey, failure);
                await Task.Delay(RetryInterval);
            }
        }
    }
}
