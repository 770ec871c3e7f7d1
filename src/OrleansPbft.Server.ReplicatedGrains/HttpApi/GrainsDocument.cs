using Microsoft.AspNetCore.OpenApi;

namespace OrleansPbft.Server;

/// <summary>The OpenAPI document of only an application's grains, for its partners.</summary>
/// <remarks>It is derived from the real routes, in a web server that never starts. So it cannot differ from what a silo serves.</remarks>
internal sealed class GrainsDocument(IReadOnlyList<GrainClass> classes)
{
    private const string SchemaPath = "#/components/schemas/";

    private static readonly string[] CommonPaths = ["/v1/grains/caller", "/v1/grains/outcome"];

    public static async Task<string> CreateAsync(IReadOnlyList<GrainClass> classes)
    {
        var builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = AppContext.BaseDirectory });
        builder.WebHost.UseKestrelCore();
        builder.Services.AddRouting().AddSingleton(new GrainsDocument(classes));
        builder.Services.AddSingleton<SiloServices>(static _ =>
            throw new InvalidOperationException("No handler runs here.")
        );
        builder.AddHttpApi(new(), isFederation: true); // which leaves the ports alone
        await using var server = builder.Build();
        server.MapKeyValueApi(); // the transformers complete its schemas too
        server.MapGrainsApi();
        server.MapGrainHistoryApi();
        server.UseRouting().UseEndpoints(static _ => { }); // publishes the routes, as a start would
        var document = await server
            .Services.GetRequiredKeyedService<IOpenApiDocumentProvider>("v1")
            .GetOpenApiDocumentAsync();
        var json = JsonNode.Parse(await document.SerializeAsJsonAsync(OpenApiSpecVersion.OpenApi3_1))!;
        RemoveUnusedSchemas(json);
        return json.ToJsonString(
                new()
                {
                    WriteIndented = true,
                    NewLine = "\n",
                    MaxDepth = 1024,
                }
            ) + '\n';
    }

    /// <summary>Replaces the general paths with those of each grain type.</summary>
    public void Complete(OpenApiDocument document)
    {
        var general = document.Paths.Keys.Except(CommonPaths).ToList();
        new GrainOperations(document) { IsForPartners = true }.Add(classes);
        general.ForEach(path => document.Paths.Remove(path));
        document.Info.Title = "Replicated grains";
        document.Info.Description = "A number that a double cannot hold is a string, in both directions.";
        document.Servers = null;
        document.Tags = document
            .Paths.Values.SelectMany(static path => path.Operations!.Values)
            .SelectMany(static operation => operation.Tags!)
            .Select(static tag => tag.Name)
            .Distinct()
            .Select(static name => new OpenApiTag { Name = name })
            .ToHashSet();
    }

    private static void RemoveUnusedSchemas(JsonNode document)
    {
        var schemas = document["components"]!["schemas"]!.AsObject();
        HashSet<string> used = [];
        Stack<JsonNode?> open = new([document["paths"]]);
        while (open.TryPop(out var node))
        {
            IEnumerable<JsonNode?> next = node switch
            {
                JsonObject members => members.Select(static member => member.Value),
                JsonArray elements => elements,
                // A discriminator's mapping refers to schemas without a $ref.
                JsonValue value
                    when value.TryGetValue(out string? text)
                        && text.StartsWith(SchemaPath, StringComparison.Ordinal)
                        && used.Add(text[SchemaPath.Length..]) => [schemas[text[SchemaPath.Length..]]],
                _ => [],
            };
            foreach (var child in next)
                open.Push(child);
        }

        foreach (var unused in schemas.Select(static schema => schema.Key).Except(used).ToList())
            schemas.Remove(unused);
    }
}
