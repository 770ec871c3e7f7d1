using Microsoft.AspNetCore.OpenApi;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.OpenApi;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Services;

namespace OrleansPbft.Tests.Reference;

/// <summary>The routes of a silo's HTTP API, and its OpenAPI document.</summary>
internal sealed record ServedApi(RouteEndpoint[] Endpoints, OpenApiDocument Document)
{
    private static readonly Lazy<Task<ServedApi>> Member = new(ReadAsync);

    /// <summary>Asks a member of a federation, because it maps the routes of every kind of cluster. All tests share one start.</summary>
    public static Task<ServedApi> OfMemberAsync() => Member.Value;

    private static async Task<ServedApi> ReadAsync()
    {
        var folders = Directory.CreateTempSubdirectory("orleanspbft-api-");
        try
        {
            var founded = TestMembers.Found(["a"], addresses: LinkedCluster.FreeAddresses(1));
            await using var silo = await TestSilo.StartMemberAsync(
                MemberFolder.Make(folders, founded, "a"),
                static builder => builder.AddService<KeyValueStore>()
            );
            var documents = silo.Server.Services.GetRequiredKeyedService<IOpenApiDocumentProvider>("v1");
            return new([.. silo.Server.Endpoints.OfType<RouteEndpoint>()], await documents.GetOpenApiDocumentAsync());
        }
        finally
        {
            folders.Delete(recursive: true);
        }
    }
}
