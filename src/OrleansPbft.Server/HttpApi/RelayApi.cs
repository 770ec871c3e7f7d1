using System.Text;
using System.Text.Json.Serialization;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <param name="Relay">The id that a signed call must name.</param>
internal sealed record RelayDocument([property: JsonPropertyName("relay")] string Relay);

/// <summary>Serves an <see cref="ICallRelay"/>. It needs no middleware, because it also runs in applications' servers.</summary>
internal static class RelayApi
{
    public const string Path = "/v1/relay";
    public const string WrongMediaType =
        $"The body must be the token of a signed call. Send it with Content-Type: {SignedCall.MediaType}.";

    public static void MapRelayApi(this IEndpointRouteBuilder endpoints, SiloServices silo) =>
        Map(endpoints, Path, () => new CallRelay(silo.Clients.Application.Client, silo.Clients.ApplicationKey.ClientId))
            .AllowApplication()
            .WithMetadata(OperationLimiter.Marker)
            .AddEndpointFilter(GrainsApi.RequireGrainsAsync)
            .AddEndpointFilter(LedgerApi.RequireLedgerAsync);

    /// <param name="create">Is called at the first request, when the host has its connection.</param>
    public static RouteGroupBuilder Map(IEndpointRouteBuilder endpoints, string pattern, Func<ICallRelay> create)
    {
        var relay = new Lazy<ICallRelay>(create, LazyThreadSafetyMode.PublicationOnly);
        var routes = endpoints.MapGroup(pattern).WithTags("Signed calls");
        routes.AddEndpointFilter(
            async (invocation, next) =>
            {
                try
                {
                    return await next(invocation);
                }
                catch (NotSupportedException noLedger) when (!relay.IsValueCreated)
                {
                    return ProblemMapper.Answer(StatusCodes.Status404NotFound, "no-ledger", noLedger.Message);
                }
            }
        );
        routes
            .MapGet("", async (CancellationToken cancelled) =>
                TypedResults.Ok(new RelayDocument($"{await relay.Value.GetIdAsync(cancelled)}"))
            )
            .WithSummary("The id of this relay, which a signed call must name.");
        routes
            .MapPost("", (HttpRequest request, CancellationToken cancelled) =>
                SendAsync(relay.Value, request, cancelled)
            )
            .Accepts<string>(SignedCall.MediaType)
            .Produces<string>(contentType: "text/plain")
            .ProducesProblem(StatusCodes.Status403Forbidden)
            .ProducesOrderingProblems()
            .WithSummary(
                "Relays a call that a user has signed as a JWS, and returns its receipt. Only that tells the outcome."
            );
        return routes;
    }

    private static async Task<IResult> SendAsync(ICallRelay relay, HttpRequest request, CancellationToken cancelled)
    {
        var body = (await request.BodyReader.ReadAtLeastAsync(SignedCall.MaxBytes + 1, cancelled)).Buffer;
        var token = body.Length <= SignedCall.MaxBytes ? Encoding.UTF8.GetString(body) : null;
        request.BodyReader.AdvanceTo(body.End);
        if (token is null)
            return ProblemMapper.Answer(
                StatusCodes.Status413PayloadTooLarge,
                "too-large",
                $"A signed call may have {SignedCall.MaxBytes} bytes."
            );
        try
        {
            return TypedResults.Text(await relay.SendAsync(token, cancelled), "text/plain; charset=utf-8");
        }
        catch (PbftException failure)
        {
            return ProblemMapper.Answer(
                (failure as PbftRefusedException)?.Status ?? StatusCodes.Status503ServiceUnavailable,
                failure.Code,
                failure.Message
            );
        }
    }
}
