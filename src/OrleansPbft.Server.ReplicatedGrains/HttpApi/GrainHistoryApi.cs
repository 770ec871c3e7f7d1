namespace OrleansPbft.Server;

/// <summary>Selects the entry of a grain's history that a proof shows.</summary>
/// <param name="Key">The grain's key.</param>
/// <param name="Number">The entry's number.</param>
/// <param name="Values">True to reveal the new values.</param>
/// <param name="Events">True to reveal the events.</param>
internal sealed record HistoryProofRequest(string Key, long Number, bool Values = false, bool Events = false);

/// <summary><c>/v1/grains/{grain}/history</c>: reads and proves the histories of grains.</summary>
internal static class GrainHistoryApi
{
    public static void MapGrainHistoryApi(this IEndpointRouteBuilder endpoints)
    {
        var history = endpoints
            .MapGroup("/v1/grains/{grain}/history")
            .WithTags("Replicated grains")
            .AddEndpointFilter(GrainsApi.RequireGrainsAsync);
        history
            .MapGet("", ReadAsync)
            .AllowApplication()
            .Produces<GrainHistoryPage>()
            .ProducesOrderingProblems()
            .WithSummary("A page of a grain's history. The operator reads it from this silo's replica.");
        history
            .MapPost("/proof", ProveAsync)
            .AllowApplication()
            .Produces<string>(contentType: "text/plain")
            .ProducesOrderingProblems()
            .WithSummary(
                "A receipt that proves one entry. The class must let the user, or else the silo's key, read what it reveals."
            )
            .WithDescription("'events' and 'values' in the body reveal those of the entry.");
    }

    private static Task<IResult> ReadAsync(
        GrainCaller caller,
        string grain,
        [Description("The grain's key.")] string key,
        [Description("Pass the 'next' value of the previous page.")] long? after,
        [Description("The most entries to list: 1 to 100.")] int limit = HistoryQuery.DefaultLimit,
        [Description("true: read towards the newer entries.")] bool oldestFirst = false
    ) =>
        caller.ReadAsync(
            GrainCall
                .ReadHistory(
                    grain,
                    key,
                    new()
                    {
                        After = after,
                        Limit = limit,
                        OldestFirst = oldestFirst,
                    }
                )
                .InFull()
        );

    private static async Task<IResult> ProveAsync(
        HttpContext http,
        GrainCaller caller,
        string grain,
        HistoryProofRequest request
    )
    {
        if (LedgerApi.RefuseWithoutLedger(http) is { } refusal)
            return refusal;
        OperatorLog.SetSubject(http, $"entry {request.Number} of {grain}/{request.Key}");
        var parts = (request.Values ? HistoryParts.Values : 0) | (request.Events ? HistoryParts.Events : 0);
        var proof = await HistoryProof.GetAsync(
            caller.Client,
            grain,
            request.Key,
            request.Number,
            parts,
            http.RequestAborted
        );
        return TypedResults.Text(proof.ToString(), "text/plain; charset=utf-8");
    }
}
