namespace OrleansPbft.Server;

/// <summary>The routes that show the states of grains: one, a page of all, or a page from an index.</summary>
internal static class StatesApi
{
    public static void MapStatesApi(this RouteGroupBuilder grains)
    {
        grains
            .MapGet("/{grain}/state", static async (GrainCaller caller, HttpContext http, string grain, string key) =>
                (IResult)
                    TypedResults.Json(
                        await GetAsync(caller, grain, key, http.RequestAborted) ?? JsonElement.Parse("null")
                    )
            )
            .AllowApplication()
            .Produces<object>()
            .WithSummary("The fields, states and waiting work of a grain; null if it has none.");
        grains
            .MapGet(
                "/{grain}/states",
                static (GrainCaller caller, HttpContext http, string grain, string? after, int limit = 100) =>
                    ReadAsync(caller, grain, GrainCall.ListStates(grain, after, limit), http.RequestAborted)
            )
            .AllowApplication()
            .Produces<StatePage>()
            .WithSummary("A page of the grains of a type, each with its key and its state.");
        grains
            .MapGet("/{grain}/indexes/{index}/states", FindAsync)
            .AllowApplication()
            .Produces<StatePage>()
            .WithSummary("A page of the grains whose indexed values are in a range, each with its key and its state.");
    }

    private static Task<IResult> FindAsync(
        GrainCaller caller,
        HttpContext http,
        string grain,
        string index,
        [AsParameters] RangeParameters range,
        [Description("The 'next' of the previous page.")] string? after,
        int limit = 100,
        [Description("True to accept an answer without the grains that could not be indexed.")]
            bool allowIncomplete = false
    ) =>
        ReadAsync(
            caller,
            grain,
            GrainCall.FindStates(grain, index, range.ToQuery(), after, limit, allowIncomplete),
            http.RequestAborted
        );

    private static async Task<JsonElement?> GetAsync(
        GrainCaller caller,
        string grain,
        string key,
        CancellationToken cancelled
    ) =>
        caller.IsOperator
            ? caller.Inspect(GrainCall.GetState(grain, key), grains => grains.CopyRecord(new(grain, key)))
            : await new GrainClient(caller.Client).GetStateAsync(grain, key, cancelled);

    private static async Task<IResult> ReadAsync(
        GrainCaller caller,
        string grain,
        GrainCall query,
        CancellationToken cancelled
    )
    {
        var page = await (
            caller.IsOperator
                ? InspectAsync(caller, grain, query, cancelled)
                : new GrainClient(caller.Client).ReadStatesAsync(grain, query, cancelled)
        );
        return TypedResults.Json(JsonSerializer.SerializeToElement(page, GrainClient.Json));
    }

    /// <summary>The replica gives only the keys. Their states are converted together, from a copy of the records.</summary>
    private static Task<StatePage> InspectAsync(
        GrainCaller caller,
        string grain,
        GrainCall query,
        CancellationToken cancelled
    )
    {
        var page = caller.Inspect(query).Deserialize<StatePage>(ServiceJson.Options)!;
        if (page.Grains.Count == 0)
            return Task.FromResult(page);
        var states = caller
            .Inspect(GrainCall.ListStates(grain, after: null, page.Grains.Count, isOfCopy: true), grains =>
                grains.CopyRecords(grain, page.Grains.Select(static entry => entry.Key))
            )
            .Deserialize<StatePage>(ServiceJson.Options)!
            .Grains.ToDictionary(static entry => entry.Key);
        return GrainStates.CompleteAsync(
            page with
            {
                Grains = [.. page.Grains.Select(entry => states.GetValueOrDefault(entry.Key, entry))],
            },
            key => GetAsync(caller, grain, key, cancelled)
        );
    }
}
