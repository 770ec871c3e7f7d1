namespace OrleansPbft.Server;

/// <summary>
/// Asks the replicas in this silo's Orleans cluster for their status. In a federation, only this silo's replica is
/// asked. A replica that does not answer in time is reported as silent.
/// </summary>
internal sealed class StatusCollector(
    CurrentEpoch epochs,
    IGrainFactory grains,
    IOptions<PbftOptions> options,
    TimeProvider time,
    IPeers peers,
    ReplicaSilos silos
)
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(2);

    private readonly string _bootId = Guid.NewGuid().ToString("N")[..8];

    public async Task<StatusDocument> ReadAsync(CancellationToken cancellationToken)
    {
        var epoch = epochs.Value;
        var cluster = epoch.Cluster;
        var size = cluster.Options.Cluster;
        var replicas = await Task.WhenAll(epoch.Callable.Select(id => ReadAsync(cluster, id, cancellationToken)));

        // Report the highest view that f + 1 replicas have reached. If only this silo's own replica can be asked, its
        // view is trusted.
        var views = replicas
            .Where(static replica => replica.State != ReplicaStatusDocument.Silent)
            .Select(static replica => replica.View)
            .OrderDescending()
            .ToArray();
        var needed = epoch.Callable.Length == 1 ? 0 : size.MaxFaulty;
        var view = new View(views.Length > needed ? views[needed] : 0);
        return new(
            ClusterId: cluster.Id.ToString(),
            N: size.Replicas,
            F: size.MaxFaulty,
            size.Quorum,
            cluster.Service,
            view.Number,
            Primary: size.PrimaryOf(view).Index,
            replicas,
            cluster.Info.Epoch,
            // A new boot id tells readers that the numbers of views, events and traces have started over. That happens
            // at a restart, and in each new epoch.
            BootId: cluster.Info.Epoch == 0 ? _bootId : $"{_bootId}-{cluster.Info.Epoch}",
            FaultInjection: options.Value.FaultInjection.Enabled,
            RequestTimeoutSeconds: cluster.Options.RequestTimeout.TotalSeconds,
            ViewChangeTimeoutSeconds: cluster.Options.ViewChangeTimeout.TotalSeconds
        );
    }

    /// <summary>Asks one replica for its message log. Returns null if the replica does not run, or does not answer in time.</summary>
    public Task<MessageLogDocument?> ReadLogAsync(
        EpochContext cluster,
        ReplicaId id,
        CancellationToken cancellationToken
    ) =>
        grains.AskAsync<MessageLogDocument>(
            cluster,
            id,
            async replica => await replica.GetLog(),
            AnswerTimeout,
            time,
            cancellationToken
        );

    /// <summary>Asks one replica for its status. A replica that does not answer in time is reported as silent.</summary>
    public async Task<ReplicaStatusDocument> ReadAsync(
        EpochContext cluster,
        ReplicaId id,
        CancellationToken cancellationToken
    )
    {
        var status = await grains.AskAsync<ReplicaStatusDocument>(
            cluster,
            id,
            async replica => await replica.GetStatus(),
            AnswerTimeout,
            time,
            cancellationToken
        );
        status ??= ReplicaStatusDocument.Without(id.Index, ReplicaStatusDocument.Silent) with
        {
            Member = cluster.NameOf(id),
            HasNoSilo = !cluster.Hosted.Contains(id) && silos.TryFind(id, cluster) is null,
        };
        return status.Health is { } health ? status with { Health = peers.AddLinkProblems(health) } : status;
    }
}

/// <summary>Asks replicas that may not answer.</summary>
internal static class ReplicaQueries
{
    /// <summary>Asks one replica. Returns null if it fails or does not answer in time, for example because its silo is gone.</summary>
    public static async Task<T?> AskAsync<T>(
        this IGrainFactory grains,
        EpochContext cluster,
        ReplicaId replica,
        Func<IReplicaGrain, Task<T?>> ask,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
        where T : class
    {
        try
        {
            return await ask(grains.GetGrain<IReplicaGrain>(cluster.GrainKeyOf(replica)))
                .WaitAsync(timeout, time, cancellationToken);
        }
        catch (Exception) when (!cancellationToken.IsCancellationRequested) // another silo can throw any exception
        {
            return null;
        }
    }
}
