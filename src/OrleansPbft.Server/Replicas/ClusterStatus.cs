using Microsoft.Extensions.Options;
using OrleansPbft.Admin;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>Asks the replicas for their status: all of them, or in a federation only this silo's own.
/// A replica that does not answer in time is reported as silent.</summary>
internal sealed class ClusterStatus(
    CurrentEpoch epochs,
    IGrainFactory grains,
    IOptions<PbftOptions> options,
    TimeProvider time,
    ReplicaLinks? links = null
)
{
    /// <summary>The state of a replica that does not answer.</summary>
    public const string Silent = "Silent";

    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(2);

    private readonly string _bootId = Guid.NewGuid().ToString("N")[..8];

    public async Task<StatusDocument> ReadAsync(CancellationToken cancellationToken)
    {
        var cluster = epochs.Cluster;
        var size = cluster.Options.Cluster;
        var replicas = await Task.WhenAll(cluster.Callable.Select(id => ReadAsync(cluster, id, cancellationToken)));

        // f + 1 replicas have reached this view, so a correct one has. A single replica is believed, because it is this
        // silo's own.
        var views = replicas
            .Where(static replica => replica.State != Silent)
            .Select(static replica => replica.View)
            .OrderDescending()
            .ToArray();
        var needed = cluster.Callable.Length == 1 ? 0 : size.MaxFaulty;
        var view = new View(views.Length > needed ? views[needed] : 0);
        return new()
        {
            ClusterId = cluster.Id.ToString(),
            Epoch = cluster.Info.Epoch,
            N = size.Replicas,
            F = size.MaxFaulty,
            Quorum = size.Quorum,
            Service = cluster.Service,
            View = view.Number,
            Primary = size.PrimaryOf(view).Index,
            // Views, events and traces begin anew in each epoch, as after a restart.
            BootId = cluster.Info.Epoch == 0 ? _bootId : $"{_bootId}-{cluster.Info.Epoch}",
            FaultInjection = options.Value.FaultInjection.Enabled,
            RequestTimeoutSeconds = cluster.Options.RequestTimeout.TotalSeconds,
            ViewChangeTimeoutSeconds = cluster.Options.ViewChangeTimeout.TotalSeconds,
            Replicas = replicas,
        };
    }

    /// <summary>Asks one replica.</summary>
    public async Task<ReplicaStatusDocument> ReadAsync(
        PbftCluster cluster,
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
        ) ?? ReplicaStatusDocument.Without(id.Index, Silent) with { Member = cluster.NameOf(id) };
        if (links is null || status.Health is not { } health)
            return status;
        var problems = links
            .GetStatus()
            .ToDictionary(static link => link.Peer, static link => link.Refusal ?? link.Problem);
        return status with
        {
            Health = health with
            {
                Peers =
                [
                    .. health.Peers.Select(peer => peer with { LinkProblem = problems.GetValueOrDefault(peer.Id) }),
                ],
            },
        };
    }
}

/// <summary>Asks replicas that may not answer.</summary>
internal static class ReplicaQueries
{
    /// <summary>
    /// Asks one replica. Returns null if it fails or does not answer in time, for example because its silo is gone.
    /// </summary>
    public static async Task<T?> AskAsync<T>(
        this IGrainFactory grains,
        PbftCluster cluster,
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
        catch (Exception) when (!cancellationToken.IsCancellationRequested) // another silo can answer with any type
        {
            return null;
        }
    }
}
