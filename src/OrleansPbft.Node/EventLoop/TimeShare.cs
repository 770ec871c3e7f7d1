namespace OrleansPbft.Node;

/// <summary>
/// One peer's share of a replica's processing time, as a token bucket that may go into debt.
/// Not thread-safe.
/// </summary>
/// <remarks>
/// The cost of work is known only afterwards. So the peer is served first, and must then wait if it has exceeded its
/// share.
/// </remarks>
/// <param name="burst">How much processing time an idle peer may use at once without waiting.</param>
/// <param name="maxWait">
/// The longest wait that one charge usually causes. The limit is needed because a pause of the whole process is
/// measured as part of some peer's work.
/// </param>
internal sealed class TimeShare(TimeSpan burst, TimeSpan maxWait)
{
    /// <summary>The peer is not served before this time. It is in the past while the peer has credit.</summary>
    public Instant ThrottledUntil { get; private set; } = new(long.MinValue / 2);

    /// <summary>Charges for work that has just ended.</summary>
    /// <param name="fraction">How much of the node's time the peer may have in the long run, above 0 and up to 1.</param>
    public void Charge(Instant now, TimeSpan cost, double fraction)
    {
        var paidUntil = Instant.Max(ThrottledUntil, now.Plus(-cost - (burst / fraction)));
        // The wait may be as long as the work, so that the peer gets at most half of the time. A measurement that is
        // longer than any job probably includes a pause.
        var wait = cost <= TimeLimits.LongestJob ? TimeSpans.Max(maxWait, cost) : maxWait;
        var latest = Instant.Min(
            Instant.Max(ThrottledUntil, now).Plus(wait),
            now.Plus(TimeLimits.MaxThrottles * maxWait)
        );
        ThrottledUntil = Instant.Min(paidUntil.Plus(cost / fraction), latest);
    }
}
