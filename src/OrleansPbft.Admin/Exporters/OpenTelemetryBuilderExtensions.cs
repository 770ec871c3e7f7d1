using System.Diagnostics;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>Configures what a process, or one of its replicas, exports with OpenTelemetry.</summary>
internal static class OpenTelemetryBuilderExtensions
{
    /// <summary>
    /// Exports the signals that the environment variables enable, over OTLP. The spans of replicas are exported
    /// separately, by <see cref="ExportSpans"/>.
    /// </summary>
    public static IOpenTelemetryBuilder ExportProcess(
        this IOpenTelemetryBuilder builder,
        OtlpSettings settings,
        TelemetryResource resource
    )
    {
        builder.ConfigureResource(resource.Describe);
        if (settings.Traces)
            builder.WithTracing(static traces => Listen(traces, PbftTelemetry.Name));
        if (settings.Metrics)
            builder.WithMetrics(static metrics => metrics.AddMeter(PbftTelemetry.Name).AddRuntimeInstrumentation());
        if (settings.Logs)
            builder.WithLogging(configureBuilder: null, static logs => logs.IncludeFormattedMessage = true);
        return builder.UseOtlpExporter();
    }

    /// <summary>Exports the spans of one source with a resource of its own.</summary>
    /// <param name="builder">
    /// A builder for this source alone, because everything that a builder exports has the same resource.
    /// </param>
    /// <param name="source">The source: a replica, or the clients of the process.</param>
    public static void ExportSpans(
        this IOpenTelemetryBuilder builder,
        string source,
        TelemetryResource resource,
        bool byOtlp,
        bool onConsole
    )
    {
        builder
            .ConfigureResource(resource.Describe)
            .WithTracing(traces =>
            {
                Listen(traces, source);
                if (onConsole)
                    traces.AddProcessor(
                        new BatchActivityExportProcessor(new SerializedExporter(), scheduledDelayMilliseconds: 500)
                    );
            });
        if (byOtlp)
            builder.UseOtlpExporter();
    }

    /// <summary>
    /// Prints one batch of spans at a time, so that the output of the replicas' exporter threads does not interleave.
    /// </summary>
    private sealed class SerializedExporter() : ConsoleActivityExporter(new())
    {
        private static readonly Lock Gate = new();

        public override ExportResult Export(in Batch<Activity> batch)
        {
            lock (Gate)
                return base.Export(batch);
        }
    }

    // The root span decides whether a trace is recorded (TraceSampling). All other spans follow their parents.
    private static void Listen(TracerProviderBuilder traces, string source) =>
        traces.AddSource(source).SetSampler(new ParentBasedSampler(new AlwaysOffSampler()));
}
