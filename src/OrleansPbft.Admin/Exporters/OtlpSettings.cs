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
    private static readonly Dictionary<string, OtlpExportProtocol> Protocols = new(StringComparer.OrdinalIgnoreCase)
    {
        ["grpc"] = OtlpExportProtocol.Grpc,
        ["http/protobuf"] = OtlpExportProtocol.HttpProtobuf,
    };

    private readonly SortedSet<string> _problems = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _warnings = new(StringComparer.Ordinal);
    private readonly IConfiguration _configuration;

    /// <summary>Reads and checks the settings. The configuration must include the environment variables.</summary>
    public OtlpSettings(IConfiguration configuration)
    {
        _configuration = configuration;
        if (string.Equals(Get("OTEL_SDK_DISABLED"), "true", StringComparison.OrdinalIgnoreCase))
            return;
        Traces = IsWanted(Signals[0]);
        Metrics = IsWanted(Signals[1]);
        Logs = IsWanted(Signals[2]);
    }

    /// <summary>True if spans are exported.</summary>
    public bool Traces { get; }

    public bool Metrics { get; }

    /// <summary>True if log records are exported.</summary>
    public bool Logs { get; }

    /// <summary>True if anything is exported.</summary>
    public bool Any => Traces || Metrics || Logs;

    /// <summary>An error for each invalid endpoint. The exporter would silently send to its default address instead.</summary>
    public IReadOnlyCollection<string> Problems => _problems;

    /// <summary>A warning for each unsupported value, which OpenTelemetry's specification says to ignore.</summary>
    public IReadOnlyCollection<string> Warnings => _warnings;

    public void ApplyToTraces(OtlpExporterOptions exporter) => Apply(Signals[0], exporter);

    public void ApplyToMetrics(OtlpExporterOptions exporter) => Apply(Signals[1], exporter);

    public void ApplyToLogs(OtlpExporterOptions exporter) => Apply(Signals[2], exporter);

    /// <summary>Applies the variables of one signal, which <c>AddOtlpExporter</c> does not read.</summary>
    private void Apply(string signal, OtlpExporterOptions exporter)
    {
        if (Own("ENDPOINT") is { } endpoint)
            exporter.Endpoint = new(endpoint);
        if (Protocols.TryGetValue(Get(FindKey(signal, "PROTOCOL")) ?? "", out var protocol))
            exporter.Protocol = protocol; // the exporter reads the common variable only in lower case
        if (Own("HEADERS") is { } headers)
            exporter.Headers = headers;
        if (int.TryParse(Own("TIMEOUT"), CultureInfo.InvariantCulture, out var milliseconds))
            exporter.TimeoutMilliseconds = milliseconds;
        if (Enum.TryParse<OtlpExportCompression>(Own("COMPRESSION"), ignoreCase: true, out var compression))
            exporter.Compression = compression;

        string? Own(string name) => Get($"{Prefix}{signal}_{name}");
    }

    private bool IsWanted(string signal)
    {
        var (exporterKey, endpointKey) = ($"OTEL_{signal}_EXPORTER", FindKey(signal, "ENDPOINT"));
        var exporters = Get(exporterKey)?.Split(',', StringSplitOptions.TrimEntries) ?? ["otlp"];
        foreach (var unknown in exporters.Except(["otlp", "none"], StringComparer.OrdinalIgnoreCase))
            _warnings.Add($"{exporterKey} has '{unknown}', which is ignored. Only otlp and none are supported.");
        if (!exporters.Contains("otlp", StringComparer.OrdinalIgnoreCase) || Get(endpointKey) is not { } endpoint)
            return false;
        if (!Uri.TryCreate(endpoint, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https"))
            _problems.Add($"{endpointKey} ('{endpoint}') must be an address such as http://127.0.0.1:4317.");
        var protocolKey = FindKey(signal, "PROTOCOL");
        if (Get(protocolKey) is { } protocol && !Protocols.ContainsKey(protocol))
            _warnings.Add($"{protocolKey} ('{protocol}') is ignored. Only grpc and http/protobuf are supported.");
        return true;
    }

    /// <summary>Returns the name of the signal's own variable if that is set, and otherwise of the common one.</summary>
    private string FindKey(string signal, string name) =>
        Get($"{Prefix}{signal}_{name}") is null ? Prefix + name : $"{Prefix}{signal}_{name}";

    private string? Get(string key) => _configuration[key]?.Trim() is { Length: > 0 } value ? value : null;
}
