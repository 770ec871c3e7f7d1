using System.Net;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Configuration.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// An ASP.NET Core application can host the PBFT endpoints beside its own, in a local cluster, an Orleans cluster and a
/// federation.
/// </summary>
public sealed class OwnHostTests : IAsyncDisposable
{
    private const string Token = "the-operators-token";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-own-host-");
    private readonly MemberFolders _members = new(LinkedCluster.FreeAddresses(4));
    private readonly List<WebApplication> _apps = [];
    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pbft_endpoints_are_guarded_and_the_applications_endpoints_are_not()
    {
        var app = await StartAsync(static silo =>
            silo.UseSingleSiloClustering().AddPbftLocalCluster().AddPbftEndpoints("http://127.0.0.1:0")
        );
        var payment = new { value = "5" };

        // The PBFT endpoints' JSON options would reject this body, so they must not apply to the application.
        using var own = await _http.PostAsJsonAsync(
            $"{app.Urls.Single()}/echo",
            new
            {
                account = "bob",
                cents = "7",
                unknown = 1,
            },
            Cancelled
        );
        using var stranger = await _http.PutAsJsonAsync($"{Ours(app)}/v1/kv/alice", payment, Cancelled);
        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        using var paid = await _http.PutAsJsonAsync($"{Ours(app)}/v1/kv/alice", payment, Cancelled);
        await using var client = await PbftClient.ConnectAsync(new() { Endpoints = [new(Ours(app))] }, Cancelled);

        Assert.Equal(new("bob", 7), await own.Content.ReadFromJsonAsync<Entry>(Cancelled));
        Assert.False(own.Headers.Contains("Content-Security-Policy"));
        Assert.Equal((HttpStatusCode.Unauthorized, HttpStatusCode.OK), (stranger.StatusCode, paid.StatusCode));
        Assert.Equal("5", $"{await new KeyValueClient(client).GetAsync("alice", cancellationToken: Cancelled)}");
        Assert.Contains(
            "<title>OrleansPbft",
            await _http.GetStringAsync(Ours(app), Cancelled),
            StringComparison.Ordinal
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_with_another_service_accepts_operations_but_has_no_key_value_api()
    {
        var app = await StartAsync(static silo =>
            silo.UseSingleSiloClustering()
                .AddPbftLocalCluster()
                .AddService<NondeterministicStore>()
                .AddPbftEndpoints("http://127.0.0.1:0")
        );
        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        await using var client = await PbftClient.ConnectAsync(new() { Endpoints = [new(Ours(app))] }, Cancelled);

        using var store = await _http.GetAsync($"{Ours(app)}/v1/kv/a", Cancelled);
        var malformed = await client.SubmitAsync([new byte[] { 0xCF }], Cancelled);

        var problem = await store.Content.ReadFromJsonAsync<JsonElement>(Cancelled);
        Assert.Equal((404, "other-service"), ((int)store.StatusCode, problem.GetProperty("code").GetString()));
        Assert.Equal(OrleansPbft.ExecutionStatus.Rejected, malformed.Results[0].Status);
        Assert.Equal([nameof(NondeterministicStore)], client.Cluster.Services);
        Assert.Contains(
            "The benchmark needs a key-value store, and this cluster replicates NondeterministicStore.",
            new ClientConsole.Bench.BenchOptions().Problems(client.Cluster)
        );
    }

    /// <summary>Otherwise a large proposal on a slow link would exceed the link's time-out at every attempt.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_longer_request_timeout_gives_the_links_more_time()
    {
        var patience = TimeSpan.FromSeconds(40);

        var app = await StartAsync(silo =>
            silo.UseSingleSiloClustering()
                .AddPbftFederationMember(_members[0], pbft =>
                    pbft.Protocol = pbft.Protocol with { RequestTimeout = patience }
                )
                .AddPbftEndpoints("http://127.0.0.1:0")
        );

        Assert.Equal(patience, app.Services.GetRequiredService<IOptions<ReplicaLinkOptions>>().Value.MaxSilence);
    }

    /// <summary>
    /// The endpoints have a service container of their own. If it made a second instance of one of the silo's services,
    /// the two would not see each other's state.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_member_reaches_its_own_port_and_shares_its_services_with_the_endpoints()
    {
        var app = await StartAsync(silo =>
            silo.UseSingleSiloClustering().AddPbftFederationMember(_members[0]).AddPbftEndpoints("http://127.0.0.1:0")
        );
        var (silo, endpoints) = (app.Services, ServerOf(app).Services);
        var folder = silo.GetRequiredService<ReplicaFolder>();
        var self = folder.File.Current.Members.Single(member => member.Name == folder.Member);

        Assert.DoesNotContain(typeof(EndpointServer).Assembly.GetTypes(), type =>
            !type.ContainsGenericParameters
            && endpoints.GetService(type) is { } theirs
            && silo.GetService(type) is { } ours
            && !ReferenceEquals(theirs, ours)
        );
        var askSelf = EpochSources.OfMember(
            self,
            folder.Certificate,
            silo.GetRequiredService<MemberDialer>().DialAsync
        );
        Assert.Empty(await askSelf(from: 0, Cancelled).InTime()); // no epoch has ended yet
    }

    /// <summary>Asks every endpoint with each of its methods, so a new one is tested as soon as it exists.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false, "")]
    [InlineData(false, Token, Traits = ["Category", "Nightly"])]
    [InlineData(true, "", Traits = ["Category", "Nightly"])]
    public async Task Only_the_endpoints_for_clients_probes_and_browsers_are_open_to_non_operators(
        bool isFederation,
        string token
    )
    {
        var app = await StartAsync(
            silo =>
                _ = isFederation
                    ? silo.UseSingleSiloClustering()
                        .AddPbftFederationMember(_members[0])
                        .AddPbftEndpoints("http://127.0.0.1:0")
                    : silo.UseSingleSiloClustering().AddPbftLocalCluster().AddPbftEndpoints("http://127.0.0.1:0"),
            token
        );
        var open = new SortedSet<string>(StringComparer.Ordinal);
        var refused = new List<string>();

        foreach (var endpoint in ServerOf(app).Endpoints.OfType<RouteEndpoint>())
        {
            var route = endpoint.RoutePattern.RawText!;
            var path = string.Join('/', route.Split('/').Select(static part => part.StartsWith('{') ? "0" : part));
            foreach (var method in endpoint.Metadata.GetMetadata<IHttpMethodMetadata>()?.HttpMethods ?? ["GET"])
            {
                using var request = new HttpRequestMessage(new(method), Ours(app) + path);
                using var answer = await _http.SendAsync(request, Cancelled);
                if (
                    (await answer.Content.ReadAsStringAsync(Cancelled)).Contains(
                        "\"code\":\"token-required\"",
                        StringComparison.Ordinal
                    )
                )
                    refused.Add($"{method} {route}");
                else
                    open.Add(Path.GetExtension(route) is ".js" or ".css" or ".svg" ? "/" : route);
            }
        }

        Assert.Equal(isFederation, open.Remove("/pbft/v1/client")); // it only refers clients to the federation's port
        Assert.Equal(["/", "/health/live", "/health/ready", "/v1/cluster", "/v1/epochs"], open);
        Assert.Contains("GET /v1/kv/{key}", refused);
        Assert.Equal(isFederation, refused.Contains("GET /v1/links"));
    }

    /// <summary>Fails if an endpoint needs a service that <see cref="EndpointServer"/> does not share.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_endpoint_can_resolve_its_injected_services()
    {
        var app = await StartAsync(static silo =>
            silo.UseSingleSiloClustering()
                .AddPbftLocalCluster(static options => options.FaultInjection.Enabled = true)
                .AddPbftEndpoints("http://127.0.0.1:0")
        );
        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        var paths = (await _http.GetFromJsonAsync<JsonElement>($"{Ours(app)}/openapi/v1.json", Cancelled))
            .GetProperty("paths")
            .EnumerateObject()
            .Select(static path => path.Name + RequiredQueryOf(path.Value));

        Assert.Contains("/v1/status", paths);
        foreach (var path in paths.Append("/health/ready"))
        {
            using var answer = await _http.GetAsync(
                Ours(app) + path.Replace("{id}", "0", StringComparison.Ordinal),
                Cancelled
            );
            Assert.True(
                answer.StatusCode is HttpStatusCode.OK or HttpStatusCode.NotFound or HttpStatusCode.MethodNotAllowed,
                $"{path}: {answer.StatusCode}"
            );
        }

        static QueryString RequiredQueryOf(JsonElement path) =>
            path.TryGetProperty("get", out var read) && read.TryGetProperty("parameters", out var parameters)
                ? QueryString.Create(
                    from parameter in parameters.EnumerateArray()
                    where
                        parameter.GetProperty("in").ValueEquals("query") && parameter.TryGetProperty("required", out _)
                    select KeyValuePair.Create(parameter.GetProperty("name").GetString()!, (string?)"a")
                )
                : default;
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task In_an_orleans_cluster_a_client_names_the_operation_that_is_not_deterministic()
    {
        var apps = await StartFourAsync(
            (silo, folder, port) =>
                silo.UseFileClustering(Path.Combine(_folder.FullName, "silos.json"), "dice", port, gatewayPort: 0)
                    .AddPbftOrleansClusterMember(folder)
                    .AddPbftEndpoints()
        );
        await using var client = await PbftClient.ConnectAsync(
            new() { Endpoints = [new(Ours(apps[2]))], RequestTimeout = SafetyNet.Limit },
            Cancelled
        );

        var failure = await Assert.ThrowsAsync<PbftFaultyClusterException>(() =>
            client.SubmitAsync(NondeterministicStore.SecondDiffers, Cancelled)
        );

        Assert.Contains("different answers to operation 2 ", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task In_a_federation_only_the_operation_that_is_not_deterministic_fails()
    {
        var apps = await StartFourAsync(
            static (silo, folder, _) => silo.UseSingleSiloClustering().AddPbftFederationMember(folder)
        );
        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);

        using var same = await _http.PutAsJsonAsync($"{Ours(apps[2])}/v1/kv/a", new { value = "one" }, Cancelled);
        using var rolled = await _http.PutAsJsonAsync($"{Ours(apps[2])}/v1/kv/a", new { value = "roll" }, Cancelled);

        Assert.Equal((HttpStatusCode.OK, HttpStatusCode.ServiceUnavailable), (same.StatusCode, rolled.StatusCode));
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await Task.WhenAll(_apps.Select(static app => app.StopAsync()));
        foreach (var app in _apps)
            await app.DisposeAsync();
        _members.Dispose();
        _folder.Delete(recursive: true);
    }

    private static EndpointServer ServerOf(WebApplication app) =>
        app.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single();

    private static string Ours(WebApplication app) => ServerOf(app).Urls.First();

    private async Task<WebApplication> StartAsync(Action<ISiloBuilder> configure, string token = Token)
    {
        // Use another content root, so that the console's appsettings.json is not loaded.
        var builder = WebApplication.CreateBuilder(new WebApplicationOptions { ContentRootPath = _folder.FullName });
        builder.Configuration.AddInMemoryCollection([
            new("Pbft:Http:Token", token),
            new("Pbft:ClientTimeout", $"{SafetyNet.Limit}"),
        ]);
        builder.Configuration.Sources.Insert(
            0,
            new MemoryConfigurationSource { InitialData = [new("Urls", "http://127.0.0.1:0")] }
        );
        builder.Logging.ClearProviders();
        builder.UseOrleans(silo =>
        {
            configure(silo.UseSmallDirectoryCache());
            silo.DefaultToMemory();
        });
        var app = builder.Build();
        _apps.Add(app);
        app.MapPost("/echo", static (Entry entry) => entry);
        await app.StartAsync(Cancelled);
        return app;
    }

    /// <summary>
    /// Writes the folders of four replicas of <see cref="NondeterministicStore"/>, and starts an application with each
    /// folder and its port. The service runs after ordering, like a built-in service that has a bug.
    /// </summary>
    private async Task<WebApplication[]> StartFourAsync(Func<ISiloBuilder, string, int, ISiloBuilder> configure)
    {
        var addresses = LinkedCluster.FreeAddresses(8);
        var root = Path.Combine(_folder.FullName, "cluster");
        var made = await ConsoleRun.OfAsync([
            .. $"keys init --service {nameof(KeyValueStore)} --access open".Split(' '),
            .. addresses[..4].SelectMany(static address => new[] { "--address", $"{address}" }),
            "--out",
            root,
        ]);
        Assert.Equal("", made.Errors);
        return await Task.WhenAll(
            addresses[..4]
                .Select(
                    (address, i) =>
                    {
                        var folder = Path.Combine(root, $"replica-{i}");
                        // These settings apply to the PBFT endpoints, not to the application's.
                        File.WriteAllText(
                            Path.Combine(folder, ConfigFolder.Settings),
                            $$"""{ "Urls": "http://{{addresses[4 + i]}}" }"""
                        );
                        return StartAsync(silo =>
                            configure(silo, folder, address.Port)
                                .Services.AddSingleton(
                                    new ServiceRegistration(
                                        nameof(KeyValueStore),
                                        static _ => new NondeterministicStore()
                                    )
                                )
                        );
                    }
                )
        );
    }

    private sealed record Entry(string Account, long Cents);
}
