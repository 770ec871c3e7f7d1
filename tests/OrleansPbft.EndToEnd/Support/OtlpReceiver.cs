using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// An OTLP receiver that does not share our code: a Node.js process with OpenTelemetry's own decoders. It prints what
/// it receives.
/// </summary>
internal sealed class OtlpReceiver : IAsyncDisposable
{
    private static readonly NodeProject Project = new("OrleansPbft.EndToEnd/otlp-receiver");

    private readonly ProgramProcess _process;
    private readonly int _httpPort;
    private readonly int _grpcPort;

    private OtlpReceiver(ProgramProcess process, int httpPort, int grpcPort)
    {
        _process = process;
        (_httpPort, _grpcPort) = (httpPort, grpcPort);
    }

    /// <summary>Starts a receiver. Installs its packages first if they are missing.</summary>
    public static async Task<OtlpReceiver> StartAsync()
    {
        var process = await Project.StartAsync("receiver.js");
        var ports = JsonElement.Parse(await process.LineAsync("{\"http\":"));
        return new(process, ports.GetProperty("http").GetInt32(), ports.GetProperty("grpc").GetInt32());
    }

    /// <summary>The environment of a process that exports to it.</summary>
    /// <param name="protocol">http/protobuf or grpc.</param>
    public (string Name, string Value)[] Environment(string protocol) =>
        [
            ("OTEL_EXPORTER_OTLP_ENDPOINT", $"http://127.0.0.1:{(protocol == "grpc" ? _grpcPort : _httpPort)}"),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", protocol),
            ("OTEL_BSP_SCHEDULE_DELAY", "100"),
            ("OTEL_METRIC_EXPORT_INTERVAL", "500"),
            ("Pbft__Telemetry__SampleRatio", "1"),
        ];

    /// <summary>All spans that it received so far.</summary>
    public OtlpSpan[] Spans() =>
        [
            .. from export in Exports("traces")
            from resource in Items(export, "resourceSpans")
            from scope in Items(resource, "scopeSpans")
            from span in Items(scope, "spans")
            select OtlpSpan.Read(span, AttributesOf(resource.GetProperty("resource"))),
        ];

    /// <summary>The metrics that it received: who sent them, and their names, units and descriptions.</summary>
    public (IReadOnlyDictionary<string, string> Resource, string Name, string Unit, string Description)[] Metrics() =>
        [
            .. from export in Exports("metrics")
            from resource in Items(export, "resourceMetrics")
            from scope in Items(resource, "scopeMetrics")
            from metric in Items(scope, "metrics")
            select (
                AttributesOf(resource.GetProperty("resource")),
                Text(metric, "name"),
                Text(metric, "unit"),
                Text(metric, "description")
            ),
        ];

    /// <summary>The log records that it received: who sent them, and their text.</summary>
    public (IReadOnlyDictionary<string, string> Resource, string Body)[] Logs() =>
        [
            .. from export in Exports("logs")
            from resource in Items(export, "resourceLogs")
            from scope in Items(resource, "scopeLogs")
            from record in Items(scope, "logRecords")
            select (AttributesOf(resource.GetProperty("resource")), OtlpSpan.ValueOf(record.GetProperty("body"))),
        ];

    /// <summary>The protocols over which it received anything: http, grpc.</summary>
    public string[] Protocols() =>
        [.. Exports(signal: null).Select(static export => Text(export, "protocol")).Distinct()];

    /// <summary>Waits until it has received enough.</summary>
    /// <param name="missing">Says what is still missing; null if nothing is.</param>
    public Task UntilAsync(Func<OtlpSpan[], string?> missing) =>
        Poll.UntilNoneAsync(() => Task.FromResult(missing(Spans())));

    public ValueTask DisposeAsync() => _process.DisposeAsync();

    internal static Dictionary<string, string> AttributesOf(JsonElement owner) =>
        Items(owner, "attributes")
            .ToDictionary(
                static attribute => Text(attribute, "key"),
                static attribute => OtlpSpan.ValueOf(attribute.GetProperty("value")),
                StringComparer.Ordinal
            );

    internal static IEnumerable<JsonElement> Items(JsonElement owner, string name) =>
        owner.TryGetProperty(name, out var items) ? items.EnumerateArray() : [];

    internal static string Text(JsonElement owner, string name) =>
        owner.TryGetProperty(name, out var text) ? text.ToString() : "";

    private IEnumerable<JsonElement> Exports(string? signal)
    {
        // Skip the first line, which has the ports, and the last line, which may be incomplete.
        foreach (var line in _process.Output.Split('\n').Skip(1).SkipLast(1))
        {
            var export = JsonElement.Parse(line);
            if (signal is null)
                yield return export;
            else if (Text(export, "signal") == signal)
                yield return export.GetProperty("body");
        }
    }
}
