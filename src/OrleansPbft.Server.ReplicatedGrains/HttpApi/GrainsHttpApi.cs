using System.Text.Json.Serialization;
using static OrleansPbft.Server.ApiSchemas;

namespace OrleansPbft.Server;

/// <summary>Adds the grains, their quarantines, the outbox and the relay to the <see cref="HttpApi"/>.</summary>
internal static class GrainsHttpApi
{
    private const string RelayPath = "/v1/relay";

    extension(SiloServices silo)
    {
        public GrainClasses GrainClasses => silo.Container.GetRequiredService<GrainClasses>();

        public GrainMonitor GrainMonitor => silo.Container.GetRequiredService<GrainMonitor>();

        public OutboxWorker Outbox => silo.Container.GetRequiredService<OutboxWorker>();
    }

    public static void Add(IServiceCollection server)
    {
        server.ConfigureHttpJsonOptions(static json =>
        {
            json.SerializerOptions.TypeInfoResolverChain.Insert(0, GrainsJson.Default);
            json.SerializerOptions.Converters.Add(new CallBodyJson());
        });
        server.AddProblemDetails(static problems => problems.CustomizeProblemDetails += ExplainMediaType);
        server.AddOpenApi("v1", static openApi => openApi.AddDocumentTransformer(
                static (document, context, _) =>
                {
                    Complete(document.Components!.Schemas!);
                    var services = context.ApplicationServices;
                    if (services.GetService<GrainsDocument>() is { } own)
                        own.Complete(document);
                    else
                        new GrainOperations(document).Add(services.GetRequiredService<SiloServices>().GrainClasses.All);
                    return Task.CompletedTask;
                }
            ));
    }

    public static void Map(IEndpointRouteBuilder api)
    {
        var clients = api.ServiceProvider.GetRequiredService<SiloServices>().Clients;
        api.MapGrainsApi();
        api.MapGrainHistoryApi();
        api.MapOutboxApi();
        api.MapFailedWorkApi();
        api.MapDelete(QuarantineDocument.Path, EndQuarantine)
            .WithTags("Cluster")
            .Produces(StatusCodes.Status204NoContent)
            .ProducesProblem(StatusCodes.Status404NotFound)
            .WithSummary("Ends this silo's quarantines of a method, such as Account.Deposit. The status lists them.");
        RelayApi
            .Map(api, RelayPath, () => new CallRelay(clients.Application.Client))
            .AllowApplication()
            .WithMetadata(OperationLimiter.Marker)
            .AddEndpointFilter(GrainsApi.RequireGrainsAsync)
            .AddEndpointFilter(LedgerApi.RequireLedgerAsync);
    }

    private static IResult EndQuarantine(string method, SiloServices silo) =>
        silo.Quarantine.End(method)
            ? TypedResults.NoContent()
            : ProblemMapper.Answer(
                StatusCodes.Status404NotFound,
                "not-found",
                "This silo has no such method in quarantine. Give the class and the method as 'pbft status' shows them, such as Account.Deposit."
            );

    private static void ExplainMediaType(ProblemDetailsContext context)
    {
        if (
            context.ProblemDetails.Status == StatusCodes.Status415UnsupportedMediaType
            && context.HttpContext.Request.Path.StartsWithSegments(
                RelayPath,
                StringComparison.OrdinalIgnoreCase,
                out var rest
            )
            && rest.Value is null or "" or "/"
        )
            context.ProblemDetails.Detail = RelayApi.WrongMediaType;
    }

    /// <inheritdoc cref="ApiSchemas.Complete"/>
    private static void Complete(IDictionary<string, IOpenApiSchema> schemas)
    {
        var text = ScalarOf(typeof(string));
        schemas[nameof(EventPosition)] = ScalarOf(typeof(string));
        schemas[nameof(HistoryEvent)].Properties!["data"] = new OpenApiSchema();
        schemas[nameof(HistoryChange)].Properties!["key"] = new OpenApiSchema();
        schemas[nameof(HistoryChange)].Properties!["value"] = new OpenApiSchema();
        schemas[nameof(CallIdOutcome)].Properties!["result"] = OrNull(new OpenApiSchema());
        schemas[nameof(StateEntry)].Properties!["state"] = new OpenApiSchema();
        schemas[nameof(OperationAnswer)].Properties!["answer"] = OrNull(new OpenApiSchema());
        schemas[nameof(GrainCall)] = ObjectOf([
            new("grain", text),
            new("key", text),
            new("call", text),
            new("args", ArrayOf(new OpenApiSchema())),
            new("id", OrAbsent(ScalarOf(typeof(string))), IsRequired: false),
        ]);
    }
}

/// <summary>Reads and writes the JSON of the grains' routes.</summary>
[JsonSerializable(typeof(CallerDocument))]
[JsonSerializable(typeof(CallIdOutcome))]
[JsonSerializable(typeof(FoundOutcome[]))]
[JsonSerializable(typeof(StatePage))]
[JsonSerializable(typeof(MethodDocument[]))]
[JsonSerializable(typeof(GrainCall))]
[JsonSerializable(typeof(GrainContract[]))]
[JsonSerializable(typeof(GrainOperationTrace[]))]
[JsonSerializable(typeof(MethodProfile))]
[JsonSerializable(typeof(IndexPage))]
[JsonSerializable(typeof(IndexStatus[]))]
[JsonSerializable(typeof(KeyPage))]
[JsonSerializable(typeof(MigrationStatus))]
internal sealed partial class GrainsJson : JsonSerializerContext;
