using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Silo.Api;

/// <summary>
/// <c>POST /v1/operations</c>: submits one command as JSON, or one operation as bytes, to any replicated service.
/// </summary>
internal static class OperationsApi
{
    public static void MapOperationsApi(this IEndpointRouteBuilder endpoints) =>
        ReceiptFilter
            .AddTo(endpoints.MapPost("/v1/operations", SubmitAsync))
            .RequireRateLimiting(HttpApi.OperationsPolicy)
            .WithTags("Operations")
            .Produces<OperationAnswer>()
            .ProducesOrderingProblems()
            .WithSummary("Has one command or operation ordered and executed by a replicated service.");

    /// <summary>Documents the errors that every ordered operation can have.</summary>
    public static RouteHandlerBuilder ProducesOrderingProblems(this RouteHandlerBuilder route) =>
        route
            .ProducesProblem(StatusCodes.Status400BadRequest)
            .ProducesProblem(StatusCodes.Status413PayloadTooLarge)
            .ProducesProblem(StatusCodes.Status422UnprocessableEntity)
            .ProducesProblem(StatusCodes.Status429TooManyRequests)
            .ProducesProblem(StatusCodes.Status503ServiceUnavailable);

    /// <summary>Makes the answer for an operation that is too large for a request; null if it fits.</summary>
    public static IResult? FindTooLarge(int operationBytes, PbftCluster cluster)
    {
        var bytes = MessageEncoding.RequestEnvelopeBytes(1, operationBytes);
        return bytes <= cluster.Options.MaxRequestBytes
            ? null
            : ProblemMapper.Answer(
                StatusCodes.Status413PayloadTooLarge,
                "too-large",
                $"The operation makes a request of {bytes} bytes, but this cluster allows {cluster.Options.MaxRequestBytes} (MaxRequestBytes)."
            );
    }

    private static async Task<IResult> SubmitAsync(
        OperationRequest request,
        HttpContext http,
        PbftCluster cluster,
        OrderingClients clients,
        CancellationToken cancelled
    )
    {
        if (request.Operation is null == request.Command is null)
            throw new BadHttpRequestException("The body must have either command, as JSON, or operation, as base64.");
        var services = cluster.Service.Split(',');
        var service = request.Service ?? services[0];
        if (!services.Contains(service))
            throw new BadHttpRequestException(
                $"There is no service '{service}' here, but {string.Join(" and ", services)}."
            );
        var operation = request.Operation ?? Encoding.UTF8.GetBytes(request.Command!.Value.GetRawText());
        if (FindTooLarge(operation.Length, cluster) is { } tooLarge)
            return tooLarge;

        var client = clients.Next(http, service);
        var outcome = await (
            request.ReadOnly ? client.QueryAsync([operation], cancelled) : client.SubmitAsync([operation], cancelled)
        );
        var result = PbftOperationException.ThrowUnlessDone(outcome.Results[0]);
        return TypedResults.Ok(
            new OperationAnswer
            {
                Answer = request.Command is null ? null : JsonElement.Parse(result.Span),
                Result = request.Command is null ? result : null,
                View = outcome.View.Number,
                Sequence = outcome.Sequence.Value,
                Replicas = outcome.Replicas.ToIndexes(),
            }
        );
    }
}
