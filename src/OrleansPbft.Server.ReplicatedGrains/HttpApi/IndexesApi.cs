namespace OrleansPbft.Server;

/// <summary><c>/v1/grains/{grain}/indexes</c>: finds grains by their indexed values.</summary>
internal static class IndexesApi
{
    /// <summary>The route that serves all indexes.</summary>
    public const string Route = "/v1/grains/{grain}/indexes/{index}";

    public static void MapIndexesApi(this RouteGroupBuilder grains)
    {
        var indexes = grains.MapGroup("/{grain}/indexes");
        indexes
            .MapGet("", static (GrainCaller caller, string grain) => caller.ReadAsync(GrainCall.ListIndexes(grain)))
            .AllowApplication()
            .Produces<IndexStatus[]>()
            .WithSummary("The indexes of a grain type, and how far each is filled.");
        indexes
            .MapGet("/{index}", FindAsync)
            .AllowApplication()
            .Produces<IndexPage>()
            .ProducesOrderingProblems()
            .WithSummary("A page of the grains whose indexed values are in a range, confirmed by the replicas.")
            .WithDescription(
                "With 'local' and no user, the operator reads this silo's replica instead. Other callers get 400 for that option."
            );
        indexes
            .MapGet(
                "/{index}/unindexed",
                static (GrainCaller caller, string grain, string index, string? after, int limit = 100) =>
                    caller.ReadAsync(GrainCall.ListUnindexedKeys(grain, index, after, limit))
            )
            .AllowApplication()
            .Produces<KeyPage>()
            .WithSummary("A page of the grains that an index lacks, because its getter or their migration fails.");
    }

    private static Task<IResult> FindAsync(
        GrainCaller caller,
        string grain,
        string index,
        [AsParameters] RangeParameters range,
        [Description("The 'next' of the previous page.")] string? after,
        int limit = 100,
        [Description("True to ask only this silo's replica. Only the operator may, without a user.")]
            bool local = false,
        [Description("True to accept an answer without the grains that could not be indexed.")]
            bool allowIncomplete = false
    )
    {
        if (local && !caller.IsOperator)
            throw new BadHttpRequestException("local is only for the operator, without a user. Leave it out.");
        var query = GrainCall.FindKeys(grain, index, range.ToQuery(), after, limit, allowIncomplete);
        return local ? caller.ReadAsync(query) : caller.AskReplicasAsync(query);
    }
}
