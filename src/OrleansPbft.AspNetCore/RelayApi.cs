using System.Buffers;
using System.ComponentModel;
using System.Net.Mime;
using System.Text;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Http.HttpResults;
using OrleansPbft.Client;

namespace OrleansPbft.AspNetCore;

internal sealed record RelayDocument(
    [property: JsonPropertyName("relay"), Description("The id that a signed call must name.")] string Relay
);

/// <summary>Serves an <see cref="ICallRelay"/>. It needs no middleware, because it also runs in applications' servers.</summary>
internal static class RelayApi
{
    public const string WrongMediaType =
        $"The body must be the token of a signed call. Send it with Content-Type: {SignedCall.MediaType}.";

    private const int MaxTransferBytes = FileOperation.MaxBytes + 4096; // with its token

    /// <summary>Maps a relay into an application's server, whose routing would answer 405 and 415 without a body.</summary>
    /// <inheritdoc cref="Map"/>
    public static RouteGroupBuilder MapAlone(IEndpointRouteBuilder endpoints, string pattern, Func<ICallRelay> create)
    {
        var all = endpoints.MapGroup(pattern);
        all.Map("", RefuseAsync).WithOrder(int.MaxValue).ExcludeFromDescription();
        InputGuard.AddTo(Map(all, "", create));
        return all;

        static Task RefuseAsync(HttpContext http)
        {
            http.Response.Headers.Allow = "GET, POST";
            var problem = HttpMethods.IsPost(http.Request.Method)
                ? Problem(StatusCodes.Status415UnsupportedMediaType, "malformed", WrongMediaType)
                : Problem(StatusCodes.Status405MethodNotAllowed, "malformed", "A relay allows only GET and POST.");
            return problem.ExecuteAsync(http);
        }
    }

    /// <param name="create">Is called at the first request, when the host has its connection.</param>
    public static RouteGroupBuilder Map(IEndpointRouteBuilder endpoints, string pattern, Func<ICallRelay> create)
    {
        var relay = new Lazy<ICallRelay>(create, LazyThreadSafetyMode.PublicationOnly);
        var routes = endpoints.MapGroup(pattern).WithTags("Signed calls");
        routes.AddEndpointFilter(
            async (invocation, next) =>
            {
                // A filter also runs if a parameter could not be bound, after which ASP.NET Core would send no body.
                if (invocation.HttpContext.Response.StatusCode == StatusCodes.Status400BadRequest)
                    return Problem(StatusCodes.Status400BadRequest, "malformed", "epoch must be a whole number.");
                try
                {
                    return await next(invocation);
                }
                catch (PbftException failure)
                {
                    var status = (failure as PbftRefusedException)?.StatusCode;
                    return Problem(status ?? StatusCodes.Status503ServiceUnavailable, failure.Code, failure.Message);
                }
                catch (BadHttpRequestException unread)
                {
                    var isTooLarge = unread.StatusCode == StatusCodes.Status413PayloadTooLarge;
                    return Problem(unread.StatusCode, isTooLarge ? "too-large" : "malformed", unread.Message);
                }
                catch (NotSupportedException noLedger) when (!relay.IsValueCreated)
                {
                    return Problem(StatusCodes.Status404NotFound, "no-ledger", noLedger.Message);
                }
            }
        );
        routes
            .MapGet("", async (CancellationToken cancelled) =>
                TypedResults.Ok(new RelayDocument($"{await relay.Value.GetIdAsync(cancelled)}"))
            )
            .WithSummary("The id of this relay, which a signed call must name.");
        routes
            .MapPost(
                "",
                (
                    HttpRequest request,
                    [Description("The answer leaves out the certificates that lead to this epoch.")] long? epoch,
                    CancellationToken cancelled
                ) => SendAsync(relay.Value, request, epoch ?? 0, cancelled)
            )
            .Accepts<string>(SignedCall.MediaType)
            .Produces<string>(contentType: "text/plain")
            .ProducesProblem(StatusCodes.Status400BadRequest)
            .ProducesProblem(StatusCodes.Status403Forbidden)
            .ProducesProblem(StatusCodes.Status413PayloadTooLarge)
            .ProducesProblem(StatusCodes.Status422UnprocessableEntity)
            .ProducesProblem(StatusCodes.Status429TooManyRequests)
            .ProducesProblem(StatusCodes.Status503ServiceUnavailable)
            .WithSummary(
                "Relays a call that a user has signed as a JWS, and returns its receipt. Only the receipt proves the outcome."
            );
        routes
            .MapPost("files", async (HttpRequest request, CancellationToken cancelled) =>
            {
                var body = await ReadAsync(request, MaxTransferBytes, "The transfer of a file's chunks", cancelled);
                return TypedResults.Bytes(
                    await relay.Value.TransferAsync(body, cancelled),
                    MediaTypeNames.Application.Octet
                );
            })
            .Accepts<Stream>(MediaTypeNames.Application.Octet)
            .Produces<Stream>(contentType: MediaTypeNames.Application.Octet)
            .ProducesProblem(StatusCodes.Status422UnprocessableEntity)
            .WithSummary("Reads or writes chunks of a file for a user who signs. See 'pbft docs file-format'.");
        return routes;
    }

    public static ProblemHttpResult Problem(int status, string code, string detail) =>
        TypedResults.Problem(detail, statusCode: status, extensions: [new("code", code)]);

    private static async Task<IResult> SendAsync(
        ICallRelay relay,
        HttpRequest request,
        long epoch,
        CancellationToken cancelled
    )
    {
        var token = Encoding.UTF8.GetString(await ReadAsync(request, SignedCall.MaxBytes, "A signed call", cancelled));
        return TypedResults.Text(await relay.SendAsync(token, epoch, cancelled), "text/plain; charset=utf-8");
    }

    private static async Task<byte[]> ReadAsync(
        HttpRequest request,
        int limit,
        string what,
        CancellationToken cancelled
    )
    {
        var body = (await request.BodyReader.ReadAtLeastAsync(limit + 1, cancelled)).Buffer;
        var bytes = body.Length <= limit ? body.ToArray() : null;
        request.BodyReader.AdvanceTo(body.End);
        return bytes
            ?? throw new BadHttpRequestException(
                $"{what} may be at most {limit} bytes long.",
                StatusCodes.Status413PayloadTooLarge
            );
    }
}
