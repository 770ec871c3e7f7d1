namespace OrleansPbft.Server;

/// <summary>
/// <c>/v1/members</c>, <c>/v1/epochs</c>, <c>/v1/clients</c> and <c>/v1/backup</c>: the members, the epoch
/// certificates, the clients that this member allows, and backups. A local cluster has only backups.
/// </summary>
internal static class MembersApi
{
    public static void MapMembersApi(this IEndpointRouteBuilder endpoints)
    {
        var group = endpoints.MapGroup("").WithTags("Members").AddEndpointFilter(RequireMembersAsync);
        group
            .MapGet(MembersDocument.Path, Describe)
            .Produces<MembersDocument>()
            .WithSummary("The members, the open proposals and the last 100 epochs, as this silo knows them.");
        group
            .MapGet(ClusterFile.EpochsPath, static (SiloServices silo, long from = 0) =>
                TypedResults.Bytes(silo.Cluster.EncodeEpochs(from), "application/json")
            )
            .AllowAnonymous()
            .WithSummary(
                $"The certificates of up to {ClusterFile.PageSize} epochs, beginning with 'from'. Certificates are self-verifying, so this route is public."
            );
        group
            .MapPost(MemberPaths.VotingKey, PrepareVotingKey)
            .WithSummary(
                "Creates the successor of the voting key with the fingerprint 'replaces', and returns its public part for the member's administrator to submit."
            );
        group
            .MapPut(
                MemberPaths.Clients + "/{id}",
                static (SiloServices silo, string id, string name, string consent, CancellationToken cancelled) =>
                    ChangeClientsAsync(silo, new AllowClient(id, name, consent), cancelled)
            )
            .ProducesOrderingProblems()
            .WithSummary(
                "Allows a client, with the silo's key. 'consent' is the client's signed agreement to be listed."
            )
            .WithDescription("400 if the replicas refuse, or the cluster has no access list.");
        group
            .MapDelete(
                MemberPaths.Clients + "/{id}",
                static (SiloServices silo, string id, CancellationToken cancelled) =>
                    ChangeClientsAsync(silo, new RemoveClient(id), cancelled)
            )
            .ProducesOrderingProblems()
            .WithSummary("Removes a client that the silo's key has allowed.");
        endpoints
            .MapPost(MemberPaths.Backup, BackUpAsync)
            .WithTags("Members")
            .WithSummary(
                $"A backup file. With 'allowStale' also one that is or may be behind the cluster. The header {MemberPaths.MissingHeader} says by how many batches, or 'unknown'."
            );
    }

    private static ValueTask<object?> RequireMembersAsync(
        EndpointFilterInvocationContext invocation,
        EndpointFilterDelegate next
    ) =>
        SiloServices.Of(invocation.HttpContext).Member is null
            ? new(
                ProblemMapper.Answer(
                    StatusCodes.Status404NotFound,
                    "local-cluster",
                    "A local cluster has no members and no epochs. To turn it into a federation, see 'pbft docs pilot'."
                )
            )
            : next(invocation);

    private static JsonHttpResult<MembersDocument> Describe(SiloServices silo)
    {
        var (cluster, host) = (silo.Cluster, silo.Member!);
        return TypedResults.Json(
            MembersDocument.Of(cluster.Configuration!, host.Node.Agent!.Proposals, cluster.File) with
            {
                Self = host.Folder.Member,
                Inactive = cluster.Inactive,
            },
            MembersJson.Default.MembersDocument
        );
    }

    private static IResult PrepareVotingKey(SiloServices silo, string replaces) =>
        silo.Member!.Epochs.PrepareVotingKey(replaces) is { } next
            ? TypedResults.Json(next, EpochJson.Default.ProvenKey)
            : ProblemMapper.Answer(
                StatusCodes.Status409Conflict,
                "other-key",
                $"This silo does not have the voting key {replaces}. It is behind, or of another member or cluster. If the journal is lost, run 'members declare-lost'."
            );

    private static async Task<NoContent> ChangeClientsAsync(
        SiloServices silo,
        ClientCommand change,
        CancellationToken cancelled
    )
    {
        if (silo.Cluster.Configuration!.Access != AccessMode.Listed)
            throw new BadHttpRequestException("This cluster serves every client that has a key, so it has no list.");
        await new ClientListClient(silo.Clients.Http).ChangeAsync(change, cancelled);
        return TypedResults.NoContent();
    }

    private static async Task<IResult> BackUpAsync(SiloServices silo, HttpContext http, bool allowStale = false)
    {
        var backups = silo.Backups;
        var orAnother = silo.Member is null ? "Try again" : "Ask another member";
        if (await backups.TakeAsync(http.RequestAborted) is not (_, _, var lease, var missing) backup)
        {
            return ProblemMapper.Answer(
                StatusCodes.Status409Conflict,
                "no-state",
                $"This silo has no certified state: its replica is behind or does not run, or the cluster has reached no checkpoint. {orAnother}."
            );
        }

        http.Response.RegisterForDispose(lease);
        if (missing != 0 && !allowStale)
        {
            return ProblemMapper.Answer(
                StatusCodes.Status409Conflict,
                "stale-backup",
                $"This silo's newest certified state is that at {lease.State.Sequence}, of {lease.State.Header.Timestamp.ToDateTimeOffset():u}. "
                    + (
                        missing is null
                            ? "The cluster does not answer, so that state may be stale. "
                            : $"It lacks the cluster's last {missing} batches. "
                    )
                    + $"'pbft doctor' says why. {orAnother}, or take it anyway with 'pbft backup --allow-stale'."
            );
        }

        http.Response.Headers[MemberPaths.MissingHeader] = missing is null ? "unknown" : $"{missing}";
        return TypedResults.Stream(
            async stream =>
            {
                if (!await backups.TryWriteAsync(backup, stream, http.RequestAborted))
                    http.Abort(); // so that the caller cannot mistake the partial backup for a complete file
            },
            "application/octet-stream"
        );
    }
}
