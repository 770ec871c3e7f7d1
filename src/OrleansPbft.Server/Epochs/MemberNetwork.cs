namespace OrleansPbft.Server;

/// <summary>
/// How the silo of one member reaches the other members, to follow the epochs: by grain calls in an Orleans cluster, or
/// over TLS in a federation.
/// </summary>
/// <remarks>
/// The asynchronous methods run on the thread pool, because handshakes and signatures would block the calling thread,
/// which runs the replica, for milliseconds.
/// </remarks>
internal abstract class MemberNetwork(SiloClients clients, IHostApplicationLifetime lifetime) : IMemberNetwork
{
    private readonly CancellationToken _stopping = lifetime.ApplicationStopping;

    public virtual ReplicaSet? Linked => null;

    /// <inheritdoc cref="INodeEnvironment.DeclareLostCommand"/>
    public abstract string DeclareLostCommand { get; }

    public Task<ClusterFile> FollowAsync(EpochContext known, ReplicaId peer)
    {
        var source = EpochSourceOf(known, peer);
        return Task.Run(() => EpochSources.FollowAsync(known.File!, [source], _stopping));
    }

    public Task<IReadOnlyList<ReplicaStatusDocument>> ReadStatusAsync(ClusterFile file) =>
        Task.Run<IReadOnlyList<ReplicaStatusDocument>>(async () =>
        {
            try
            {
                return [.. (await FetchStatusAsync(file, _stopping)).Replicas];
            }
            catch (PbftConnectionException)
            {
                return []; // no member answers
            }
        });

    public Task SubmitAsync(ConfigurationCommand command) =>
        Task.Run(() => clients.Configuration.SubmitAsync(command, _stopping));

    public Task<ConfigurationProposal[]> ReadProposalsAsync() =>
        Task.Run(() => clients.Configuration.ReadProposalsAsync(_stopping));

    /// <summary>
    /// Builds the connections of a proposed epoch as a dry run, without opening them. Does nothing by default, because
    /// Orleans owns the connections of an Orleans cluster.
    /// </summary>
    public virtual void TryConnections(EpochContext cluster, ReplicaHost replica, X509Certificate2 certificate) { }

    /// <summary>Connects the replica of a new epoch with its peers, or disconnects a member that runs no replica.</summary>
    public virtual void Enter(EpochContext cluster, ReplicaHost? replica) { }

    /// <inheritdoc cref="INodeProvider.DrainAsync"/>
    public virtual Task DrainAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected abstract EpochSource EpochSourceOf(EpochContext cluster, ReplicaId peer);

    protected abstract Task<StatusDocument> FetchStatusAsync(ClusterFile file, CancellationToken cancellationToken);
}
