using System.Diagnostics;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Why a grain method runs. The names appear in metrics and in the HTTP API.</summary>
internal enum InvocationKind
{
    /// <summary>A client has called the method in a request that the replicas order.</summary>
    Ordered,

    /// <summary>A client has called a read-only method, and each replica answers without ordering.</summary>
    Read,

    /// <summary>Another grain has called the method, and waits for the result.</summary>
    Nested,

    /// <summary>The call was stored to run later, as <see cref="ScheduledWork"/>.</summary>
    Scheduled,
}

/// <summary>The costs of all grain methods that a silo has run.</summary>
/// <param name="Since">When the silo began to count.</param>
/// <param name="Methods">The totals, beginning with the method that has taken the most time.</param>
internal sealed record MethodProfile(DateTimeOffset Since, MethodTotals[] Methods);

/// <summary>The summed costs of one kind of calls of one method, without the grain calls nested in them.</summary>
/// <param name="Method">The grain type and the method, such as <c>Account.Transfer</c>.</param>
/// <param name="Kind">The name of an <see cref="InvocationKind"/>.</param>
/// <param name="MaxSteps">The most steps that a single call has taken.</param>
/// <param name="MaxStepsKey">The grain key of the latest call that took that many steps.</param>
internal sealed record MethodTotals(
    string Method,
    string Kind,
    long Calls,
    double Seconds,
    long Steps,
    long BytesWritten,
    long MaxSteps,
    string MaxStepsKey
);

/// <summary>Sums the costs of grain calls by method, for the metrics and the dashboard. Thread-safe.</summary>
/// <remarks>
/// Every run of a method counts, because a call that fails or whose outcome is discarded has occupied the replica too.
/// Only the first call of a method allocates memory.
/// </remarks>
internal sealed class MethodProfiler(TimeProvider time)
{
    private readonly DateTimeOffset _since = time.GetUtcNow();
    private readonly ConcurrentDictionary<Series, Counters> _counters = new();

    /// <summary>Counts a call that has ended.</summary>
    /// <remarks>
    /// The names of the grain type and the method must come from the program, and never from a client's request. Each
    /// new name stays in memory, and becomes a time series in the operator's monitoring system.
    /// </remarks>
    public void Record(GrainPath grain, string method, InvocationKind kind, CallCost cost) =>
        _counters.GetOrAdd(new(grain.Name, method, kind), static _ => new()).Add(grain.Key, cost);

    public MethodProfile Snapshot() =>
        new(
            _since,
            [
                .. _counters
                    .Select(static entry => entry.Value.Read(entry.Key))
                    .Where(static totals => totals.Calls > 0) // another thread may be about to add the first call
                    .OrderByDescending(static totals => totals.Seconds),
            ]
        );

    private readonly record struct Series(string Grain, string Method, InvocationKind Kind);

    private sealed class Counters
    {
        private readonly Lock _gate = new();
        private long _calls;
        private CallCost _sum;
        private (long Steps, string Key) _max = (0, "");

        public void Add(string key, CallCost cost)
        {
            lock (_gate)
            {
                _calls++;
                _sum += cost;
                if (cost.Steps >= _max.Steps)
                    _max = (cost.Steps, key);
            }
        }

        public MethodTotals Read(Series series)
        {
            var (method, kind) = ($"{series.Grain}.{series.Method}", series.Kind.ToString());
            lock (_gate)
            {
                var seconds = (double)_sum.Ticks / Stopwatch.Frequency;
                return new(method, kind, _calls, seconds, _sum.Steps, _sum.BytesWritten, _max.Steps, _max.Key);
            }
        }
    }
}
