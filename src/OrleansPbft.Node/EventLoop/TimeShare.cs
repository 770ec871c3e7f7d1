namespace OrleansPbft.Node;

/// <summary>One party's share of a node's time, as a token bucket that may go into debt. Not thread-safe.</summary>
/// <remarks>What work costs is known only afterwards. So the party is served first, and waits if that was too much.</remarks>
/// <param name="burst">How much work a party that was quiet gets at once.</param>
/// <param name="maxWait">The longest wait for one piece of work. A pause of the whole process is measured as somebody's work too.</param>
internal sealed class TimeShare(TimeSpan burst, TimeSpan maxWait)
{
    /// <summary>The waits for this many pieces add up, so a party gains nothing by filling the pipeline with costly requests.</summary>
    private const int MaxWaits = 4;

    /// <summary>The party is not served before this time. It is in the past while the party has credit.</summary>
    public Instant ThrottledUntil { get; private set; } = new(long.MinValue / 2);

    /// <summary>Charges for work that has just ended.</summary>
    /// <param name="fraction">How much of the node's time the party may have in the long run, above 0 and up to 1.</param>
    /// <param name="surcharge">A further cost that has taken no time here and now.</param>
    public void Charge(Instant now, TimeSpan cost, double fraction, TimeSpan surcharge = default)
    {
        var paidUntil = Instant.Max(ThrottledUntil, now.Plus(-cost - (burst / fraction)));
        var latest = Instant.Min(Instant.Max(ThrottledUntil, now).Plus(maxWait), now.Plus(MaxWaits * maxWait));
        ThrottledUntil = Instant.Min(paidUntil.Plus((cost + surcharge) / fraction), latest);
    }
}
