namespace OrleansPbft.Node;

/// <summary>A client key or an organisation in a <see cref="StartTimeFairQueue"/>. Not thread-safe.</summary>
/// <remarks>
/// A client that waits for each answer has no message at the replica most of the time. So, as in anticipatory disk
/// scheduling (Iyer and Druschel, 2001), a flow with short think times stays backlogged between its messages. A token
/// bucket decides that: each message adds credit, and think time uses it up. A flow without credit is classed as light.
/// </remarks>
internal class Flow
{
    /// <summary>Calls pile up while a client waits for other replicas, so a large message excuses a longer silence.</summary>
    private static readonly TimeSpan CreditPerCall = TimeSpan.FromMilliseconds(2);

    /// <summary>It takes several quick messages to make a light flow backlogged.</summary>
    private static readonly TimeSpan MinCredit = -3 * TimeLimits.ThinkTime;

    private TimeSpan _credit = MinCredit;
    private Instant _since; // the arrival while the flow waits, and otherwise the last answer
    private bool _isWaiting;

    /// <summary>The virtual time at which the flow's work so far ends. Its next message starts there, or later.</summary>
    public Instant FinishTag { get; set; } = new(long.MinValue / 2);

    /// <summary>Until when the flow counts as backlogged, if it sends nothing more.</summary>
    /// <remarks>
    /// A light flow is served in its turn, and is backlogged only once it starves. A message that has had no answer
    /// after the longest job was dropped.
    /// </remarks>
    public Instant BackloggedUntil(Instant now)
    {
        if (!_isWaiting)
            return _since.Plus(_credit);
        var isStarved = now.Since(_since) >= TimeLimits.TrialSlice;
        return _credit > TimeSpan.Zero || isStarved ? _since.Plus(TimeLimits.LongestJob) : default;
    }

    /// <summary>Notes a request or read, for whose calls somebody waits.</summary>
    public void OnArrived(Instant now, int calls)
    {
        var silence = now.Since(_since);
        if (_isWaiting && silence < TimeLimits.LongestJob)
            return;
        var earned = TimeLimits.ThinkTime + (calls * CreditPerCall);
        _credit = TimeSpans.Min(TimeSpans.Max(_credit - silence, MinCredit) + earned, TimeLimits.ClientActivity);
        (_since, _isWaiting) = (now, true);
    }

    /// <summary>Notes that an answer has left, with which the think time begins.</summary>
    public void OnAnswered(Instant now)
    {
        if (_isWaiting)
            (_since, _isWaiting) = (now, false);
    }

    /// <summary>Allows a flow that has lately called this much think time from now on.</summary>
    public void Anticipate(Instant now, TimeSpan thinkTime)
    {
        var silence = now.Since(_since);
        if (silence <= TimeLimits.ClientActivity)
            _credit = TimeSpans.Max(_credit, _isWaiting ? thinkTime : silence + thinkTime);
    }
}
