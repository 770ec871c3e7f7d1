using System.Globalization;
using Microsoft.Extensions.Configuration;
using OpenTelemetry.Exporter;

namespace OrleansPbft.Admin;

/// <summary>
/// Reads OpenTelemetry's standard environment variables to decide which signals are exported over OTLP, and validates
/// the endpoints and protocols. The exporter reads the variables that are common to all signals itself.
/// </summary>
internal sealed class OtlpSettings
{
    /// <summary>The variable that turns on OTLP for all signals.</summary>
    public const string Endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT";

    private const string Prefix = "OTEL_EXPORTER_OTLP_";
    private static readonly string[] Signals = ["TRACES", "METRICS", "LOGS"];
    private static readonly string[] Protocols = ["grpc", "http/protobuf"];

    private readonly List<string> _problems = [];
    private readonly IConfiguration _configuration;

    /// <summary>Reads and checks the settings. The configuration must include the environment variables.</summary>
    public OtlpSettings(IConfiguration configuration)
    {
        _configuration = configuration;
        CheckEndpoint(configuration, Endpoint);
        CheckProtocol(configuration, $"{Prefix}PROTOCOL");
        foreach (var signal in Signals)
        {
            CheckEndpoint(configuration, $"{Prefix}{signal}_ENDPOINT");
            CheckProtocol(configuration, $"{Prefix}{signal}_PROTOCOL");
            var exporter = configuration[$"OTEL_{signal}_EXPORTER"];
            Require(
                exporter is null or "" or "otlp" or "none",
                $"OTEL_{signal}_EXPORTER ('{exporter}') must be otlp or none."
            );
        }

        Traces = IsWanted(configuration, Signals[0]);
        Metrics = IsWanted(configuration, Signals[1]);
        Logs = IsWanted(configuration, Signals[2]);
    }

    /// <summary>True if spans are exported.</summary>
    public bool Traces { get; }

    /// <summary>True if metrics are exported.</summary>
    public bool Metrics { get; }

    /// <summary>True if log records are exported.</summary>
    public bool Logs { get; }

    /// <summary>True if anything is exported.</summary>
    public bool Any => Traces || Metrics || Logs;

    /// <summary>
    /// An error message for each invalid variable. The exporter itself would silently ignore such variables.
    /// </summary>
    public IReadOnlyList<string> Problems => _problems;

    public void ApplyToTraces(OtlpExporterOptions exporter) => Apply(Signals[0], exporter);

    public void ApplyToMetrics(OtlpExporterOptions exporter) => Apply(Signals[1], exporter);

    public void ApplyToLogs(OtlpExporterOptions exporter) => Apply(Signals[2], exporter);

    /// <summary>Applies the variables of one signal, which <c>AddOtlpExporter</c> does not read.</summary>
    private void Apply(string signal, OtlpExporterOptions exporter)
    {
        if (Get("ENDPOINT") is { } endpoint)
            exporter.Endpoint = new(endpoint);
        if (Get("PROTOCOL") is { } protocol)
            exporter.Protocol = protocol == "grpc" ? OtlpExportProtocol.Grpc : OtlpExportProtocol.HttpProtobuf;
        if (Get("HEADERS") is { } headers)
            exporter.Headers = headers;
        if (int.TryParse(Get("TIMEOUT"), CultureInfo.InvariantCulture, out var milliseconds))
            exporter.TimeoutMilliseconds = milliseconds;
        if (Enum.TryParse<OtlpExportCompression>(Get("COMPRESSION"), ignoreCase: true, out var compression))
            exporter.Compression = compression;

        string? Get(string name) => _configuration[$"{Prefix}{signal}_{name}"] is { Length: > 0 } value ? value : null;
    }

    private static bool IsWanted(IConfiguration configuration, string signal) =>
        configuration[$"OTEL_{signal}_EXPORTER"] != "none"
        && !string.Equals(configuration["OTEL_SDK_DISABLED"], "true", StringComparison.OrdinalIgnoreCase)
        && (
            configuration[Endpoint] is { Length: > 0 } || configuration[$"{Prefix}{signal}_ENDPOINT"] is { Length: > 0 }
        );

    private void CheckEndpoint(IConfiguration configuration, string key)
    {
        if (configuration[key] is not { Length: > 0 } endpoint)
            return;
        var isAddress =
            Uri.TryCreate(endpoint, UriKind.Absolute, out var uri)
            && (uri.Scheme == Uri.UriSchemeHttp || uri.Scheme == Uri.UriSchemeHttps);
        Require(isAddress, $"{key} ('{endpoint}') must be an address such as http://127.0.0.1:4317.");
    }

    private void CheckProtocol(IConfiguration configuration, string key)
    {
        var protocol = configuration[key];
        Require(
            protocol is null or "" || Protocols.Contains(protocol),
            $"{key} ('{protocol}') must be {string.Join(" or ", Protocols)}."
        );
    }

    private void Require(bool holds, string problem)
    {
        if (!holds)
            _problems.Add(problem);
    }
}
