using System.Diagnostics;
using OrleansPbft.Client;

namespace OrleansPbft.Tests;

/// <summary>Listens to spans with parent-based sampling: a span is recorded only if its parent is recorded.</summary>
internal static class RecordedSpans
{
    /// <summary>Reports each span that ends, until the returned listener is disposed.</summary>
    public static ActivityListener Listen(Action<Activity> onEnded)
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name.StartsWith(PbftTelemetry.Name, StringComparison.Ordinal),
            Sample = static (ref ActivityCreationOptions<ActivityContext> options) =>
                options.Parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded)
                    ? ActivitySamplingResult.AllDataAndRecorded
                    : ActivitySamplingResult.None,
            ActivityStopped = onEnded,
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }
}
