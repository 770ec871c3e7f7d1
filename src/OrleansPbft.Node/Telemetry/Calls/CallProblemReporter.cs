namespace OrleansPbft.Node;

/// <summary>Writes one replica's call problems to the metrics, the log and the list of events. Not thread-safe.</summary>
/// <remarks>
/// Any client can repeat a non-deterministic call. The metric counts every problem, but log entries and events are
/// rate-limited.
/// </remarks>
/// <param name="events">Null if events are not recorded.</param>
internal sealed class CallProblemReporter(ReplicaId replica, ReplicaMetrics metrics, ReplicaEvents? events, ILogger log)
{
    private readonly Dictionary<ProtocolEventKind, LogLimiter> _limits = [];

    public void Report(in ProtocolEvent what, CallProblemDocument problem, Instant now)
    {
        // OutcomesDiffer only adds the cause to a failure that is already counted.
        if (what.Kind != ProtocolEventKind.OutcomesDiffer)
            metrics.OnCallProblem(replica.Index, problem.Kind);

        if (!_limits.TryGetValue(what.Kind, out var limit))
            _limits[what.Kind] = limit = new(TimeSpan.MicrosecondsPerSecond);
        if (!limit.TryAdmit(now.Microseconds, out var suppressed))
            return;

        log.Write(replica, what, problem, LogLimiter.Describe(suppressed));
        events?.AddCallProblem((EventKind)what.Kind, now, what.View.Number, problem, suppressed);
    }
}
