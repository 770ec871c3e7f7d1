namespace OrleansPbft.Server;

/// <summary>
/// <c>/v1/live</c> reports the current throughput and latency. <c>/v1/journal</c> reports the size and flush times of
/// this silo's journals.
/// </summary>
internal static class LiveApi
{
    public static void MapLiveApi(this IEndpointRouteBuilder endpoints)
    {
        var group = endpoints.MapGroup("").WithTags("What happened");
        group
            .MapGet(LiveDocument.Path, Measure)
            .Produces<LiveDocument>()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary(
                "The operations executed in a second, the durations of requests and phases, and their history over the last two minutes."
            );
        group
            .MapGet(JournalListDocument.Path, static (SiloServices silo) => TypedResults.Ok(silo.Journals.Describe()))
            .WithSummary(
                "The size of the journals of this silo's replicas, and how long their flushes take. The list is empty if no journals are kept."
            );
    }

    private static IResult Measure(SiloServices silo) =>
        TracesApi.RefuseWithoutRecorder(silo.History) ?? TypedResults.Ok(silo.History.Measure());
}
