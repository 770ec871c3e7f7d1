namespace OrleansPbft.Server;

/// <summary><c>/v1/outbox</c>: lets a silo's operator list and end the outbox requests that wait for the silo's member.</summary>
internal static class OutboxApi
{
    public static void MapOutboxApi(this IEndpointRouteBuilder endpoints)
    {
        var outbox = endpoints.MapGroup("").WithTags("Outbox").AddEndpointFilter(GrainsApi.RequireGrainsAsync);
        outbox
            .MapGet(OutboxDocument.Path, List)
            .WithSummary(
                $"Up to {OutboxDocument.PageSize} outbox requests that wait for this silo's member, the oldest first."
            );
        outbox
            .MapPost(OutboxEndRequest.Path, EndAsync)
            .Produces<OutboxEndAnswer>()
            .WithMetadata(OperationLimiter.Marker)
            .ProducesOrderingProblems()
            .WithSummary(
                $"Ends up to {OutboxDocument.PageSize} requests that wait for this silo's member. Their grains get the status Cancelled."
            )
            .WithDescription("'ended' lists those that still waited.");
        outbox
            .MapPost(OutboxReleaseAnswer.Path, Release)
            .WithSummary(
                "Lets a restored local cluster run its outbox requests. 'wasHeld' is false if it already did."
            );
    }

    private static Ok<OutboxDocument> List(SiloServices silo, string? after)
    {
        EventPosition position = default;
        if (after is { Length: > 0 } && !EventPosition.TryParse(after, out position))
            throw new BadHttpRequestException("after must be the 'next' of the previous page.");
        return TypedResults.Ok(
            silo.Outbox.List(position) ?? throw new BadHttpRequestException("This silo runs no replica now.")
        );
    }

    private static Ok<OutboxReleaseAnswer> Release(SiloServices silo) =>
        TypedResults.Ok(new OutboxReleaseAnswer(silo.Container.GetRequiredService<OutboxHold>().Release()));

    private static async Task<IResult> EndAsync(
        OutboxEndRequest request,
        SiloServices silo,
        HttpContext http,
        CancellationToken cancelled
    )
    {
        if (request.Ids.Length > OutboxDocument.PageSize)
            throw new BadHttpRequestException($"Give at most {OutboxDocument.PageSize} ids, not {request.Ids.Length}.");
        OperatorLog.SetSubject(http, string.Join(", ", request.Ids));
        var endings = Array.ConvertAll(request.Ids, id => silo.Outbox.EndAsync(id, request.Reason, cancelled));
        try
        {
            await Task.WhenAll(endings);
            return TypedResults.Ok(new OutboxEndAnswer(Ended()));
        }
        catch (PbftException failure) when (endings.Length > 1)
        {
            var ended = Ended();
            return ProblemMapper.EndedEarly(
                failure,
                $"At least {ended.Length} of these {endings.Length} requests have ended.",
                new("ended", ended)
            );
        }

        Guid[] Ended() =>
            [.. request.Ids.Where((_, index) => endings[index] is { IsCompletedSuccessfully: true, Result: true })];
    }
}
