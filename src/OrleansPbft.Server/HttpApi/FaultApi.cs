namespace OrleansPbft.Server;

/// <summary><c>/v1/faults</c> and <c>/v1/replicas/{id}/fault</c>: injects faults into replicas, and clears them.</summary>
/// <remarks>
/// More than f faulty replicas are allowed, because people want to see a cluster break. The answer then has a warning.
/// </remarks>
internal static class FaultApi
{
    public static void MapFaultApi(this IEndpointRouteBuilder endpoints)
    {
        var group = endpoints.MapGroup("").WithTags("Fault injection").AddEndpointFilter(RequireEnabledAsync);
        group
            .MapGet(FaultsDocument.Path, ReadAllAsync)
            .Produces<FaultsDocument>()
            .ProducesFaultProblems()
            .WithSummary("Which replicas have injected faults, how many are tolerated, and which modes there are.");
        group
            .MapGet("/v1/replicas/{id:int}/fault", ReadAsync)
            .Produces<FaultDocument>()
            .ProducesFaultProblems()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary("The injected fault of one replica.");
        group
            .MapPost("/v1/replicas/{id:int}/fault", SetAsync)
            .Produces<FaultAnswer>()
            .ProducesFaultProblems()
            .ProducesProblem(StatusCodes.Status400BadRequest)
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary("Makes one replica faulty. This replaces the fault that it had before.");
        group
            .MapDelete("/v1/replicas/{id:int}/fault", HealAsync)
            .Produces<FaultAnswer>()
            .ProducesFaultProblems()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary("Heals one replica. It is then correct again.");
    }

    private static RouteHandlerBuilder ProducesFaultProblems(this RouteHandlerBuilder route) =>
        route.ProducesProblem(StatusCodes.Status403Forbidden).ProducesProblem(StatusCodes.Status503ServiceUnavailable);

    private static async Task<IResult> ReadAllAsync(SiloServices silo, CancellationToken cancelled)
    {
        var replicas = await silo.Faults.ReadAsync(cancelled);
        var (faulty, tolerated, warning) = silo.Faults.Summarize(replicas);
        return TypedResults.Ok(new FaultsDocument(faulty, tolerated, warning, replicas, Modes: [.. Fault.Forms]));
    }

    private static async Task<IResult> ReadAsync(int id, SiloServices silo, CancellationToken cancelled) =>
        silo.Faults.FindMissing(id) ?? TypedResults.Ok(await silo.Faults.ReadAsync(id, cancelled));

    private static async Task<IResult> SetAsync(
        int id,
        FaultRequest? request,
        SiloServices silo,
        HttpContext http,
        CancellationToken cancelled
    )
    {
        if (silo.Faults.FindMissing(id) is { } missing)
            return missing;
        if (request is null)
            throw new BadHttpRequestException("The body must name the fault, as in {\"mode\":\"lie\"}.");
        OperatorLog.SetSubject(http, request.Mode);
        return Fault.TryParse(request.Mode, out var fault, out var problem)
            ? TypedResults.Ok(await silo.Faults.SetAsync(id, fault, cancelled))
            : ProblemMapper.Answer(
                StatusCodes.Status400BadRequest,
                "unknown-mode",
                problem,
                KeyValuePair.Create("modes", (object?)Fault.Forms)
            );
    }

    private static async Task<IResult> HealAsync(int id, SiloServices silo, CancellationToken cancelled) =>
        silo.Faults.FindMissing(id) ?? TypedResults.Ok(await silo.Faults.SetAsync(id, null, cancelled));

    private static async ValueTask<object?> RequireEnabledAsync(
        EndpointFilterInvocationContext context,
        EndpointFilterDelegate next
    ) =>
        SiloServices.Of(context.HttpContext).Faults.IsEnabled
            ? await next(context)
            : ProblemMapper.Answer(StatusCodes.Status403Forbidden, "faults-disabled", FaultSwitch.Disabled);
}
