using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace OrleansPbft.Storage;

/// <summary>The metrics of a replica's journal. Flushes are timed only if a listener is attached.</summary>
internal readonly struct JournalMetrics(ReplicaId replica)
{
    private static readonly Meter Meter = new("OrleansPbft");
    private static readonly Histogram<double> Durations = Meter.CreateHistogram(
        "pbft.journal.flush.duration",
        "s",
        "Duration of a journal write and the following disk flush. One flush serves all waiting callers.",
        tags: null,
        advice: new InstrumentAdvice<double>
        {
            HistogramBucketBoundaries =
            [
                0.00005,
                0.0001,
                0.00025,
                0.0005,
                0.001,
                0.0025,
                0.005,
                0.01,
                0.025,
                0.05,
                0.1,
                0.25,
                0.5,
                1,
                5,
            ],
        }
    );

    private static readonly TaggedCounter Written = Meter.Counter(
        "pbft.journal.written",
        "By",
        "Bytes of records that were made durable."
    );

    private static readonly TaggedCounter NotDeleted = Meter.Counter(
        "pbft.journal.delete.failures",
        "{file}",
        "Obsolete files that could not be deleted, and still occupy disk space."
    );

    private readonly KeyValuePair<string, object?> _replica = new("pbft.replica", replica.Index);

    /// <summary>Returns the time at which a flush begins, or 0 if nobody listens.</summary>
    public static long Begin() => Durations.Enabled ? Stopwatch.GetTimestamp() : 0;

    /// <summary>Begins the replica's counters at 0.</summary>
    public JournalMetrics Declare()
    {
        Written.Declare(_replica);
        NotDeleted.Declare(_replica);
        return this;
    }

    /// <summary>Counts a flush, and the bytes that it made durable.</summary>
    public void OnFlushed(long began, long bytes)
    {
        if (began != 0)
            Durations.Record(Stopwatch.GetElapsedTime(began).TotalSeconds, _replica);
        Written.Add(bytes, _replica);
    }

    /// <summary>Counts an unneeded file that could not be deleted.</summary>
    public void OnNotDeleted() => NotDeleted.Add(1, _replica);
}
