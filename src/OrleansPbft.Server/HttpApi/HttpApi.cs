using Microsoft.AspNetCore.Http.Metadata;
using Microsoft.AspNetCore.OpenApi;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace OrleansPbft.Server;

/// <summary>Adds the HTTP API to the host, with JSON, problem details for every error (RFC 9457), OpenAPI and health checks.</summary>
internal static class HttpApi
{
    public const string OpenApiPath = "/openapi/v1.json";
    public const string LivePath = "/health/live";
    public const string ReadyPath = "/health/ready";

    /// <summary>
    /// A character takes up to nine bytes in a URL, so a key takes up to 9 KiB. The longest query has a grain's key,
    /// three bounds of a collection's key, and a cursor.
    /// </summary>
    public const int MaxRequestLineBytes = 48 << 10;

    /// <summary>The longest refused body that the server still reads to its end. A longer one closes the connection.</summary>
    private const long MaxDiscardedBytes = 16 << 20;

    /// <summary>
    /// How many bytes the server reads ahead on a connection. Unauthenticated callers can fill this buffer on every
    /// connection, so it is small, but the longest request line or header must fit.
    /// </summary>
    private const int MaxReadAheadBytes = 64 << 10;

    private static readonly TimeSpan HeadersTimeout = TimeSpan.FromSeconds(10);

    public static void AddHttpApi(this WebApplicationBuilder builder, HttpOptions http, bool isFederation)
    {
        var services = builder.Services;
        // In a federation, FederationSetup limits the connections of each endpoint separately.
        builder.LimitConnections(http, onAllEndpoints: !isFederation);
        services.ConfigureHttpJsonOptions(static json =>
        {
            json.SerializerOptions.TypeInfoResolverChain.Insert(0, ApiJson.Default);
            json.SerializerOptions.TypeInfoResolverChain.Insert(1, StatusJson.Default);
            json.SerializerOptions.TypeInfoResolverChain.Insert(2, FaultJson.Default);
            json.SerializerOptions.TypeInfoResolverChain.Insert(3, TraceJson.Default);
            json.SerializerOptions.Converters.Add(new PortableJsonConverter());
            json.SerializerOptions.DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull;
            // Reject unknown properties. Ignoring a misspelt "ifVersion" would turn a conditional write into an
            // unconditional write.
            json.SerializerOptions.UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow;
            json.SerializerOptions.AllowDuplicateProperties = false;
            json.SerializerOptions.NumberHandling = JsonNumberHandling.Strict;
            json.SerializerOptions.RespectNullableAnnotations = true;
            json.SerializerOptions.RespectRequiredConstructorParameters = true;
        });
        // Throw on a malformed request, so that the exception handler can put the reason into the response.
        services.Configure<RouteHandlerOptions>(static routes => routes.ThrowOnBadRequest = true);
        services.AddProblemDetails(static problems => problems.CustomizeProblemDetails = ProblemMapper.Complete);
        services.AddExceptionHandler<ProblemMapper>().AddSingleton<IProblemDetailsWriter, ProblemMapper>();
        // Generators of clients, such as NSwag and openapi-typescript, do not promise to read the default version 3.2.
        services.Configure<OpenApiOptions>("v1", static openApi =>
            openApi.OpenApiVersion = OpenApiSpecVersion.OpenApi3_1
        );
        services.AddOpenApi("v1", static openApi => openApi
                .AddOperationTransformer(RequestGuard.DescribeAsync)
                .AddOperationTransformer(DescribeInputsAsync)
                .AddDocumentTransformer(
                    static (document, _, _) =>
                    {
                        document.Info.Title = "OrleansPbft";
                        document.Info.Version = ProductVersion.Text;
                        document.Info.Description =
                            "A replicated service that stays correct even if f of n = 3f + 1 replicas are faulty. Every answer names the replicas that agreed on it.";
                        RequestGuard.DescribeTokens(document);
                        ApiSchemas.Complete(document.Components!.Schemas!);
                        return Task.CompletedTask;
                    }
                ));
        IGrainsModule.Deployed?.AddHttpApi(services);
        services.AddHealthChecks().AddPbft();
        services.AddSingleton<IStartupFilter, HeadRequests>();
        services.AddSingleton(_ => new OperationLimiter(http.MaxOperationsInFlight));
        services.AddSingleton<EventStreams>().AddSingleton<OperatorLog>().AddHostedService<TokenFileWatcher>();
        services.AddSingleton<SignInCodes>().AddHostedService<TokenPublisher>();
        services.AddHostedService(static provider => provider.GetRequiredService<OperatorLog>());
    }

