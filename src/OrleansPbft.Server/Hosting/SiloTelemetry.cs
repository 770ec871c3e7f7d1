using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace OrleansPbft.Server;

/// <summary>
/// Exports the traces and metrics of this silo. A member's silo is one OpenTelemetry resource. In a local cluster each
/// replica is a further resource, so that a trace shows which replica did what.
/// </summary>
internal sealed class SiloTelemetry(
    CurrentEpoch epochs,
    TelemetryResource resource,
    OtlpSettings otlp,
    IOptions<PbftOptions> options,
    IConfiguration configuration,
    IHostEnvironment environment,
    IServiceProvider services,
    ILogger<SiloTelemetry> log
) : IHostedService
{
    private readonly List<TelemetryExport> _exports = [];

    /// <summary>Adds the exports. They start before all services that are added later, and stop after them.</summary>
    public static void AddTo(IServiceCollection services, OtlpSettings otlp, TelemetryResource resource)
    {
        services.AddSingleton(otlp).AddSingleton(resource).AddHostedService<SiloTelemetry>();
        if (!otlp.Any || otlp.Problems.Count > 0)
            return;
        var telemetry = services.AddOpenTelemetry();
        telemetry.ExportProcess(otlp, resource);
        if (otlp.Traces)
            telemetry.WithTracing(static traces => traces.AddAspNetCoreInstrumentation());
        if (otlp.Traces && resource.Member is not null) // any replica id, because a new epoch may renumber the replica
            telemetry.WithTracing(static traces => traces.AddSource(PbftTelemetry.AnyReplica));
        if (otlp.Metrics)
            telemetry.WithMetrics(static metrics => metrics.AddAspNetCoreInstrumentation());
    }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _exports.Add(new(services));
        foreach (var warning in otlp.Warnings)
            log.TelemetrySettingIgnored(warning);
        var telemetry = options.Value.Telemetry;
        var isPrinted = telemetry.Console && environment.IsDevelopment();
        // If this silo exports no traces, leave the sampling to other listeners in this process.
        if (!otlp.Traces && !isPrinted)
            return Task.CompletedTask;
        TraceSampling.Ratio = telemetry.SampleRatio;
        if (isPrinted)
            _exports.Add(TelemetryExport.Start(configuration, static printed => printed.PrintSpans()));
        if (otlp.Traces && resource.Member is null)
        {
            foreach (var replica in epochs.Cluster.Hosted)
            {
                var (source, own) = (PbftTelemetry.SourceOf(replica).Name, resource.OfReplica(replica.Index));
                _exports.Add(TelemetryExport.Start(configuration, spans => spans.ExportSpans(otlp, source, own)));
            }
        }

        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_exports.Select(static export => Task.Run(export.Dispose, CancellationToken.None)));
}
