using System.Diagnostics;
using System.Security.Cryptography;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.TestingHost;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.Tracing;

/// <summary>Listeners belong to the whole process, so these tests run while no others do.</summary>
[CollectionDefinition(nameof(RouteTests), DisableParallelization = true)]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1711", Justification = "It is one.")]
public sealed class RouteTestCollection;

/// <summary>A call stays in its caller's trace, and follows its caller's sampling, on every route to every cluster.</summary>
[Collection(nameof(RouteTests))]
[Trait("Category", "Long")]
public sealed class RouteTests : IAsyncLifetime
{
    private const int Replicas = 4;

    // A slow replica may fetch a batch that the others have committed. It then never gets the proposal and its context.
    private const int Quorum = 3;

    private static readonly string[] Phases = ["pre-prepare", "commit", "execute", "reply"];

    private readonly DirectoryInfo _folders = Directory.CreateTempSubdirectory("orleanspbft-traces-");
    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };
    private readonly ECDsa _userKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly Stack<Func<ValueTask>> _stops = [];
    private ExportedSpans _spans = new();

    public interface IOdometer : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Advance();

        [ReadOnly]
        Task<int> Read();
    }

    private static KeyPair Authority => TestMembers.Key("traces/authority");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task In_a_local_cluster()
    {
        var cluster = await DeployAsync(1, silo => silo.AddPbftLocalCluster(static pbft =>
            {
                pbft.Protocol = Patient(pbft.Protocol) with { LedgerMiB = 16 };
                pbft.RoleAuthority = $"{Authority.ClientId}";
            }));
        var silo = cluster.Silos[0].ServiceProvider;
        var routes = await RoutesOfAsync(silo, await ConnectAsync(new() { Endpoints = [new($"{AddressOf(silo)}")] }));

        await CheckAsync([.. routes, .. await RoutesOfAsync(cluster.Client)], hasLeaderGrain: true);

        // In one process, nothing of the context is lost on the way to the replicas.
        var trace = await TraceAsync(routes[0].Write, isWrite: true);
        Assert.All(trace, static span => Assert.Equal(ExportedSpans.TraceState, span.TraceStateString));
        await CheckLinksAsync(routes);
        await CheckMalformedHeadersAsync(AddressOf(silo));
        await CheckStrangersAsync(AddressOf(silo));

        // Without a listener and without a log, ASP.NET Core does not read the header.
        _spans.Dispose();
        _spans = new(withHttp: false);
        using var root = _spans.Begin();
        _http.DefaultRequestHeaders.Add("traceparent", root.Id);
        await CallAsync(_http, AddressOf(silo), "Read");
        Assert.Equal(
            root.SpanId,
            Assert.Single(_spans.OfCalls, static span => span.OperationName == "read").ParentSpanId
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task In_an_Orleans_cluster()
    {
        var (file, started) = (Found(), 0);
        var cluster = await DeployAsync(Replicas, silo =>
            silo.AddPbftOrleansClusterMember(
                MemberFolder.Make(_folders, file, TestMembers.Founders[Interlocked.Increment(ref started) - 1]),
                static pbft => pbft.Protocol = Patient(pbft.Protocol)
            )
        );
        await WaitForProgramAsync([.. cluster.Silos.Select(static silo => silo.ServiceProvider)]);
        var silo = cluster.Silos[1].ServiceProvider;
        var routes = await RoutesOfAsync(silo, await ConnectAsync(new() { Endpoints = [new($"{AddressOf(silo)}")] }));

        await CheckAsync([.. routes, .. await RoutesOfAsync(cluster.Client)], hasLeaderGrain: true);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task In_a_federation()
    {
        var file = Found();
        var members = await Task.WhenAll(TestMembers.Founders.Select(name => StartMemberAsync(file, name)));
        await WaitForProgramAsync(members);
        var folder = ScaleOut.ScaleOutCluster.MakeClientFolder(_folders, file, Authority);
        var routes = await RoutesOfAsync(members[1], await ConnectAsync(new() { Folder = folder }));

        // An Orleans client reaches a federation through a silo of the application, which has no replica.
        var application = await DeployAsync(1, silo => silo.AddPbftClient(client => client.Folder = folder), false);
        var client = Route.Of("an Orleans client", application.Client.GetGrain<IOdometer>("a"));

        await CheckAsync([.. routes, client], hasLeaderGrain: false);
    }

    public ValueTask InitializeAsync() => default;

    public async ValueTask DisposeAsync()
    {
        while (_stops.TryPop(out var stop))
            await stop();
        _spans.Dispose();
        _http.Dispose();
        _userKey.Dispose();
        _folders.Delete(recursive: true);
    }

    private static ProtocolOptions Patient(ProtocolOptions options) =>
        options with
        {
            PrimaryTerm = TimeSpan.FromDays(1),
            SilenceTimeout = SafetyNet.Limit,
            RequestTimeout = SafetyNet.Limit,
            ViewChangeTimeout = options.MaxViewChangeTimeout,
        };

    private static ClusterFile Found() =>
        TestMembers.Found(
            options: new() { Cluster = new(Replicas), LedgerMiB = 16 },
            addresses:
            [
                .. TestMembers.Founders.Select(static _ => new ReplicaAddress("127.0.0.1", TestPorts.Reserve())),
            ],
            service: "Grains",
            hasProgram: false,
            authority: $"domain=bank member=a keys={Authority.ClientId}"
        );

    /// <summary>New members begin a second epoch at once, to record their program.</summary>
    private static Task WaitForProgramAsync(IServiceProvider[] silos) =>
        Poll.UntilAsync(() =>
            silos.All(static silo => silo.GetRequiredService<CurrentEpoch>().Cluster.Info.Epoch == 1)
        );

    private static Uri AddressOf(IServiceProvider silo) =>
        new(
            silo.GetServices<IHostedService>()
                .OfType<EndpointServer>()
                .Single()
                .Urls.First(static url => url.StartsWith("http:", StringComparison.Ordinal))
        );

    private static string Describe(IEnumerable<Activity> spans) =>
        string.Join(", ", spans.Select(static span => span.DisplayName));

    private static void AddGrainAndEndpoints(ISiloBuilder silo) =>
        HostTests.AddGrain(silo.AddPbftEndpoints($"http://127.0.0.1:{TestPorts.Reserve()}"), typeof(Odometer));

    private async Task CheckAsync(Route[] routes, bool hasLeaderGrain)
    {
        foreach (var route in routes)
        {
            var write = await TraceAsync(route.Write, isWrite: true, route.Name);
            string[] expected =
            [
                .. hasLeaderGrain ? ["LeaderGrain order", "LeaderGrain broadcast"] : new[] { "ReplicaGrain order" },
                "ReplicaGrain endorse",
                "Odometer.Advance",
                "ReplicaGrain prepare",
            ];
            Assert.Empty(expected.Except(write.Select(static span => span.DisplayName)));
            if (hasLeaderGrain && route.PassesClientGrain)
                Assert.Contains(write, static span => span.GetTagItem("pbft.grain") is "ClientGrain");
            await TraceAsync(route.Read, isWrite: false, route.Name);

            // Replicas execute in order. So when the sampled write is complete, the dropped calls' spans would be too.
            var earlier = _spans.OfCalls.Select(static span => span.TraceId).ToHashSet();
            using (_spans.Begin(isSampled: false))
            {
                await route.Write();
                await route.Read();
            }

            using (_spans.Begin(isSampled: false))
                await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => route.Write()));
            var sampled = await TraceAsync(route.Write, isWrite: true, route.Name);
            var others = _spans
                .OfCalls.Where(span => span.TraceId != sampled[0].TraceId && !earlier.Contains(span.TraceId))
                .ToArray();
            Assert.True(others is [], $"{route.Name}: callers that are not sampled have caused {Describe(others)}");
        }
    }

    /// <summary>Makes a call in a new trace, and waits until that trace is complete and has no orphan.</summary>
    private async Task<Activity[]> TraceAsync(Func<Task> call, bool isWrite, string route = "")
    {
        var root = _spans.Begin();
        using (root)
            await call();
        var method = isWrite ? "Odometer.Advance" : "Odometer.Read";
        Activity[] trace = [];
        await Poll.UntilNoneAsync(() =>
        {
            trace = _spans.In(root);
            return Task.FromResult(FindMissing() is { } missing ? $"{route}: {missing} in {Describe(trace)}" : null);
        });
        return trace;

        string? FindMissing() =>
            !trace.Any(span => span.DisplayName.EndsWith(method, StringComparison.Ordinal)) ? $"no span of {method}"
            : isWrite && Phases.FirstOrDefault(IsIncomplete) is { } phase ? $"no quorum of {phase}"
            : trace.FirstOrDefault(IsOrphan) is { } orphan ? $"no parent of {orphan.DisplayName}"
            : null;

        bool IsIncomplete(string phase) => trace.Count(span => span.DisplayName == $"ReplicaGrain {phase}") < Quorum;

        bool IsOrphan(Activity span) => span != root && !trace.Any(parent => parent.SpanId == span.ParentSpanId);
    }

    /// <summary>Concurrent calls share requests and batches. Each trace must lead to the phases of its batch.</summary>
    private async Task CheckLinksAsync(Route[] routes)
    {
        var roots = await Task.WhenAll(
            Enumerable
                .Range(0, 4 * routes.Length)
                .Select(async i =>
                {
                    using var root = _spans.Begin();
                    await routes[i % routes.Length].Write();
                    return root;
                })
        );

        await Poll.UntilAsync(() => roots.All(root => LeadsToPhases(root.TraceId)));
        Assert.All(roots, root =>
            Assert.InRange(_spans.In(root).Count(static span => span.OperationName == "Odometer.Advance"), 0, Replicas)
        );
        Assert.Contains(roots, root => !_spans.In(root).Any(static span => span.OperationName == "commit"));

        bool LeadsToPhases(ActivityTraceId trace) =>
            _spans.OfCalls.Any(span =>
                span.TraceId == trace
                && (span.OperationName == "commit" || span.Links.Any(link => LeadsToPhases(link.Context.TraceId)))
            );
    }

    private static async Task CheckMalformedHeadersAsync(Uri silo)
    {
        using var http = new HttpClient(new SocketsHttpHandler { ActivityHeadersPropagator = null });
        string[] headers = ["", "nonsense", "|root.1.", $"00-{new string('0', 32)}-{new string('0', 16)}-01"];
        foreach (var header in headers.Append(new('f', 4096)))
        {
            http.DefaultRequestHeaders.Clear();
            http.DefaultRequestHeaders.TryAddWithoutValidation("traceparent", header);
            await CallAsync(http, silo, "Advance");
        }
    }

    /// <summary>A request for an unknown host is a stranger's, also if that name cannot be decoded.</summary>
    private async Task CheckStrangersAsync(Uri silo)
    {
        using var root = _spans.Begin();
        var (began, sent) = (Stopwatch.GetTimestamp(), 0);

        // A slow machine needs more requests to exceed the limit.
        for (; sent < 2 * Allowed() && Stopwatch.GetElapsedTime(began) < SafetyNet.Limit; sent++)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(silo, "/v1/status"));
            request.Headers.TryAddWithoutValidation("Host", sent % 2 == 0 ? "other.example" : "xn--");
            using var response = await _http.SendAsync(request, Cancelled);
            Assert.Equal(System.Net.HttpStatusCode.MisdirectedRequest, response.StatusCode);
        }

        Assert.InRange(_spans.In(root).Count(static span => span.Kind == ActivityKind.Server), 1, Allowed());

        double Allowed() => Client.TraceSampling.MaxPerSecond * (1 + Stopwatch.GetElapsedTime(began).TotalSeconds);
    }

    private static async Task CallAsync(HttpClient http, Uri silo, string method)
    {
        var call = new
        {
            grain = "Odometer",
            key = "a",
            call = method,
            args = Array.Empty<int>(),
        };
        using var response = await http.PostAsJsonAsync(new Uri(silo, "/v1/grains"), call, Cancelled);
        response.EnsureSuccessStatusCode();
    }

    private async Task<Route[]> RoutesOfAsync(IServiceProvider silo, PbftClient authority)
    {
        var address = AddressOf(silo);
        var relay = new HttpCallRelay(_http, new(address, "/v1/relay"));
        var user = new SigningClient(_userKey, authority.Cluster, relay) { Lifetime = TimeSpan.FromMinutes(4) };
        var server = silo.GetRequiredService<SiloClients>().ApplicationKey;
        await authority.EnrollClientAsync(KeyConsent.Create(server, "server@bank"), "server@bank", [], Cancelled);
        await authority.EnrollSigningUserAsync(user.CreateConsent("ada@bank"), "ada@bank", [], Cancelled);
        return
        [
            Route.Of("the injected client", silo.GetRequiredService<IPbftClient>().GetGrain<IOdometer>("a")),
            Route.Of("IGrainFactory", silo.GetRequiredService<IGrainFactory>().GetGrain<IOdometer>("a")),
            Route.Of("an outside client", authority.GetGrain<IOdometer>("a")),
            Route.Of("a relay", user.GetGrain<IOdometer>("a")),
            new("HTTP", () => CallAsync(_http, address, "Advance"), () => CallAsync(_http, address, "Read")),
        ];
    }

    private async Task<Route[]> RoutesOfAsync(IClusterClient orleans)
    {
        var own = await ConnectAsync(new PbftClientOptions().UseOrleans(orleans));
        return
        [
            Route.Of("an Orleans client", orleans.GetGrain<IOdometer>("a")),
            Route.Of("a client behind Orleans' gateway", own.GetGrain<IOdometer>("a")) with
            {
                PassesClientGrain = false,
            },
        ];
    }

    private async Task<PbftClient> ConnectAsync(PbftClientOptions options)
    {
        options.Key = options.Folder is null ? Authority : null;
        options.RequestTimeout = SafetyNet.Limit;
        var client = await PbftClient.ConnectAsync(options, Cancelled);
        _stops.Push(client.DisposeAsync);
        return client;
    }

    private async Task<InProcessTestCluster> DeployAsync(short silos, Action<ISiloBuilder> add, bool hasReplica = true)
    {
        var builder = HostTests.Builder(silos);
        builder.ConfigureSiloHost(static (_, host) => host.Logging.ClearProviders());
        builder.ConfigureSilo(
            (_, silo) =>
            {
                add(silo);
                if (hasReplica)
                    AddGrainAndEndpoints(silo);
                else
                    HostTests.AddGrain(silo, typeof(Odometer));
            }
        );
        var cluster = builder.Build();
        _stops.Push(cluster.DisposeAsync);
        await cluster.DeployAsync(Cancelled);
        return cluster;
    }

    private async Task<IServiceProvider> StartMemberAsync(ClusterFile file, string name)
    {
        var host = await TestHost.StartSiloAsync(silo =>
            AddGrainAndEndpoints(
                silo.UseSingleSiloClustering()
                    .AddPbftFederationMember(MemberFolder.Make(_folders, file, name), static pbft =>
                        pbft.Protocol = Patient(pbft.Protocol)
                    )
            )
        );
        lock (_stops)
            _stops.Push(() => new(host.StopAndDisposeAsync()));
        return host.Services;
    }

    public sealed class Odometer : ReplicatedGrain, IOdometer
    {
        private int _miles;

        public Task<int> Advance() => Task.FromResult(++_miles);

        public Task<int> Read() => Task.FromResult(_miles);
    }

    private sealed record Route(string Name, Func<Task> Write, Func<Task> Read, bool PassesClientGrain = true)
    {
        public static Route Of(string name, IOdometer grain) => new(name, grain.Advance, grain.Read);
    }
}
