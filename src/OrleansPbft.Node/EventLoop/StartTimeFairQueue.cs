namespace OrleansPbft.Node;

/// <summary>
/// Start-time fair queuing (Goyal, Vin and Cheng, 1996) among the organisations, or among the keys of one organisation.
/// An organisation's queue is a flow of the root queue. Not thread-safe.
/// </summary>
/// <remarks>
/// Messages wait in several queues, so this class holds only the tags, and decides which flows those queues must skip.
/// A message's cost is known only afterwards. docs/internals/fairness.md#fair-queuing-of-clients names the classes
/// that add rules to plain fair queuing.
/// </remarks>
internal sealed class StartTimeFairQueue : Flow
{
    /// <summary>
    /// The virtual time runs at least as fast as the clock, so a flow gets this share even while the replica idles for
    /// another flow. It is below a half, because some costs cannot be measured.
    /// </summary>
    private const double MinShare = 0.45;

    /// <summary>Limits the time that finding the least tag takes. Further flows are throttled, but throttle nobody.</summary>
    private const int MaxActive = 32;

    /// <summary>After each so many long turns, the other flows get the time of one turn to show that they are busy.</summary>
    private const int TurnsPerAnticipation = 8;

    /// <summary>A flow may be this far ahead, so that cheap requests of several flows still share batches.</summary>
    private static readonly TimeSpan Threshold = TimeLimits.RequestBurst / MinShare;

    /// <summary>A flow is throttled for at most this long at a time, because the others may catch up or leave.</summary>
    private static readonly TimeSpan Recheck = 5 * TimeLimits.ThinkTime;

    private readonly List<Flow> _active = []; // the flows that may be backlogged
    private TimeSpan _lead; // of the virtual time over the clock
    private int _longTurns;

    /// <inheritdoc cref="Flow.OnArrived"/>
    public void OnArrived(Flow flow, Instant now, int calls)
    {
        flow.OnArrived(now, calls);
        if (_active.Contains(flow))
            return;
        if (_active.Count < MaxActive)
            _active.Add(flow);
        else if (FindIdle(now) is { } index)
            _active[index] = flow;
    }

    /// <summary>Advances a flow's finish tag, and the virtual time, for work that has just ended.</summary>
    /// <param name="took">How long the work has occupied the replica.</param>
    /// <param name="cost">That time and any surcharge.</param>
    public void Charge(Flow flow, TimeSpan took, TimeSpan cost, Instant now)
    {
        var virtualTime = now.Plus(_lead);
        var startTag = Instant.Max(flow.FinishTag, virtualTime.Plus(-took));
        if (startTag > virtualTime)
        {
            // The virtual time is the least start tag of the backlogged flows. A lone flow has delayed nobody, so it leaves
            // the virtual time alone, and its turns do not add up.
            if (FindFirst(flow, now) is { } first)
                virtualTime = Instant.Max(virtualTime, Instant.Min(startTag, first.FinishTag));
            else
                startTag = virtualTime;
        }

        _lead = virtualTime.Since(now);
        var finishTag = Instant.Min(startTag.Plus(cost / MinShare), virtualTime.Plus(MaxWaitAfter(took)));
        flow.FinishTag = Instant.Max(flow.FinishTag, finishTag);

        // Replicas run long turns at different times. A reader that waits for the others then looks light to each.
        if (took > TimeLimits.Turn && ++_longTurns % TurnsPerAnticipation == 0)
        {
            foreach (var other in _active)
            {
                if (other != flow)
                    other.Anticipate(now, took);
            }
        }
    }

    /// <summary>
    /// A flow is throttled while it is ahead both of the virtual time and of another backlogged flow. Returns when to ask
    /// again, which is not in the future if the flow may be served.
    /// </summary>
    public Instant ThrottledUntil(Flow flow, Instant now)
    {
        var tag = flow.FinishTag.Plus(-Threshold);
        var eligibleAt = tag.Plus(-_lead);
        if (eligibleAt <= now || FindFirst(flow, now) is not { } first || tag <= first.FinishTag)
            return default;
        return Instant.Min(eligibleAt, Instant.Min(first.BackloggedUntil(now), now.Plus(Recheck)));
    }

    /// <summary>True while another flow is backlogged.</summary>
    public bool IsContended(Flow flow, Instant now) => FindFirst(flow, now) is not null;

    /// <summary>Forgets a flow, unless it is backlogged or ahead of the virtual time.</summary>
    public bool TryForget(Flow flow, Instant now)
    {
        var isIdle = flow.FinishTag <= now.Plus(_lead) && flow.BackloggedUntil(now) <= now;
        if (isIdle)
            _active.Remove(flow);
        return isIdle;
    }

    /// <summary>
    /// A pause of the process is measured as somebody's work, so the wait is limited. But it may last as long as a job, or
    /// the longest calls would get most of the time.
    /// </summary>
    private static TimeSpan MaxWaitAfter(TimeSpan took) =>
        took <= TimeLimits.LongestJob ? TimeSpans.Max(took, TimeLimits.ClientThrottle) : TimeLimits.ClientThrottle;

    /// <summary>Finds the backlogged flow with the least tag.</summary>
    private Flow? FindFirst(Flow except, Instant now)
    {
        Flow? first = null;
        foreach (var flow in _active)
        {
            if (
                flow != except
                && flow.BackloggedUntil(now) > now
                && (first is null || flow.FinishTag < first.FinishTag)
            )
                first = flow;
        }

        return first;
    }

    private int? FindIdle(Instant now) =>
        _active.FindIndex(flow => flow.BackloggedUntil(now) <= now) is >= 0 and var index ? index : null;
}
