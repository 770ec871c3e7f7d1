namespace OrleansPbft.Server;

/// <summary><c>/v1/failed-work</c>: lets a silo's operator list failed and retried work, and decide on it for the silo's member.</summary>
internal static class FailedWorkApi
{
    /// <summary>JSON takes up to six characters for a stored byte, and the console reads pages of up to 4 MiB.</summary>
    private const int MaxDataBytes = 16 << 10;

    public static void MapFailedWorkApi(this IEndpointRouteBuilder endpoints)
    {
        var failed = endpoints.MapGroup("").WithTags("Failed work").AddEndpointFilter(GrainsApi.RequireGrainsAsync);
        failed
            .MapGet(FailedWorkPage.Path, List)
            .WithSummary(
                $"Up to {FailedWorkPage.Size} failed one-way calls, failed stream items and gaps, the oldest first, and then the work that is tried again, such as a failed reminder."
            );
        failed
            .MapPost(FailedWorkRequest.RetryPath, static (FailedWorkRequest request, HttpContext http) =>
                DecideAsync(request, discards: false, http)
            )
            .Produces<FailedWorkAnswer>()
            .WithMetadata(OperationLimiter.Marker)
            .ProducesOrderingProblems()
            .WithSummary($"Runs up to {FailedWorkPage.Size} pieces of failed work again, in the order of the ids.");
        failed
            .MapPost(FailedWorkRequest.DiscardPath, static (FailedWorkRequest request, HttpContext http) =>
                DecideAsync(request, discards: true, http)
            )
            .Produces<FailedWorkAnswer>()
            .WithMetadata(OperationLimiter.Marker)
            .ProducesOrderingProblems()
            .WithSummary($"Votes for this silo's member to discard up to {FailedWorkPage.Size} pieces of failed work.");
    }

    private static Ok<FailedWorkPage> List(SiloServices silo, string? after)
    {
        var cursor = after is not null && RetriedWork.IsCursor(after) ? after : null;
        var position = after is null or "" || cursor is not null ? default : Parse(after);
        var page = silo.Nodes.TryInspect(
            (ReplicatedGrainService grains) =>
                (cursor is null ? new FailedWorkStore(grains.Values).After(position) : [])
                    .Select(static failed => (failed.Work, Failed: (FailedWork?)failed))
                    .Concat(
                        new RetriedWork(grains.Values)
                            .After(cursor ?? "")
                            .Select(static work => (Work: work, Failed: (FailedWork?)null))
                    )
                    .Take(FailedWorkPage.Size)
                    .ToArray()
        ) ?? throw new BadHttpRequestException("This silo runs no replica now.");
        return TypedResults.Ok(
            new FailedWorkPage(
                Array.ConvertAll(page, static one => Describe(one.Work, one.Failed)),
                page.Length == FailedWorkPage.Size
                    ? page[^1].Failed?.Id.ToString() ?? RetriedWork.CursorOf(page[^1].Work)
                    : null
            )
        );
    }

    private static async Task<IResult> DecideAsync(FailedWorkRequest request, bool discards, HttpContext http)
    {
        if (request.Ids.Length > FailedWorkPage.Size)
            throw new BadHttpRequestException($"Give at most {FailedWorkPage.Size} ids, not {request.Ids.Length}.");
        var ids = Array.ConvertAll(request.Ids, static id => RetriedWork.IsId(id) ? id : $"{Parse(id)}");
        OperatorLog.SetSubject(http, string.Join(", ", ids));
        List<FailedWorkResult> results = [];
        try
        {
            foreach (var id in ids) // one after the other, so that retried work keeps its order
                results.Add(await DecideAsync(SiloServices.Of(http), id, discards, http.RequestAborted));
        }
        catch (PbftException failure) when (results is not [] || discards) // a local cluster casts several votes
        {
            return ProblemMapper.EndedEarly(
                failure,
                $"The request has stopped at {ids[results.Count]}, after {results.Count} of {ids.Length} ids.",
                new("results", results.ToArray())
            );
        }

        return TypedResults.Ok(new FailedWorkAnswer([.. results]));
    }

    /// <summary>Decides for each member of this silo, until the work has ended. A local cluster's silo has all members.</summary>
    private static async Task<FailedWorkResult> DecideAsync(
        SiloServices silo,
        string id,
        bool discards,
        CancellationToken cancelled
    )
    {
        var (cluster, grains) = (silo.Container.GetRequiredService<CurrentEpoch>().Cluster, silo.Clients.Grains);
        var result = new FailedWorkResult(id, HasEnded: false, MissingVotes: 0, "This silo runs no replica now.");
        try
        {
            foreach (var replica in cluster.Hosted)
            {
                var member = OutboxWorker.NameOf(cluster, replica);
                WorkDecision decision = RetriedWork.IsId(id)
                    ? new(member, default, discards) { Retried = id }
                    : new(member, Parse(id), discards);
                var signature = decision.InputFor($"{cluster.Id}", grains.Client.Id).Sign(cluster.KeyOf(replica));
                var answer = await grains.AskAsync(
                    GrainCall.DecideWork(decision, signature),
                    isReadOnly: false,
                    cancelled
                );
                if (answer.Value.ValueKind == JsonValueKind.Null)
                    return result with { MissingVotes = 0, Error = "There is no failed work with this id." };
                var missing = answer.Value.GetInt32();
                if (missing == WorkDecision.StillFails)
                    return result with { Error = WorkDecision.StillFailsText };
                result = new(id, HasEnded: missing == 0, missing);
                if (result.HasEnded)
                    break;
            }

            return result;
        }
        catch (PbftOperationException refusal)
        {
            return result with { Error = refusal.Message };
        }
    }

    private static EventPosition Parse(string? id) =>
        EventPosition.TryParse(id, out var position)
            ? position
            : throw new BadHttpRequestException(
                "The id of failed work has three numbers, such as 12.0.345, or 32 hexadecimal digits."
            );

    /// <param name="failed">Null for retried work.</param>
    private static FailedWorkDocument Describe(ScheduledWork work, FailedWork? failed)
    {
        var item = work as StreamItem;
        var data = work is OneWayCall call ? Payload.ArrayFormat.Encode(call.Args) : item?.Item.Bytes ?? [];
        return new(
            failed?.Id.ToString() ?? RetriedWork.IdOf(work),
            work.Grain,
            work.Key,
            work.Method,
            (work as QueuedWork)?.Sender ?? "",
            new Instant(work.WaitingSince ?? work.Due).ToDateTimeOffset(),
            failed?.Error ?? work.LastError!,
            failed?.Missed ?? 0,
            failed?.Discards ?? [],
            item?.Name,
            item?.Published.ToString(),
            WorkOrigin.Parse(work.Origin)?.Member,
            data.Length is 0 or > MaxDataBytes ? null : JsonElement.Parse(StoredForm.ToJson(data, dropsLabels: true)),
            failed is null ? work.Title() : null,
            failed is null ? new Instant(work.Due).ToDateTimeOffset() : null
        );
    }
}
