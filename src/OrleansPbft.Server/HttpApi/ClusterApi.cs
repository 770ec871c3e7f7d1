using Microsoft.AspNetCore.Http.HttpResults;
using OrleansPbft.Admin;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// <c>/v1/cluster</c>, <c>/v1/status</c>, <c>/v1/replicas</c>, <c>/v1/links</c>: the replicas, their status and their
/// links.
/// </summary>
internal static class ClusterApi
{
    public static void MapClusterApi(this IEndpointRouteBuilder endpoints)
    {
        var group = endpoints.MapGroup("").WithTags("Cluster");
        group
            .MapGet(ClusterInfo.Path, DescribeCluster)
            .AllowAnonymous()
            .Produces<ClusterDocument>()
            .WithSummary(
                "The replicas' keys and everything else that clients must know about the cluster. A client that trusts this answer trusts this silo."
            );
        group
            .MapGet(StatusDocument.Path, static (ClusterStatus status, CancellationToken cancelled) =>
                status.ReadAsync(cancelled)
            )
            .WithSummary("The status that each replica reports.");
        if (endpoints.ServiceProvider.GetService<ReplicaLinks>() is { } links)
        {
            group
                .MapGet("/v1/links", () => links.GetStatus())
                .WithSummary(
                    "The link with each peer of the federation, and what is wrong with those that are closed."
                );
        }

        group
            .MapGet("/v1/replicas/{id:int}", ReadReplicaAsync)
            .Produces<ReplicaStatusDocument>()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary("The status that one replica reports.");
    }

    private static ContentHttpResult DescribeCluster(PbftCluster cluster) =>
        TypedResults.Text(cluster.Info.ToJson(), "application/json");

    private static async Task<IResult> ReadReplicaAsync(
        int id,
        PbftCluster cluster,
        ClusterStatus status,
        HttpContext context
    )
    {
        if (FindMissing(id, cluster) is { } missing)
            return missing;
        var replica = await status.ReadAsync(cluster, new(id), context.RequestAborted);
        var caller = Caller.Of(context);
        // The clients that the configuration lists under the name of a member are that member's silo and console.
        var isMember =
            cluster.Configuration is { } current
            && current.Clients.Any(one => one.Key.ClientId == caller.Client && current.Find(one.Name) is not null);
        return TypedResults.Ok(caller.IsOperator || isMember ? replica : WithoutPrivate(replica));
    }

    /// <summary>
    /// Leaves out the names of grains and the addresses of machines. Anybody may ask a federation's replica.
    /// </summary>
    private static ReplicaStatusDocument WithoutPrivate(ReplicaStatusDocument replica) =>
        replica.Health is not { } health
            ? replica
            : replica with
            {
                Health = health with
                {
                    Divergence = health.Divergence is { } found ? found with { Names = null } : null,
                    Peers = [.. health.Peers.Select(static peer => peer with { LinkProblem = null })],
                },
            };

    /// <summary>Makes the answer for a replica that this silo does not have; null if it has it.</summary>
    public static IResult? FindMissing(int id, PbftCluster cluster)
    {
        if (id is >= 0 and < ClusterSize.MaxReplicas && cluster.Callable.Contains(new(id)))
            return null;
        var replicas = cluster.Options.Cluster.Replicas;
        var detail =
            cluster.Callable.Length == replicas ? $"There is no replica {id}. The replicas are 0 to {replicas - 1}."
            : cluster.Hosted.IsEmpty ? $"This silo has no replica. {cluster.Inactive}"
            : $"This silo has only replica {cluster.Hosted[0].Index}. Each other replica is at its own organisation's silo.";
        return ProblemMapper.Answer(StatusCodes.Status404NotFound, "not-found", detail);
    }
}
