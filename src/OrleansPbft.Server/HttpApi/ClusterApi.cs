namespace OrleansPbft.Server;

/// <summary>
/// <c>/v1/cluster</c>, <c>/v1/status</c>, <c>/v1/replicas</c>, <c>/v1/links</c>: the replicas, their status and their
/// links.
/// </summary>
internal static class ClusterApi
{
    public static void MapClusterApi(this IEndpointRouteBuilder endpoints, ReplicaLinks? links)
    {
        var group = endpoints.MapGroup("").WithTags("Cluster");
        group
            .MapGet(ClusterInfo.Path, DescribeCluster)
            .AllowAnonymous()
            .Produces<ClusterDocument>()
            .WithSummary(
                "The replicas' keys and everything else that clients must know about the cluster. A client that trusts this answer trusts this silo."
            )
            .WithDescription(
                "Unless the cluster is local, 'epochs' has the certificates that lead from 'founding' to 'configuration'."
            );
        group
            .MapGet(StatusDocument.Path, static (SiloServices silo, CancellationToken cancelled) =>
                silo.ReadOperatorStatusAsync(cancelled)
            )
            .WithSummary("The status that each replica reports.");
        if (links is not null)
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
            .WithSummary(
                "The status of one replica, with its rejected and ignored messages and its accusations, by reason."
            );
        group
            .MapGet("/v1/replicas/{id:int}/log", ReadLogAsync)
            .Produces<MessageLogDocument>()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .ProducesProblem(StatusCodes.Status503ServiceUnavailable)
            .WithSummary(
                "The message log of one replica: the view, digest, phase and votes of each slot above its stable checkpoint."
            )
            .WithDescription("It shows only the votes of the replica's current view.");
    }

    /// <summary>Gets the status of all replicas, with the details that only this silo's operator may see.</summary>
    public static async Task<StatusDocument> ReadOperatorStatusAsync(
        this SiloServices silo,
        CancellationToken cancelled
    )
    {
        var status = await silo.Status.ReadAsync(cancelled);
        return status with { Replicas = [.. status.Replicas.Select(replica => WithCauses(replica, silo))] };
    }

    /// <summary>
    /// Adds the causes of call problems to the status of a replica in this process. The replica's grain leaves the
    /// causes out, because they quote state, and other silos can call that grain too.
    /// </summary>
    private static ReplicaStatusDocument WithCauses(ReplicaStatusDocument replica, SiloServices silo) =>
        replica.Health is { } health && silo.Nodes.All.FirstOrDefault(host => host.Id.Index == replica.Id) is { } own
            ? replica with
            {
                Health = health with { CallProblems = own.Monitor.CallProblems },
            }
            : replica;

    private static ContentHttpResult DescribeCluster(SiloServices silo) =>
        TypedResults.Text(silo.Cluster.Info.ToJson(), "application/json");

    private static async Task<IResult> ReadReplicaAsync(int id, SiloServices silo, HttpContext context)
    {
        var epoch = silo.Epochs.Value;
        var cluster = epoch.Cluster;
        if (FindMissing(id, epoch) is { } missing)
            return missing;
        var replica = await silo.Status.ReadAsync(cluster, new(id), context.RequestAborted);
        var caller = Caller.Of(context);
        if (caller.IsOperator)
            return TypedResults.Ok(WithCauses(replica, silo));

        // Members may see private details.
        var isMember = cluster.Configuration?.MemberClients.Any(member => member == caller.Client) == true;
        return TypedResults.Ok(isMember ? replica : WithoutPrivate(replica));
    }

    private static async Task<IResult> ReadLogAsync(int id, SiloServices silo, CancellationToken cancelled)
    {
        var epoch = silo.Epochs.Value;
        if (FindMissing(id, epoch) is { } missing)
            return missing;
        return await silo.Status.ReadLogAsync(epoch.Cluster, new(id), cancelled) is { } log
            ? TypedResults.Ok(log)
            : ProblemMapper.Answer(
                StatusCodes.Status503ServiceUnavailable,
                "unreachable",
                $"Replica {id} does not answer, or does not run. 'pbft status' shows which replicas do."
            );
    }

    /// <summary>
    /// Removes the names of grains and the addresses of machines from a status, because a silo with a public TLS port
    /// lets anybody request its replica's status.
    /// </summary>
    private static ReplicaStatusDocument WithoutPrivate(ReplicaStatusDocument replica) =>
        replica.Health is not { } health
            ? replica
            : replica with
            {
                Health = health with
                {
                    MembershipTableProblem = health.MembershipTableProblem is null
                        ? null
                        : "Only members can see the cause.",
                    Divergence = health.Divergence is { } found ? found with { Names = null } : null,
                    OldestWork = health.OldestWork is { } work ? work with { Name = null } : null,
                    OldestHeld = health.OldestHeld is { } held ? held with { Name = null } : null,
                    RetriedWork = health.RetriedWork is null ? null : "Only members can see its name and its error.",
                    OldestRequest = health.OldestRequest is { } request ? request with { Name = null } : null,
                    CallProblems =
                    [
                        .. health.CallProblems.Select(static problem =>
                            problem with
                            {
                                Call = "a call whose name only members can see",
                                Cause = null,
                            }
                        ),
                    ],
                    Quarantines =
                    [
                        .. health.Quarantines.Select(static quarantine =>
                            quarantine with
                            {
                                Method = null,
                                Calls = null,
                            }
                        ),
                    ],
                    Throttles = [.. health.Throttles.Select(static throttle => throttle with { Client = null })],
                    Peers = [.. health.Peers.Select(static peer => peer with { LinkProblem = null })],
                    ClientProblem = null,
                },
            };

    /// <summary>Returns a 404 response if this silo cannot call the replica; otherwise null.</summary>
    public static IResult? FindMissing(int id, SiloEpoch epoch)
    {
        var cluster = epoch.Cluster;
        if (id is >= 0 and < ClusterSize.MaxReplicas && epoch.Callable.Contains(new(id)))
            return null;
        var replicas = cluster.Options.Cluster.Replicas;
        var detail =
            epoch.Callable.Length == replicas ? $"There is no replica {id}. The replicas are 0 to {replicas - 1}."
            : cluster.Hosted.IsEmpty ? $"This silo has no replica. {cluster.Inactive}"
            : $"This silo has only replica {cluster.Hosted[0].Index}. Each other replica is at its own organisation's silo.";
        return ProblemMapper.Answer(StatusCodes.Status404NotFound, "not-found", detail);
    }
}
