using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Silo.Api;

/// <summary><c>/v1/grains</c>: calls replicated grains, and lists them.</summary>
internal static class GrainsApi
{
    public static void MapGrainsApi(this IEndpointRouteBuilder endpoints)
    {
        var grains = endpoints
            .MapGroup("/v1/grains")
            .WithTags("Replicated grains")
            .RequireRateLimiting(HttpApi.OperationsPolicy);
        grains
            .MapPost("", CallAsync)
            .Produces<OperationAnswer>()
            .ProducesOrderingProblems()
            .WithSummary(
                "Calls a replicated grain. With an id, the call can be repeated within a day, and returns the first result."
            );
        grains
            .MapGet("", static (GrainClasses classes) => TypedResults.Ok(classes.Contracts))
            .Produces<GrainContract[]>()
            .WithSummary("Lists the replicated grains of this silo, and their methods.");
    }

    private static async Task<IResult> CallAsync(
        GrainCall call,
        GrainClasses classes,
        HttpContext http,
        PbftCluster cluster,
        CancellationToken cancelled
    )
    {
        var grain = classes.Find(call.Grain)
            ?? throw new BadHttpRequestException($"There is no grain '{call.Grain}' here. GET /v1/grains lists all.");
        var method = grain.Find(call.Call)
            ?? throw new BadHttpRequestException(
                $"The grain {call.Grain} has no method '{call.Call}'. GET /v1/grains lists all."
            );
        if (OperationsApi.FindTooLarge(ReplicatedGrainService.Encode(call).Length, cluster) is { } tooLarge)
            return tooLarge;
        // Only now, because it needs a cluster with grains.
        var client = http.RequestServices.GetRequiredService<GrainClient>();
        var answer = await client.AskAsync(call, method.IsReadOnly, cancelled);
        return TypedResults.Ok(
            new OperationAnswer
            {
                Answer = answer.Value,
                View = answer.View.Number,
                Sequence = answer.Sequence.Value,
                Replicas = answer.Replicas.ToIndexes(),
            }
        );
    }
}
