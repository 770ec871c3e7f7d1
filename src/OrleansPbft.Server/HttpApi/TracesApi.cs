namespace OrleansPbft.Server;

/// <summary><c>/v1/traces</c>: message sequence diagrams of what the replicas of this silo did lately.</summary>
internal static class TracesApi
{
    private const int MaxLimit =
        ReplicaTimelines.SlotsKept + ReplicaTimelines.ViewChangesKept + ReplicaTimelines.CheckpointsKept;

    private static readonly string[] Kinds =
    [
        TraceDocument.RequestKind,
        TraceDocument.ViewChangeKind,
        TraceDocument.CheckpointKind,
    ];

    public static void MapTracesApi(this IEndpointRouteBuilder endpoints)
    {
        var group = endpoints.MapGroup("").WithTags("What happened").WithMetadata(OperatorLog.Polled);
        group
            .MapGet(TraceListDocument.Path, List)
            .Produces<TraceListDocument>()
            .ProducesProblem(StatusCodes.Status400BadRequest)
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary("The newest 256 batches, 32 view changes and 64 checkpoints, newest first.")
            .WithDescription(
                $"'limit' is 1 to {MaxLimit} ({TraceListDocument.LimitDefault}); 'kind' is one of {string.Join(", ", Kinds)}, or left out for all of them."
            );
        group
            .MapGet(TraceListDocument.Path + "/{id}", FindAsync)
            .Produces<TraceDocument>()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary(
                "A message sequence diagram of one trace: who sent what to whom and when, and which messages are missing or false."
            )
            .WithDescription(
                "'id' is a batch ('n17'), a new view ('v3'), a checkpoint ('c128'), or 'last' for the newest request. "
                    + "Times are in microseconds after 'start', by this silo's clock. The diagram shows what the replicas of this silo, or of its Orleans cluster, sent and received. "
                    + "Of a request only the arrival is known, and of a reply only when it was sent."
            );
    }

    /// <summary>
    /// Returns a 404 response if this silo records no protocol history, because <c>Pbft:Telemetry:Recorder</c> is
    /// false; otherwise null.
    /// </summary>
    public static IResult? RefuseWithoutRecorder(ProtocolHistory history) =>
        history.IsKept
            ? null
            : ProblemMapper.Answer(
                StatusCodes.Status404NotFound,
                "not-found",
                "This silo records nothing, because Pbft:Telemetry:Recorder is false. Set it to true and start the silo again."
            );

    private static IResult List(SiloServices silo, int limit = TraceListDocument.LimitDefault, string? kind = null)
    {
        var history = silo.History;
        if (RefuseWithoutRecorder(history) is { } off)
            return off;
        if (limit is < 1 or > MaxLimit)
            throw new BadHttpRequestException($"limit ({limit}) must be 1 to {MaxLimit}.");
        if (kind is not null && !Kinds.Contains(kind, StringComparer.Ordinal))
            throw new BadHttpRequestException($"kind ('{kind}') must be one of {string.Join(", ", Kinds)}.");
        return TypedResults.Ok(history.List(limit, kind));
    }

    private static async Task<IResult> FindAsync(string id, SiloServices silo, CancellationToken cancelled)
    {
        var history = silo.History;
        if (RefuseWithoutRecorder(history) is { } off)
            return off;
        var known = history.Find(id, isForOperator: true);
        var remote = await silo.OtherSilos.FindAsync(known?.Id ?? id, cancelled);
        if (known is not null || remote.Length > 0)
            return TypedResults.Ok(
                TraceMerge.Join([.. remote.Prepend(known).OfType<TraceDocument>()], silo.Time.GetUtcNow())
            );
        var detail =
            id == TraceDocument.Last
                ? "There is no trace of a request yet. Put a key first."
                : $"There is no trace '{id}' here. The silo keeps the newest {ReplicaTimelines.SlotsKept} sequence numbers (such as n17), "
                    + $"{ReplicaTimelines.ViewChangesKept} view changes (such as v3) and "
                    + $"{ReplicaTimelines.CheckpointsKept} checkpoints (such as c128) since its start. {TraceListDocument.Path} lists them, and 'last' is the newest request.";
        return ProblemMapper.Answer(StatusCodes.Status404NotFound, "not-found", detail);
    }
}
