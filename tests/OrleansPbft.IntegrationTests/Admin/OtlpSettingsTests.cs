namespace OrleansPbft.Admin.Tests;

/// <summary>OpenTelemetry's own environment variables decide what is exported.</summary>
public sealed class OtlpSettingsTests
{
    private const string Address = "http://127.0.0.1:4317";

    [Theory]
    [InlineData(false, false, false)]
    [InlineData(true, true, true, "OTEL_EXPORTER_OTLP_ENDPOINT", Address)]
    [InlineData(true, false, false, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", Address)]
    [InlineData(false, true, false, "OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", Address)]
    [InlineData(false, false, true, "OTEL_EXPORTER_OTLP_LOGS_ENDPOINT", Address)]
    [InlineData(true, true, false, "OTEL_EXPORTER_OTLP_ENDPOINT", Address, "OTEL_LOGS_EXPORTER", "none")]
    [InlineData(true, true, true, "OTEL_EXPORTER_OTLP_ENDPOINT", Address, "OTEL_LOGS_EXPORTER", "otlp")]
    [InlineData(false, false, false, "OTEL_EXPORTER_OTLP_ENDPOINT", Address, "OTEL_SDK_DISABLED", "True")]
    [InlineData(false, false, false, "OTEL_EXPORTER_OTLP_ENDPOINT", "")]
    [InlineData(false, true, true, "OTEL_EXPORTER_OTLP_ENDPOINT", Address, "OTEL_TRACES_EXPORTER", "NONE")]
    [InlineData(true, true, true, "OTEL_EXPORTER_OTLP_ENDPOINT", Address, "OTEL_EXPORTER_OTLP_PROTOCOL", "GRPC")]
    [InlineData(
        false,
        false,
        false,
        "OTEL_EXPORTER_OTLP_ENDPOINT",
        "wrong",
        "OTEL_SDK_DISABLED",
        "true",
        "OTEL_LOGS_EXPORTER",
        "wrong"
    )]
    public void A_signal_is_exported_if_an_endpoint_is_set_for_it(
        bool traces,
        bool metrics,
        bool logs,
        params string[] variables
    )
    {
        var settings = Read(variables);

        Assert.Equal((traces, metrics, logs), (settings.Traces, settings.Metrics, settings.Logs));
        Assert.Equal(traces || metrics || logs, settings.Any);
        Assert.Empty(settings.Problems.Concat(settings.Warnings));
    }

    [Theory]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT", "localhost:4317")]
    [InlineData("OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", "ftp://127.0.0.1")]
    public void An_invalid_endpoint_is_reported_by_name(string variable, string value)
    {
        var problem = Assert.Single(Read(variable, value).Problems);

        Assert.Contains($"{variable} ('{value}') must be", problem, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("OTEL_METRICS_EXPORTER", "prometheus", false)]
    [InlineData("OTEL_METRICS_EXPORTER", "console, OTLP", true)]
    [InlineData("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json", true)]
    public void An_unsupported_value_causes_only_a_warning(string variable, string value, bool exportsMetrics)
    {
        var settings = Read(OtlpSettings.Endpoint, Address, variable, value);

        Assert.StartsWith(variable, Assert.Single(settings.Warnings), StringComparison.Ordinal);
        Assert.Empty(settings.Problems);
        Assert.Equal((true, exportsMetrics), (settings.Traces, settings.Metrics));
    }

    private static OtlpSettings Read(params string[] variables) => new(Variables.Of(variables));
}
