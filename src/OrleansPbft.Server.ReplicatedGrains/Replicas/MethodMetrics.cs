using System.Diagnostics.Metrics;

namespace OrleansPbft.Server;

/// <summary>The metrics of the methods of replicated grains.</summary>
internal static class MethodMetrics
{
    /// <summary>Creates a profiler, and publishes its totals as counters.</summary>
    /// <remarks>
    /// The counters are read on demand. So no listener's code runs inside a grain call, where that code would slow the
    /// call, and could change its result by throwing.
    /// </remarks>
    public static MethodProfiler CreateProfiler(IMeterFactory meters, TimeProvider time)
    {
        var profiler = new MethodProfiler(time);
        var meter = meters.Create(PbftTelemetry.Name);
        Publish(
            "pbft.method.calls",
            "{call}",
            "Runs of a grain method, including failed and discarded runs, by pbft.method and pbft.call.kind.",
            static totals => totals.Calls
        );
        Publish(
            "pbft.method.time",
            "s",
            "Time in a grain method, with loading and saving, without nested grain calls, by pbft.method and pbft.call.kind.",
            static totals => totals.Seconds
        );
        Publish(
            "pbft.method.steps",
            "{step}",
            "Steps of a grain method, without nested grain calls, by pbft.method and pbft.call.kind.",
            static totals => totals.Steps
        );
        Publish(
            "pbft.method.written",
            "By",
            "Keys and values that a grain method has stored, without nested grain calls, by pbft.method and pbft.call.kind.",
            static totals => totals.BytesWritten
        );
        return profiler;

        void Publish<T>(string name, string unit, string description, Func<MethodTotals, T> read)
            where T : struct =>
            meter.CreateObservableCounter(
                name,
                () => profiler.Snapshot().Methods.Select(totals => new Measurement<T>(read(totals), TagsOf(totals))),
                unit,
                description
            );
    }

    private static KeyValuePair<string, object?>[] TagsOf(MethodTotals totals) =>
        [new("pbft.method", totals.Method), new("pbft.call.kind", totals.Kind)];
}
