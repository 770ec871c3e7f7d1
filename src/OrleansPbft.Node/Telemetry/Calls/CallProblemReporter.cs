using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Writes one replica's call problems to the metrics, the log and the list of events. Not thread-safe.
/// </summary>
/// <remarks>
/// Any client can repeat a call that differs. So the metric counts every problem, but log and events get a limited
/// number. Requests with a single call have a limit of their own: a client halves a failed request until the call to
/// blame is alone, and the reports about the halves must not suppress the report that names that call.
/// </remarks>
/// <param name="events">Null if no history is kept.</param>
internal sealed class CallProblemReporter(ReplicaId replica, ReplicaMetrics metrics, ReplicaEvents? events, ILogger log)
{
    private readonly Dictionary<(ProtocolEventKind Kind, bool IsShared), LogLimiter> _limits = [];

    public void Report(in ProtocolEvent what, CallProblemDocument problem, Instant now)
    {
        // OutcomesDiffer only adds the cause to a failure that is already counted.
        if (what.Kind != ProtocolEventKind.OutcomesDiffer)
            metrics.OnCallProblem(replica.Index, problem.Kind);

        var key = (what.Kind, what.Call?.Calls > 1);
        if (!_limits.TryGetValue(key, out var limit))
            _limits[key] = limit = new(TimeSpan.MicrosecondsPerSecond);
        if (!limit.TryAdmit(now.Microseconds, out var suppressed))
            return;

        log.Write(replica, what, problem, suppressed);
        events?.AddCallProblem((EventKind)what.Kind, now, what.View.Number, problem, suppressed);
    }
}
