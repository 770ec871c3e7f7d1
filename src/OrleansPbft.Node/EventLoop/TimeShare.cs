using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// One party's (a peer's or a client's) share of a replica's processing time, as a token bucket that may go into debt.
/// Not thread-safe.
/// </summary>
/// <remarks>
/// The cost of work is known only afterwards. So the party is served first, and must then wait if it has exceeded its
/// share.
/// </remarks>
/// <param name="burst">How much processing time an idle party may use at once without waiting.</param>
/// <param name="maxWait">
/// The longest wait that one charge usually causes. The limit is needed because a pause of the whole process is
/// measured as part of some party's work.
/// </param>
internal sealed class TimeShare(TimeSpan burst, TimeSpan maxWait)
{
    /// <summary>The party is not served before this time. It is in the past while the party has credit.</summary>
    public Instant ThrottledUntil { get; private set; } = new(long.MinValue / 2);

    /// <summary>Charges for work that has just ended.</summary>
    /// <param name="fraction">How much of the node's time the party may have in the long run, above 0 and up to 1.</param>
    /// <param name="surcharge">An additional cost that the work causes later, or on other machines.</param>
    /// <param name="maxLag">
    /// How far the party may have fallen behind and still catch up, as after the long turns of others. A party that is
    /// further behind was idle, and has only its burst.
    /// </param>
    public void Charge(
        Instant now,
        TimeSpan cost,
        double fraction,
        TimeSpan surcharge = default,
        TimeSpan maxLag = default
    )
    {
        var ofIdleParty = now.Plus(-cost - (burst / fraction));
        var paidUntil = ThrottledUntil.Plus(maxLag) < ofIdleParty ? ofIdleParty : ThrottledUntil;
        // The wait may be as long as the work, so that the party gets at most half of the time. A measurement that is
        // longer than any job probably includes a pause.
        var wait = cost <= TimeLimits.LongestJob ? TimeSpans.Max(maxWait, cost) : maxWait;
        var latest = Instant.Min(
            Instant.Max(ThrottledUntil, now).Plus(wait),
            now.Plus(TimeLimits.MaxThrottles * maxWait)
        );
        ThrottledUntil = Instant.Min(paidUntil.Plus((cost + surcharge) / fraction), latest);
    }

    /// <summary>Forgives the part of the debt that lasts beyond a time.</summary>
    public void LimitTo(Instant latest) => ThrottledUntil = Instant.Min(ThrottledUntil, latest);
}
