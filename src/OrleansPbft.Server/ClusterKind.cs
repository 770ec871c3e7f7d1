namespace OrleansPbft.Server;

/// <summary>
/// The kind of cluster that a silo runs: a <em>local cluster</em> has all replicas in one process, an <em>Orleans
/// cluster</em> has one replica on each of its silos, and a <em>federation</em> has independent silos with one replica
/// each. The method that adds the replicas chooses the kind once, and registers its <see cref="IPeers"/>,
/// <see cref="IClientGateway"/>, <see cref="IClientConnector"/>, <see cref="INodeProvider"/> and, except in a local
/// cluster, <see cref="MemberNetwork"/>.
/// </summary>
/// <param name="Method">The name of the builder method that chose the kind, for error messages.</param>
/// <param name="Folder">The folder with this silo's keys and cluster configuration; null for a local cluster.</param>
internal record ClusterKind(string Method, ReplicaFolder? Folder = null)
{
    /// <summary>The grain that orders requests, for the names of spans.</summary>
    public virtual string OrderingGrain => GrainNames.Leader;

    /// <summary>Returns the replicas whose grains this silo can call, in the order of their ids.</summary>
    public virtual ImmutableArray<ReplicaId> CallableIn(EpochContext epoch) => [.. epoch.Options.Cluster.All];
}

/// <summary>
/// Makes a silo's nodes, and adds them to <see cref="SiloNodes"/>. The implementation depends on the kind of cluster.
/// </summary>
internal interface INodeProvider
{
    /// <summary>Prepares for shutdown. Called while the silo is stopping and its nodes are still running.</summary>
    /// <param name="cancellationToken">The host's shutdown time-out. It ends the wait without an exception.</param>
    Task DrainAsync(CancellationToken cancellationToken);
}
