using System.Collections.Frozen;

namespace OrleansPbft.Node;

/// <summary>Keeps the newest events of all replicas of this process, in order of time. Thread-safe.</summary>
internal sealed class RecentEvents(int capacity)
{
    /// <summary>Retransmissions to the same replica count as one event, unless there is a pause of 10 s between them.</summary>
    private const long RetransmissionPauseUs = 10_000_000;

    private readonly Lock _gate = new(); // guards everything below
    private readonly RecordedEvent[] _events = new RecordedEvent[capacity];
    private readonly long?[] _resentAt = new long?[ClusterSize.MaxReplicas]; // by receiver
    private long _last; // the number of the newest event

    /// <summary>Adds an event and gives it a number.</summary>
    /// <remarks>
    /// A caller reads the clock before it calls this method, so another thread may add a later event in between. The
    /// new event's time is then raised to the time of the previous event. So numbers and times always have the same
    /// order, also for readers that stream the log.
    /// </remarks>
    public void Add(in RecordedEvent what)
    {
        lock (_gate)
        {
            if (what.Kind == EventKind.Resent)
            {
                var previous = _resentAt[what.About];
                _resentAt[what.About] = what.At;
                if (what.At - previous < RetransmissionPauseUs)
                    return;
            }

            var at = Math.Max(what.At, _events[_last % _events.Length].At);
            _last++;
            _events[_last % _events.Length] = what with { Id = _last, At = at };
        }
    }

    /// <summary>Gets the retained events whose numbers are above <paramref name="id"/>, oldest first, up to the limit.</summary>
    public RecordedEvent[] After(long id, int limit)
    {
        lock (_gate)
        {
            var first = Math.Max(Math.Min(id, _last), _last - _events.Length) + 1;
            return Copy(first, Math.Min(limit, _last - first + 1));
        }
    }

    /// <summary>Gets the newest events, oldest first.</summary>
    public RecordedEvent[] Newest(int limit)
    {
        lock (_gate)
        {
            var count = Math.Min(Math.Min(limit, _events.Length), _last);
            return Copy(_last - count + 1, count);
        }
    }

    /// <summary>The number of the newest event; 0 if there is none.</summary>
    public long Last
    {
        get
        {
            lock (_gate)
                return _last;
        }
    }

    private RecordedEvent[] Copy(long first, long count)
    {
        var copy = new RecordedEvent[Math.Max(0, count)];
        for (var i = 0; i < copy.Length; i++)
            copy[i] = _events[(first + i) % _events.Length];
        return copy;
    }
}

/// <summary>
/// Adds the events of one replica to the log. Frequent kinds of events are added at most once a second, with a count,
/// so that they do not displace rare events.
/// </summary>
internal sealed class ReplicaEvents(ReplicaId replica, RecentEvents log)
{
    private readonly FrozenDictionary<EventKind, LogLimiter> _limiters = Enum.GetValues<EventKind>()
        .Where(IsFrequent)
        .ToFrozenDictionary(
            static kind => kind,
            static _ => new LogLimiter(TimeSpan.MicrosecondsPerSecond, burst: 1, perSecond: 1)
        );

    /// <summary>
    /// Adds an event. An event of a frequent kind is only counted if the same kind was added less than a second ago.
    /// </summary>
    /// <returns>False if the event was only counted.</returns>
    public bool Add(
        EventKind kind,
        Instant at,
        long view,
        long sequence = 0,
        int about = 0,
        long amount = 0,
        string? detail = null
    )
    {
        var suppressed = 0L;
        if (_limiters.TryGetValue(kind, out var limiter) && !limiter.TryAdmit(at.Microseconds, out suppressed))
            return false;
        log.Add(new(0, at.Microseconds, replica.Index, kind, view, sequence, about, amount, suppressed, detail));
        return true;
    }

    /// <summary>Adds an event about a grain call. The caller limits their rate.</summary>
    public void AddCallProblem(EventKind kind, Instant at, long view, CallProblemDocument problem, long suppressed) =>
        log.Add(
            new(
                0,
                at.Microseconds,
                replica.Index,
                kind,
                view,
                problem.Sequence,
                0,
                0,
                suppressed,
                problem.Call,
                problem.Cause
            )
        );

    private static bool IsFrequent(EventKind kind) =>
        kind
            is EventKind.CheckpointStable
                or EventKind.RefusedBusy
                or EventKind.Deferred
                or EventKind.DonorDropped
                or EventKind.BatchFetched
                or EventKind.Accused
                or EventKind.StatesDiffer;
}
