using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using OpenTelemetry.Logs;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using OrleansPbft.Client;
using OrleansPbft.Tests;

namespace OrleansPbft.Admin.Tests;

/// <summary>
/// Listeners and the sampling of requests belong to the whole process, so these tests run while no others do.
/// </summary>
[CollectionDefinition(nameof(TelemetryExportTests), DisableParallelization = true)]
[System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1711", Justification = "It is one.")]
public sealed class TelemetryExportTestCollection;

/// <summary>Tests the export of telemetry, including when no collector accepts it.</summary>
[Collection(nameof(TelemetryExportTests))]
public sealed class TelemetryExportTests : IDisposable
{
    private static readonly Action<ILogger, int, Exception?> Say = LoggerMessage.Define<int>(
        LogLevel.Information,
        new(1),
        "last record of {Number}"
    );

    private static readonly ActivityContext Sampled = new(
        ActivityTraceId.CreateRandom(),
        ActivitySpanId.CreateRandom(),
        ActivityTraceFlags.Recorded
    );

    private readonly double? _before = TraceSampling.Ratio;

    public void Dispose() => TraceSampling.Ratio = _before;

    /// <summary>
    /// Traces, metrics and logs reach a receiver at its three addresses, and name their sender. Everything has arrived
    /// when the export has ended.
    /// </summary>
    [Fact]
    public async Task An_export_sends_its_remaining_data_before_it_ends()
    {
        using var receiver = new HttpListener();
        var address = Listen(receiver);
        var received = ReceiveAsync(receiver, exports: 3);
        TraceSampling.Ratio = 1;

        // On a busy machine, JIT-compiling the exporters can take longer than the final flush waits. A later attempt
        // then succeeds.
        for (var i = 0; i < 10 && !received.IsCompleted; i++)
        {
            var (export, log) = Export(
                TelemetryResource.OfSilo("cafe", "alice"),
                Variables.Of(
                    OtlpSettings.Endpoint,
                    address,
                    "OTEL_EXPORTER_OTLP_PROTOCOL",
                    "HTTP/Protobuf",
                    "OTEL_SERVICE_NAME",
                    "named-by-the-environment"
                )
            );
            using var ends = export;
            Assert.True(TraceSampling.TryBegin(out var root));
            Spans.End(Spans.Begin(PbftTelemetry.Source, "last-span", ActivityKind.Internal, root)!);
            ClientMetrics.OnRetransmitted();
            Say(log, 2, null);
        }

        var bodies = await received.InTime();
        Assert.Equal(["/v1/logs", "/v1/metrics", "/v1/traces"], bodies.Keys.Order(StringComparer.Ordinal));
        Assert.Contains("last-span", bodies["/v1/traces"], StringComparison.Ordinal);
        Assert.Contains("pbft.client.retransmissions", bodies["/v1/metrics"], StringComparison.Ordinal);
        Assert.Contains("last record of 2", bodies["/v1/logs"], StringComparison.Ordinal);
        Assert.All(bodies.Values, static body =>
        {
            Assert.Contains("named-by-the-environment", body, StringComparison.Ordinal);
            Assert.Contains("cafe/alice", body, StringComparison.Ordinal);
        });
    }

    [Theory]
    [InlineData("/v1/metrics /v1/traces", OtlpSettings.Endpoint, "", "OTEL_LOGS_EXPORTER")]
    [InlineData("/v1/logs /v1/traces", OtlpSettings.Endpoint, "", "OTEL_METRICS_EXPORTER", "prometheus")]
    [InlineData("/v1/logs /v1/metrics", OtlpSettings.Endpoint, "", "OTEL_TRACES_EXPORTER", "NONE")]
    [InlineData("/spans", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "/spans", "OTHER")]
    [InlineData("/numbers", "OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", "/numbers", "OTHER")]
    [InlineData("/lines", "OTEL_EXPORTER_OTLP_LOGS_ENDPOINT", "/lines", "OTHER")]
    public async Task Only_the_wanted_signals_have_an_exporter_and_each_uses_its_own_variables(
        string paths,
        string endpoint,
        string path,
        string exporterKey,
        string exporter = "none"
    )
    {
        using var receiver = new HttpListener();
        string[] own = ["TRACES", "METRICS", "LOGS"];
        var variables = Variables.Of([
            endpoint,
            Listen(receiver) + path,
            exporterKey,
            exporter,
            .. own.SelectMany(static signal =>
                new[]
                {
                    $"OTEL_EXPORTER_OTLP_{signal}_PROTOCOL",
                    "http/protobuf",
                    $"OTEL_EXPORTER_OTLP_{signal}_HEADERS",
                    "tenant=bank",
                }
            ),
        ]);
        var services = new ServiceCollection().AddSingleton(variables).AddLogging();
        services.AddOpenTelemetry().ExportProcess(new(variables), new("test"));
        await using var provider = services.BuildServiceProvider();
        var expected = paths.Split(' ');
        Func<int, bool>?[] flushes =
        [
            provider.GetService<TracerProvider>() is { } traces ? traces.Shutdown : null,
            provider.GetService<MeterProvider>() is { } metrics ? metrics.Shutdown : null,
            provider.GetService<LoggerProvider>() is { } logs ? logs.Shutdown : null,
        ];
        // Checked before there is any data, which an unwanted exporter would send to OpenTelemetry's default address.
        Assert.Equal(expected.Length, flushes.Count(static flush => flush is not null));
        var received = ReceiveAsync(receiver, expected.Length, tenant: "bank");

        using (PbftTelemetry.Source.StartActivity("span", ActivityKind.Internal, Sampled))
            ClientMetrics.OnRetransmitted();
        Say(provider.GetRequiredService<ILoggerFactory>().CreateLogger("x"), 1, null);
        await Task.WhenAll(flushes.Select(static flush => Task.Run(() => flush?.Invoke(Timeout.Infinite)))).InTime();

        Assert.Equal(expected, (await received.InTime()).Keys.Order(StringComparer.Ordinal));
    }

    /// <summary>
    /// The data that waits for a slow collector is bounded, and the end of the export waits only briefly.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData("grpc", true)]
    [InlineData("http/protobuf", true, Traits = ["Category", "Nightly"])]
    [InlineData("grpc", false, Traits = ["Category", "Nightly"])]
    [InlineData("http/protobuf", false, Traits = ["Category", "Nightly"])]
    public async Task An_unavailable_collector_neither_blocks_the_process_nor_fills_its_memory(
        string protocol,
        bool accepts
    )
    {
        using var blackHole = new TcpListener(IPAddress.Loopback, 0);
        blackHole.Start();
        var address = $"http://{blackHole.LocalEndpoint}";
        if (!accepts)
            blackHole.Stop();
        TraceSampling.Ratio = 1;
        var first = new WeakReference(null);
        var variables = Variables.Of(
            OtlpSettings.Endpoint,
            address,
            "OTEL_EXPORTER_OTLP_PROTOCOL",
            protocol,
            "OTEL_METRIC_EXPORT_INTERVAL",
            "10"
        );
        var (export, log) = Export(new("test"), variables);
        using (export)
        {
            for (var i = 0; i < 100_000; i++)
            {
                TraceSampling.TryBegin(out var root);
                var span = Spans.Begin(PbftTelemetry.Source, "lost", ActivityKind.Internal, root)!;
                Spans.End(span);
                Say(log, i, null);
                if (i == 50_000)
                    first.Target = span; // by now the queues are full, so this span is in none of them
            }

            await Task.Run(GC.Collect, TestContext.Current.CancellationToken);
            Assert.False(first.IsAlive, "A span waits though the queue was full.");
            await Task.Run(export.Dispose, TestContext.Current.CancellationToken).InTime();
        }
    }

    /// <summary>A request that is not sampled costs nothing, not even an object.</summary>
    [Fact]
    public void Requests_that_are_not_sampled_allocate_nothing()
    {
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name.StartsWith(PbftTelemetry.Name, StringComparison.Ordinal),
            Sample = static (ref ActivityCreationOptions<ActivityContext> _) =>
                ActivitySamplingResult.AllDataAndRecorded,
        };
        ActivitySource.AddActivityListener(listener);
        TraceSampling.Ratio = 0;
        TraceSampling.TryBegin(out _);

        var before = GC.GetAllocatedBytesForCurrentThread();
        var chosen = 0;
        for (var i = 0; i < 10_000; i++)
            chosen += TraceSampling.TryBegin(out _) ? 1 : 0;

        Assert.Equal((0, 0L), (chosen, GC.GetAllocatedBytesForCurrentThread() - before));
    }

    [Fact]
    public void The_sampling_ratio_holds_for_random_choices_and_for_trace_ids()
    {
        TraceSampling.Ratio = 0.25;
        var random = new Random(7);
        var bytes = new byte[16];

        var byChance = Enumerable
            .Range(0, 10_000)
            .Count(static _ => TraceSampling.TryBegin(out var root) && root.TraceFlags == ActivityTraceFlags.Recorded);
        var byId = Enumerable
            .Range(0, 10_000)
            .Count(_ =>
            {
                random.NextBytes(bytes);
                return TraceSampling.IsChosen(ActivityTraceId.CreateFromBytes(bytes));
            });

        Assert.InRange(byChance, 2_000, 3_000); // eleven standard deviations
        Assert.InRange(byId, 2_000, 3_000);
        Assert.Throws<ArgumentOutOfRangeException>(static () => TraceSampling.Ratio = 1.5);
        Assert.Throws<ArgumentOutOfRangeException>(static () => TraceSampling.Ratio = double.NaN);
    }

    /// <summary>
    /// A replica of a local cluster has its own name, whatever the environment calls its process. All other attributes
    /// are those of the process.
    /// </summary>
    [Fact]
    public void A_replica_has_its_own_resource_attributes()
    {
        var process = new TelemetryResource("silo") { InstanceId = "1", Cluster = "cafe" };
        var builder = ResourceBuilder.CreateEmpty();

        process.OfReplica(2).Describe(builder);

        var attributes = builder.Build().Attributes.ToDictionary();
        Assert.Equal(
            ("replica-2", "1/replica-2", "cafe", 2L),
            (
                attributes["service.name"],
                attributes["service.instance.id"],
                attributes["pbft.cluster"],
                attributes["pbft.replica"]
            )
        );
    }

    private static (TelemetryExport Export, ILogger Log) Export(TelemetryResource resource, IConfiguration variables)
    {
        var services = new ServiceCollection().AddSingleton(variables).AddLogging();
        services.AddOpenTelemetry().ExportProcess(new(variables), resource);
        var provider = services.BuildServiceProvider();
        return (new(provider), provider.GetRequiredService<ILoggerFactory>().CreateLogger("x"));
    }

    private static string Listen(HttpListener receiver)
    {
        var address = $"http://127.0.0.1:{TestPorts.Reserve()}";
        receiver.Prefixes.Add($"{address}/");
        receiver.Start();
        return address;
    }

    private static async Task<Dictionary<string, string>> ReceiveAsync(
        HttpListener receiver,
        int exports,
        string? tenant = null
    )
    {
        var bodies = new Dictionary<string, string>(StringComparer.Ordinal);
        while (bodies.Count < exports)
        {
            var context = await receiver.GetContextAsync();
            using var reader = new StreamReader(context.Request.InputStream, Encoding.Latin1);
            bodies[context.Request.Url!.AbsolutePath] = await reader.ReadToEndAsync();
            context.Response.Close();
            Assert.Equal(tenant, context.Request.Headers["tenant"]);
        }

        return bodies;
    }
}
