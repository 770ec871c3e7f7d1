using System.Collections.Concurrent;
using System.Diagnostics;
using OpenTelemetry;
using OpenTelemetry.Trace;

namespace OrleansPbft.ReplicatedGrains.Tests.Tracing;

/// <summary>
/// OpenTelemetry's SDK, set up as docs/reference/telemetry.md tells an application to. Its sampler follows the parent,
/// and records every root except those of <see cref="Begin"/> that are not sampled.
/// </summary>
internal sealed class ExportedSpans : IDisposable
{
    public const string TraceState = "vendor=value";

    private const string Dropped = "dropped";

    private readonly ActivitySource _application = new("application");
    private readonly ConcurrentQueue<Activity> _spans = [];
    private readonly TracerProvider _provider;

    public ExportedSpans(bool withHttp = true)
    {
        var traces = Sdk.CreateTracerProviderBuilder()
            .AddSource(_application.Name, "OrleansPbft*")
            .SetSampler(new ParentBasedSampler(new RootSampler()))
            .AddProcessor(new SimpleActivityExportProcessor(new Exporter(_spans)));
        _provider = (withHttp ? traces.AddSource("System.Net.Http").AddAspNetCoreInstrumentation() : traces).Build();
    }

    /// <summary>The spans that the product has exported for calls. Maintenance has traces of its own.</summary>
    public Activity[] OfCalls =>
        [
            .. _spans.Where(static span =>
                span.Source.Name.StartsWith("OrleansPbft", StringComparison.Ordinal)
                && span.OperationName is not ("view-change" or "checkpoint" or "state-transfer" or "recovery")
            ),
        ];

    /// <summary>Begins a new trace, and makes it current.</summary>
    public Activity Begin(bool isSampled = true)
    {
        var root = _application.StartActivity(isSampled ? "caller" : Dropped)!;
        root.TraceStateString = TraceState;
        Assert.Equal(isSampled, root.Recorded);
        return root;
    }

    public Activity[] In(Activity root) => [.. _spans.Where(span => span.TraceId == root.TraceId)];

    public void Dispose()
    {
        _provider.Dispose();
        _application.Dispose();
    }

    private sealed class RootSampler : Sampler
    {
        public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
            new(isSampled: samplingParameters.Name != Dropped);
    }

    private sealed class Exporter(ConcurrentQueue<Activity> spans) : BaseExporter<Activity>
    {
        public override ExportResult Export(in Batch<Activity> batch)
        {
            foreach (var span in batch)
                spans.Enqueue(span);
            return ExportResult.Success;
        }
    }
}