    public static void MapHttpApi(this WebApplication app, SiloServices silo)
    {
        app.UseExceptionHandler();
        app.UseStatusCodePages();
        app.Use(RefuseTooLargeAsync);
        app.Use(app.Services.GetRequiredService<OperationLimiter>().ServeAsync);
        app.MapOpenApi("/openapi/{documentName}.json")
            .AllowApplication()
            .AddEndpointFilter(
                static (call, next) => // ASP.NET Core would refuse another name in plain text
                    call.HttpContext.Request.Path == OpenApiPath ? next(call) : new(TypedResults.NotFound())
            );
        app.MapHealthApi();
        var api = InputGuard.AddTo(app.MapGroup("")).WithMetadata(new BodyLimit(silo.Epochs));
        api.MapClusterApi(silo.Links);
        api.MapSignInApi();
        api.MapMembersApi();
        api.MapFaultApi();
        api.MapTracesApi();
        api.MapEventsApi();
        api.MapLiveApi();
        api.MapKeyValueApi();
        IGrainsModule.Deployed?.MapHttpApi(api);
        api.MapLedgerApi();
    }

    /// <summary>
    /// Limits the number, idle time and buffer size of a server's connections, which anybody can open without
    /// authentication.
    /// </summary>
    public static void LimitConnections(this WebApplicationBuilder builder, HttpOptions http, bool onAllEndpoints)
    {
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            if (onAllEndpoints)
            {
                var addresses = builder.Configuration[WebHostDefaults.ServerUrlsKey]?.Split(';').Length ?? 1;
                var maxConnections = OpenFileBudget.Fit(kestrel, http.MaxConnections, addresses);
                kestrel.ConfigureEndpointDefaults(endpoint => endpoint.UsePbftPlaces(maxConnections));
            }

            kestrel.Limits.MaxRequestLineSize = MaxRequestLineBytes;
            kestrel.Limits.RequestHeadersTimeout = HeadersTimeout;
            kestrel.Limits.KeepAliveTimeout = http.KeepAliveTimeout;
        });
        builder.Services.AddSingleton<IHttpContextFactory, HostDecodingContextFactory>();
        builder.Services.Configure<SocketTransportOptions>(static sockets =>
            sockets.MaxReadBufferSize = MaxReadAheadBytes
        );
    }

    /// <summary>
    /// Returns the limit for an HTTP body, given the limit for the binary PBFT request that is made from it. Base64
    /// makes data a third longer, and JSON escapes even more.
    /// </summary>
    internal static long MaxBodyBytes(int maxRequestBytes) => (2L * maxRequestBytes) + (64 << 10);

    /// <summary>Adds the inputs that are not parameters of a route's handler to its description.</summary>
    private static Task DescribeInputsAsync(
        OpenApiOperation operation,
        OpenApiOperationTransformerContext context,
        CancellationToken _
    )
    {
        foreach (var input in context.Description.ActionDescriptor.EndpointMetadata.OfType<HttpInput>())
            (operation.Parameters ??= []).Add(
                new OpenApiParameter
                {
                    Name = input.Name,
                    In = input.IsHeader ? ParameterLocation.Header : ParameterLocation.Query,
                    Description = input.Description,
                    Schema = ApiSchemas.ScalarOf(input.Type),
                }
            );
        return Task.CompletedTask;
    }

    /// <summary>Refuses a body whose declared length is too large, but lets the server read it to its end.</summary>
    /// <remarks>
    /// Otherwise the server would close the connection while the caller is still sending, and the caller might never
    /// see the answer.
    /// </remarks>
    private static Task RefuseTooLargeAsync(HttpContext context, RequestDelegate next)
    {
        var limit = context.Features.Get<IHttpMaxRequestBodySizeFeature>();
        if (
            limit?.MaxRequestBodySize is not { } most
            || context.Request.ContentLength is not { } length
            || length <= most
        )
            return next(context);
        if (length <= MaxDiscardedBytes && !limit.IsReadOnly)
            limit.MaxRequestBodySize = MaxDiscardedBytes;
        return ProblemMapper.WriteAsync(
            context,
            StatusCodes.Status413PayloadTooLarge,
            "too-large",
            ProblemMapper.TooLarge
        );
    }

    /// <summary>
    /// Derives the body limit from the current <c>MaxRequestBytes</c>, which the cluster can raise while the silo runs.
    /// </summary>
    private sealed class BodyLimit(CurrentEpoch epochs) : IRequestSizeLimitMetadata
    {
        public long? MaxRequestBodySize => MaxBodyBytes(epochs.Cluster.Options.MaxRequestBytes);
    }
}
