using Microsoft.AspNetCore.Http.HttpResults;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Links;

namespace OrleansPbft.Silo.Api;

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
                    "The links with each peer of the federation, and what is wrong with those that are closed."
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
        CancellationToken cancelled
    ) => FindMissing(id, cluster) ?? TypedResults.Ok(await status.ReadAsync(cluster, new(id), cancelled));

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
