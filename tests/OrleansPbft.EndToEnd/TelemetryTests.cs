using System.Net;
using System.Net.Sockets;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// What real processes export, checked with a receiver that OpenTelemetry wrote. The processes also work without a
/// receiver.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class TelemetryTests
{
    private static readonly string[] AllReplicas = ["0", "1", "2", "3"];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>
    /// One request is one trace across four processes and the client, with the spans and parents that
    /// docs/reference/telemetry.md describes.
    /// </summary>
    [Fact]
    public async Task One_request_to_a_federation_is_one_trace_across_all_processes()
    {
        await using var receiver = await OtlpReceiver.StartAsync();
        await using var federation = await Federation.CreateAsync(
            settings: SiloProcess.Patient,
            environment: receiver.Environment("http/protobuf")
        );
        await federation.StartAllAsync();

        var (exitCode, said) = await federation.AskAsync("put", "greeting", "hello");
        Assert.True(exitCode == 0, said);
        var trace = "";
        OtlpSpan[] spans = [];
        await receiver.UntilAsync(all =>
        {
            trace = all.FirstOrDefault(static span => span.Name == "KeyValueStore.Put")?.Trace ?? "";
            spans = [.. all.Where(span => span.Trace == trace)];
            return spans.Count(static span => span.Name == "ReplicaGrain reply") == 4
                ? null
                : $"all replies of the trace; there are:\n{string.Join('\n', spans.AsEnumerable())}\n{federation.Logs()}";
        });

        var client = Assert.Single(spans, static span => span.Parent.Length == 0);
        Assert.Equal("KeyValueStore.Put", client.Name);

        // On a slow machine the client sends again, to all, and a backup may forward the request first.
        string[] parents =
        [
            client.Id,
            .. spans
                .Where(span => span.Name == "ReplicaGrain forward" && span.Parent == client.Id)
                .Select(static span => span.Id),
        ];
        var order = Assert.Single(spans, span => span.Name == "ReplicaGrain order" && parents.Contains(span.Parent));
        Assert.Equal("0", order.Replica);
        Assert.Equal(client.Attributes["pbft.sequence"], order.Attributes["pbft.sequence"]);
        foreach (var phase in new[] { "pre-prepare", "commit", "execute", "reply" })
            Assert.Equal(AllReplicas, PhaseOf(order, phase));
        // A replica that gets a quorum of COMMITs first may skip the prepare phase.
        Assert.InRange(PhaseOf(order, "prepare").Length, 3, 4);

        AssertResources(spans);
        foreach (var span in spans)
            Assert.True(span.Nanoseconds.Ended >= span.Nanoseconds.Began, $"{span} ended before it began");

        string[] PhaseOf(OtlpSpan order, string phase)
        {
            var all = spans.Where(span => span.Name == $"ReplicaGrain {phase}" && span.Parent == order.Id).ToArray();
            Assert.All(all, span => Assert.Equal(order.Attributes["pbft.digest"], span.Attributes["pbft.digest"]));
            return [.. all.Select(static span => span.Replica).Order(StringComparer.Ordinal)];
        }

        await AssertMetricsAndLogsAsync(receiver, federation);
    }

    /// <summary>
    /// The primary is gone. The request's trace continues in the next view. The view change is one trace of all its
    /// replicas, linked to the request.
    /// </summary>
    [Fact]
    public async Task A_view_change_has_its_own_trace_with_a_link_to_the_delayed_request()
    {
        await using var receiver = await OtlpReceiver.StartAsync();
        await using var federation = await Federation.CreateAsync(
            settings: Federation.Quick,
            environment: receiver.Environment("http/protobuf")
        );
        await federation.StartAllAsync(without: 0);

        var (exitCode, said) = await federation.AskAsync("put", "greeting", "hello");
        Assert.True(exitCode == 0, said);
        OtlpSpan[] changes = [];
        OtlpSpan[] request = [];
        await receiver.UntilAsync(all =>
        {
            var trace = all.FirstOrDefault(static span => span.Name == "KeyValueStore.Put")?.Trace;
            request = [.. all.Where(span => span.Trace == trace)];
            changes =
            [
                .. all.Where(static span =>
                    span.Name == "ReplicaGrain view-change" && span.Attributes["pbft.view"] == "1"
                ),
            ];
            var isWhole =
                request.Any(static span => span.Name == "ReplicaGrain forward" && span.Attributes["pbft.peer"] == "0")
                // Each silo exports at its own time.
                && request
                    .Where(static span => span.Name == "ReplicaGrain order")
                    .All(order => request.Any(span => span.Id == order.Parent));
            return request.Any(static span => span.Name == "KeyValueStore.Put") && isWhole && changes.Length == 3
                ? null
                : $"the client's spans, those it was passed on in, and three of the view change; there are:\n{string.Join('\n', all.AsEnumerable())}\n{federation.Logs()}";
        });

        Assert.Equal(["1", "2", "3"], changes.Select(static span => span.Replica).Order(StringComparer.Ordinal));
        Assert.Single(changes.Select(static span => span.Trace).Distinct());
        Assert.NotEqual(request[0].Trace, changes[0].Trace);
        Assert.All(changes, static span => Assert.Equal("", span.Parent));
        Assert.Contains(changes, change => change.Links.Contains(request[0].Trace));
        // The silence time-out normally expires first, but the request time-out can if a replica is delayed.
        Assert.Contains(changes, static change => change.Attributes["pbft.cause"] is "PrimarySilent" or "NoProgress");
        Assert.Contains(request, static span =>
            span.Name == "ReplicaGrain forward" && span.Attributes["pbft.peer"] == "0"
        );
        Assert.All(request.Where(static span => span.Name == "ReplicaGrain order"), static span =>
            Assert.NotEqual("0", span.Replica)
        );
        var byId = request.ToDictionary(static span => span.Id);
        foreach (var order in request.Where(static span => span.Name == "ReplicaGrain order"))
        {
            Assert.Contains(byId[order.Parent].Name, new[] { "KeyValueStore.Put", "ReplicaGrain forward" });
        }
    }

    /// <summary>
    /// A local cluster exports a request's spans over gRPC, as part of the trace that the HTTP caller began.
    /// </summary>
    [Fact]
    public async Task A_local_cluster_exports_over_gRPC_in_its_callers_trace()
    {
        const string Trace = "0af7651916cd43dd8448eb211c80319c";
        await using var receiver = await OtlpReceiver.StartAsync();
        await using var silo = ProgramProcess.Start(
            "Silo",
            ["--Urls=http://127.0.0.1:0", SiloProcess.InMemory],
            receiver.Environment("grpc")
        );
        using var http = await HttpOfAsync(silo);

        using var request = new HttpRequestMessage(HttpMethod.Put, "/v1/kv/a")
        {
            Content = JsonContent.Create(new { value = "b" }),
        };
        request.Headers.Add("traceparent", $"00-{Trace}-b7ad6b7169203331-03");
        using var response = await http.SendAsync(request, Cancelled);
        response.EnsureSuccessStatusCode();
        OtlpSpan[] spans = [];
        await receiver.UntilAsync(all =>
        {
            spans = [.. all.Where(static span => span.Trace == Trace)];
            // Wait for all replies and for the outermost span, which ends last.
            var isWhole =
                spans.Count(static span => span.Name == "ReplicaGrain reply") == 4
                && spans.Any(static span => span.Parent == "b7ad6b7169203331");
            return isWhole
                ? null
                : $"all replies of the trace, and its client; there are:\n{string.Join('\n', all.AsEnumerable())}";
        });

        var client = Assert.Single(spans, static span => span.Name == "ClientGrain KeyValueStore.Put");
        var call = Assert.Single(spans, span => span.Id == client.Parent);
        Assert.Equal(("PUT /v1/kv/{key}", "b7ad6b7169203331"), (call.Name, call.Parent));
        Assert.All(spans, static span =>
            Assert.Equal(
                span.Replica.Length > 0 ? $"replica-{span.Replica}" : "orleanspbft-silo",
                span.Resource["service.name"]
            )
        );
        Assert.Equal(
            AllReplicas,
            spans
                .Where(static span => span.Name == "ReplicaGrain reply")
                .Select(static span => span.Replica)
                .Distinct()
                .Order(StringComparer.Ordinal)
        );
        Assert.Equal(["grpc"], receiver.Protocols());

        // The silo samples a request that has no caller, although it begins no trace for the HTTP request itself.
        using var own = await http.PutAsJsonAsync("/v1/kv/a", new { value = "c" }, Cancelled);
        await receiver.UntilAsync(static all =>
            all.Any(static span => span is { Name: "ClientGrain KeyValueStore.Put", Parent: "" }) ? null : "a new trace"
        );
    }

    /// <summary>
    /// One collector does not run, another accepts everything but never answers. The silo still serves, and stops
    /// cleanly.
    /// </summary>
    [Theory]
    [InlineData("grpc", false)]
    [InlineData("http/protobuf", false)]
    [InlineData("grpc", true)]
    [InlineData("http/protobuf", true)]
    public async Task A_silo_works_and_stops_normally_if_its_collector_does_not_answer(string protocol, bool accepts)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var endpoint = listener.LocalEndpoint.ToString();
        // A stopped listener refuses connections. A running listener accepts them into its backlog, but never reads
        // from them.
        if (!accepts)
            listener.Stop();
        (string, string)[] environment =
        [
            ("OTEL_EXPORTER_OTLP_ENDPOINT", $"http://{endpoint}"),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", protocol),
            ("OTEL_BSP_SCHEDULE_DELAY", "50"),
            ("OTEL_METRIC_EXPORT_INTERVAL", "100"),
            ("Pbft__Telemetry__SampleRatio", "1"),
        ];
        await using var silo = ProgramProcess.Start(
            "Silo",
            ["--Urls=http://127.0.0.1:0", SiloProcess.InMemory],
            environment
        );
        using var http = await HttpOfAsync(silo);

        for (var i = 0; i < 100; i++)
        {
            using var put = await http.PutAsJsonAsync($"/v1/kv/{i}", new { value = "b" }, Cancelled);
            put.EnsureSuccessStatusCode();
        }

        await using var client = ProgramProcess.Start(
            "Client",
            ["get", "99", "--endpoint", http.BaseAddress!.ToString()],
            environment
        );
        Assert.Equal(0, await client.ExitAsync());
        Assert.Contains("99 = b", client.Output, StringComparison.Ordinal);
        silo.Signal(ProgramProcess.Terminate);
        Assert.Equal(0, await silo.ExitAsync());
    }

    [Fact]
    public async Task A_silo_does_not_start_with_an_invalid_collector_address()
    {
        await using var silo = ProgramProcess.Start(
            "Silo",
            ["--Urls=http://127.0.0.1:0", SiloProcess.InMemory],
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "localhost")
        );

        Assert.Equal(2, await silo.ExitAsync());
        Assert.Contains(
            "OTEL_EXPORTER_OTLP_ENDPOINT ('localhost') must be an address such as http://127.0.0.1:4317.",
            silo.Errors,
            StringComparison.Ordinal
        );
    }

    private static async Task<HttpClient> HttpOfAsync(ProgramProcess silo)
    {
        await silo.LineAsync("Serving.");
        var line = await silo.LineAsync("  HTTP API");
        return new()
        {
            BaseAddress = new(
                new Uri(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[^1]).GetLeftPart(UriPartial.Authority)
            ),
            Timeout = SafetyNet.Limit,
        };
    }

    private static void AssertResources(OtlpSpan[] spans)
    {
        var silos = spans.Where(static span => span.Replica.Length > 0).ToArray();
        Assert.All(silos, static span =>
        {
            Assert.Equal(span.Resource["pbft.member"], span.Resource["service.name"]);
            Assert.Equal(span.Replica, span.Resource["pbft.replica"]);
            Assert.EndsWith($"/replica-{span.Replica}", span.Resource["service.instance.id"], StringComparison.Ordinal);
        });
        Assert.All(spans.Except(silos), static span =>
            Assert.Equal("orleanspbft-client", span.Resource["service.name"])
        );
        Assert.All(spans, static span =>
        {
            Assert.Matches(@"^\d+\.\d+\.\d+(-|$)", span.Resource["service.version"]);
            Assert.Equal("dotnet", span.Resource["telemetry.sdk.language"]);
        });
        Assert.Equal(5, spans.Select(static span => span.Resource["service.instance.id"]).Distinct().Count());
    }

    private static async Task AssertMetricsAndLogsAsync(OtlpReceiver receiver, Federation federation)
    {
        for (var i = 0; i < Federation.Replicas; i++)
            federation[i].Signal(ProgramProcess.Terminate);
        // On exit, a silo exports what is left.
        for (var i = 0; i < Federation.Replicas; i++)
            Assert.Equal(0, await federation[i].ExitAsync());

        (string Name, string Unit)[] ofEach =
        [
            ("pbft.phase.duration", "s"),
            ("pbft.last_executed", "{sequence}"),
            ("pbft.view", "{view}"),
            ("pbft.peer.lag", "{sequence}"),
            ("pbft.journal.flush.duration", "s"),
            ("pbft.journal.written", "By"),
            ("pbft.crypto.duration", "s"),
            ("pbft.link.queue", "By"),
            ("pbft.replica.state", "{replica}"),
            ("pbft.link.dials", "{dial}"),
            ("pbft.divergences", "{divergence}"),
            ("pbft.accusations", "{accusation}"), // nobody has lied, but counters begin at 0
            ("pbft.client.receiver.failures", "{failure}"),
        ];
        // The receiver's output is read in the background.
        await Poll.UntilNoneAsync(async () => FindMissing().FirstOrDefault());

        IEnumerable<string> FindMissing()
        {
            var (metrics, logs) = (receiver.Metrics(), receiver.Logs());
            foreach (var replica in AllReplicas)
            {
                var exported = metrics
                    .Where(metric =>
                        metric.Resource.GetValueOrDefault("pbft.replica") == replica && metric.Description != ""
                    )
                    .Select(static metric => (metric.Name, metric.Unit));
                foreach (var (name, unit) in ofEach.Except(exported))
                    yield return $"{name} in {unit} of replica {replica}";
                var said = logs.Where(log => log.Resource.GetValueOrDefault("pbft.replica") == replica);
                if (!said.Any(static log => log.Body.Contains("replica", StringComparison.OrdinalIgnoreCase)))
                    yield return $"the log of replica {replica}";
            }
        }
    }
}
