using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Logs;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace OrleansPbft.Admin;

/// <summary>Configures what a process, or one of its replicas, exports with OpenTelemetry.</summary>
internal static class OpenTelemetryBuilderExtensions
{
    /// <summary>
    /// Exports the signals that the environment variables enable, over OTLP. The spans of replicas are exported
    /// separately, by <see cref="ExportSpans"/>.
    /// </summary>
    /// <remarks>Each signal gets its own exporter, because <c>UseOtlpExporter</c> always exports all three.</remarks>
    public static IOpenTelemetryBuilder ExportProcess(
        this IOpenTelemetryBuilder builder,
        OtlpSettings settings,
        TelemetryResource resource
    )
    {
        builder.ConfigureResource(resource.Describe);
        if (settings.Traces)
            builder.WithTracing(traces => Listen(traces, PbftTelemetry.Name).AddOtlpExporter(settings.ApplyToTraces));
        if (settings.Metrics)
            builder.WithMetrics(metrics =>
                metrics
                    .AddMeter(PbftTelemetry.Name)
                    .AddRuntimeInstrumentation()
                    .AddOtlpExporter(settings.ApplyToMetrics)
            );
        if (settings.Logs)
            builder.WithLogging(
                logs => logs.AddOtlpExporter(settings.ApplyToLogs),
                static logs => logs.IncludeFormattedMessage = true
            );
        return builder;
    }

    /// <summary>Exports the spans of one source with a resource of its own.</summary>
    /// <param name="builder">
    /// A builder for this source alone, because everything that a builder exports has the same resource.
    /// </param>
    /// <param name="source">The source of a replica.</param>
    public static void ExportSpans(
        this IOpenTelemetryBuilder builder,
        OtlpSettings settings,
        string source,
        TelemetryResource resource
    ) =>
        builder
            .ConfigureResource(resource.Describe)
            .WithTracing(traces => Listen(traces, source).AddOtlpExporter(settings.ApplyToTraces));

    /// <summary>Prints the spans of all grains with the console exporter, in the order in which they are written.</summary>
    /// <remarks>There is no resource, because the exporter would repeat it for each span. Spans name their replicas.</remarks>
    public static void PrintSpans(this IOpenTelemetryBuilder builder) =>
        builder
            .ConfigureResource(static resource => resource.Clear())
            .WithTracing(static traces =>
                Listen(traces, PbftTelemetry.Name, PbftTelemetry.AnyReplica)
                    // The exporter's default processor would print on the replica's thread.
                    .AddProcessor(
                        new BatchActivityExportProcessor(
                            new ConsoleActivityExporter(new()),
                            scheduledDelayMilliseconds: 500
                        )
                    )
            );

    // The root span decides whether a trace is recorded (TraceSampling). All other spans follow their parents.
    private static TracerProviderBuilder Listen(TracerProviderBuilder traces, params string[] sources) =>
        traces.AddSource(sources).SetSampler(new ParentBasedSampler(new AlwaysOffSampler()));
}
