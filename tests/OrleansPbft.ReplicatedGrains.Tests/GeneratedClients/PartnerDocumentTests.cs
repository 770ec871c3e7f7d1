using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Serialization.Configuration;
using OrleansPbft.Server;

namespace OrleansPbft.ReplicatedGrains.Tests.GeneratedClients;

/// <summary>The document of only the grains is made without a silo, and a client from it reads a real silo without losing a digit.</summary>
[Trait("Category", "Long")]
public sealed class PartnerDocumentTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_generated_client_has_typed_states_entries_and_errors()
    {
        await using var services = new ServiceCollection()
            .AddPbftSerializer()
            .Configure<TypeManifestOptions>(static types =>
                types.InterfaceImplementations.UnionWith([typeof(OrderBook), typeof(Hosting.Contract)]) // which is private
            )
            .BuildServiceProvider();
        var json = await GrainsDocument.CreateAsync(new GrainClasses(GrainsModule.TypesIn(services), services).All);
        var document = JsonElement.Parse(json);
        var paths = document.GetProperty("paths");
        Assert.Equal(
            "caller outcome OrderBook/indexes/LastId OrderBook/events OrderBook/Attach OrderBook/Close OrderBook/File OrderBook/keys OrderBook/state OrderBook/states OrderBook/indexes/LastId/states OrderBook/entries/orders OrderBook/entries/prices"
                .Split(' ')
                .Order(),
            paths.EnumerateObject().Select(static path => path.Name["/v1/grains/".Length..]).Order()
        );
        Assert.Equal(
            """[["clerk","boss"]]""",
            JsonSerializer.Serialize(
                paths.GetProperty("/v1/grains/OrderBook/Close").GetProperty("post").GetProperty("x-roles")
            )
        );
        Assert.DoesNotContain(nameof(PutRequest), json, StringComparison.Ordinal);
        Assert.Contains("OrderBookEventCash", json, StringComparison.Ordinal);

        var project = GeneratedClientTests.TypeScript;
        await File.WriteAllTextAsync(project.PathOf("api.partner.json"), json, Cancelled);
        await GeneratedClientTests.RunNodeAsync(
            "node_modules/openapi-typescript/bin/cli.js",
            [project.PathOf("api.partner.json"), "--output", project.PathOf("api.partner.d.ts")]
        );
        await GeneratedClientTests.RunNodeAsync(
            GeneratedClientTests.Compiler,
            ["--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", project.PathOf("partner.ts")]
        );
        using var silo = await HostTests.StartAsync(typeof(OrderBook), add: static silo =>
            silo.AddPbftEndpoints("http://127.0.0.1:0")
        );
        var address = silo.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single().Urls.First();

        Assert.Equal(
            """
            state: 9007199254740993 0.3333333333333333333333333333 1
            entry: 9007199254740993 18446744073709551615 true
            prices: 0.3333333333333333333333333333
            found: book 0.3333333333333333333333333333
            error: rejected 9007199254740993
            without the role: forbidden
            copy: true
            file: true

            """,
            await GeneratedClientTests.RunNodeAsync("partner.js", [address])
        );
        await silo.StopAsync(Cancelled);
    }
}
