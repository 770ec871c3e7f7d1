using System.Net;
using System.Net.Sockets;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using OpenTelemetry.Exporter;
using OrleansPbft.Admin.Tests;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Storage;
using OrleansPbft.Tests;
using OrleansPbft.Tests.Reference;

namespace OrleansPbft.Server.Tests;

/// <summary>The monitoring address inside an application. It shows the meters of the whole process, so no other silo may run.</summary>
[Collection(nameof(TelemetryExportTests))]
public sealed class MonitoringTests : IAsyncDisposable
{
    private const string AnyPort = "http://127.0.0.1:0";
    private const string Token = "the-operators-token";

    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };
    private readonly MemberFolders _folders = new(LinkedCluster.FreeAddresses(4));
    private TestSilo? _silo;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_monitoring_port_serves_only_health_and_metrics_and_needs_no_token()
    {
        await StartAsync(AnyPort, static silo => silo.AddPbftLocalCluster().AddPbftEndpoints(AnyPort));
        var ours = _silo!.Server;
        var store = new KeyValueClient(_silo.Services.GetRequiredService<IGrainFactory>().ClientOfGrain("caller"));
        await store.PutAsync("secret", "secret"u8.ToArray(), cancellationToken: Cancelled);
        _http.DefaultRequestHeaders.Host = "silo-0.pbft.svc.cluster.local";
        // This is the Accept header of Prometheus 3. Metric names must keep their underscores although it allows UTF-8.
        _http.DefaultRequestHeaders.Add("Accept", "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8");

        var metrics = await _http.GetStringAsync("/metrics", Cancelled);

        Assert.Matches("""\npbft_batch_size_count\{.*pbft_cluster="[0-9a-f]+".*\} [1-9]""", metrics);
        Assert.Contains("\ndotnet_gc_collections_total", metrics, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", metrics, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, await StatusAsync("/health/live"));
        await UntilReadyAsync().InTime();

        // Neither a token nor a Host header makes the monitoring address serve the HTTP API.
        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        _http.DefaultRequestHeaders.Host = new Uri(ours.Urls.Single()).Authority;
        foreach (var path in (string[])["/", "/v1/kv/secret", "/v1/status", "/v1/cluster", "/pbft/v1/client"])
            Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(path));
        using var missing = await _http.GetAsync("/other", Cancelled);
        Assert.Contains("\"code\":\"not-found\"", await missing.Content.ReadAsStringAsync(Cancelled));
        _http.DefaultRequestHeaders.Host = _http.BaseAddress!.Authority;
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync($"{ours.Urls.Single()}/metrics"));
    }

    /// <summary>The member has no peer and no client, so few events can have happened.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Each_counter_is_scraped_with_its_labels_before_its_first_event()
    {
        await StartAsync(AnyPort, silo => silo.AddPbftFederationMember(_folders[2]).AddPbftEndpoints(AnyPort));

        var metrics = await _http.GetStringAsync("/metrics", Cancelled);

        Assert.NotEmpty(Instruments.CountersFromZero);
        Assert.All(Instruments.CountersFromZero, counter =>
            Assert.Matches(
                $@"\n{counter.Name}\{{{string.Concat(counter.Labels.Select(static label => $"(?=.*{label}=)"))}",
                metrics
            )
        );
        Assert.All(Enum.GetNames<EvidenceKind>(), kind =>
            Assert.Matches(
                $$"""\npbft_accusations_total\{.*pbft_evidence="{{kind}}".*pbft_replica="2".*\} 0\b""",
                metrics
            )
        );
        Assert.All([0, 1, 3], peer =>
            Assert.Matches(
                $$"""\npbft_link_dials_total\{.*pbft_outcome="Opened".*pbft_peer="{{peer}}".*\} 0\b""",
                metrics
            )
        );
        Assert.DoesNotContain("\"None\"", metrics, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_counters_of_two_silos_in_one_process_add_up()
    {
        await StartAsync(AnyPort, static silo => silo.AddPbftLocalCluster());
        using var first = new ReplicaMetrics();
        using var second = new ReplicaMetrics();

        first.OnDeferred(replica: 0, requests: 50);
        second.OnDeferred(replica: 0, requests: 5);

        Assert.Matches(
            """\npbft_requests_deferred_total\{.*pbft_replica="0".*\} 55\b""",
            await _http.GetStringAsync("/metrics", Cancelled)
        );
    }

    [Fact]
    public async Task A_silo_without_a_replica_names_its_member_and_is_inactive()
    {
        using (var key = KeyPair.Create()) // a voting key that no epoch lists
            MemberDirectory.Create(new DirectoryStorage(Path.Combine(_folders[2], "journal")), key);
        await StartAsync(AnyPort, silo => silo.AddPbftFederationMember(_folders[2]).AddPbftEndpoints(AnyPort));

        var metrics = (await _http.GetStringAsync("/metrics", Cancelled)).Split('\n');

        var state = Assert.Single(metrics, static line =>
            line.StartsWith("pbft_replica_state", StringComparison.Ordinal)
        );
        Assert.Contains("pbft_member=\"replica-2\"", state, StringComparison.Ordinal);
        Assert.Contains("pbft_state=\"Inactive\"", state, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, await StatusAsync("/health/live"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusAsync("/health/ready"));
    }

    [Fact]
    public async Task A_silo_that_stops_is_not_ready()
    {
        await StartAsync(AnyPort, static silo => silo.AddPbftLocalCluster());

        _silo!.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();

        using var answer = await _http.GetAsync("/health/ready", Cancelled);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, answer.StatusCode);
        Assert.Contains(
            "The silo is stopping.",
            await answer.Content.ReadAsStringAsync(Cancelled),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("9464", "must be an address such as http://0.0.0.0:9464")]
    [InlineData("http://0.0.0.0:9464/metrics", "must be an address such as http://0.0.0.0:9464")]
    [InlineData("http://silo:9464", "must have an IP address or localhost")]
    public async Task A_wrong_address_is_refused(string urls, string problem)
    {
        var refused = await Assert.ThrowsAsync<OptionsValidationException>(() =>
            StartAsync(urls, static silo => silo.AddPbftLocalCluster())
        );

        Assert.StartsWith(
            $"Monitoring:Urls ('{urls}') {problem}",
            Assert.Single(refused.Failures),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_port_in_use_is_reported_with_the_name_of_the_setting()
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();

        var refused = await Assert.ThrowsAsync<CannotJoinException>(() =>
            StartAsync($"http://{other.LocalEndpoint}", static silo => silo.AddPbftLocalCluster())
        );

        Assert.Contains("give Pbft:Monitoring:Urls another port", refused.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// The exporter is versioned separately from the OpenTelemetry SDK, but uses the SDK's internals. JIT-compiling all
    /// its methods fails if one of those is missing.
    /// </summary>
    [Fact]
    public void The_exporter_is_compatible_with_the_version_of_the_sdk()
    {
        var methods = typeof(PrometheusAspNetCoreOptions)
            .Assembly.DefinedTypes.SelectMany(static type =>
                type.DeclaredMethods.Concat<MethodBase>(type.DeclaredConstructors)
            )
            .Where(static method => !method.ContainsGenericParameters && method.GetMethodBody() is not null)
            .ToArray();

        Assert.NotEmpty(methods);
        Assert.All(methods, static method => RuntimeHelpers.PrepareMethod(method.MethodHandle));
    }

    public async ValueTask DisposeAsync()
    {
        if (_silo is not null)
            await _silo.DisposeAsync();
        _http.Dispose();
        _folders.Dispose();
    }

    private async Task StartAsync(string urls, Action<ISiloBuilder> configure)
    {
        _silo = await TestSilo.StartWithAsync(
            configure,
            $"--Pbft:Monitoring:Urls={urls}",
            $"--Pbft:Http:Token={Token}",
            $"--Pbft:ClientTimeout={SafetyNet.Limit}",
            "--OTEL_SDK_DISABLED=true" // this is for the application's own telemetry
        );
        _http.BaseAddress = new(
            _silo.Services.GetServices<IHostedService>().OfType<MonitoringServer>().Single().Urls.Single()
        );
    }

    private async Task UntilReadyAsync()
    {
        while (await StatusAsync("/health/ready") != HttpStatusCode.OK)
            await Task.Delay(50, Cancelled);
    }

    private async Task<HttpStatusCode> StatusAsync(string path)
    {
        using var answer = await _http.GetAsync(path, Cancelled);
        return answer.StatusCode;
    }
}
