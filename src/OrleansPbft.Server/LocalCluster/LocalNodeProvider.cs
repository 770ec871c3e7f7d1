namespace OrleansPbft.Server;

/// <summary>Creates and owns the nodes of a local cluster.</summary>
internal sealed class LocalNodeProvider : INodeProvider, IDisposable
{
    private readonly List<HostedNode> _nodes = [];

    /// <summary>Opens the journals and makes the nodes, so that a problem with a journal stops the start.</summary>
    public LocalNodeProvider(
        CurrentEpoch epochs,
        SiloNodes nodes,
        AddedServices services,
        LocalJournals journals,
        ReplicaFactory replicas
    )
    {
        var cluster = epochs.Cluster;
        var servicesOf = cluster.Hosted.Select(_ => services.Create(cluster)).ToArray();
        var recovered = journals.Open(cluster, services.ProgramOf(servicesOf[0]));
        foreach (var id in cluster.Hosted)
        {
            var journal = recovered.GetValueOrDefault(id);
            _nodes.Add(
                new(
                    () => id.Index,
                    wake => new PbftNode(replicas.Create(epochs.Value, id, servicesOf[id.Index], journal, wake))
                )
            );
        }

        _nodes.ForEach(nodes.Add);

        // Each journal flush blocks a thread of the pool, and all replicas flush at the same time, which can leave no
        // thread for grain calls. The pool would take seconds to grow by itself, so raise its minimum.
        ThreadPool.GetMinThreads(out var workers, out var completionPorts);
        ThreadPool.SetMinThreads(Math.Max(workers, Environment.ProcessorCount + recovered.Count), completionPorts);
    }

    public Task DrainAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => _nodes.ForEach(static node => node.Dispose());
}
