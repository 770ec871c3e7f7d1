using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Limits each client's share of a replica's processing time (ADR 0019). A client is charged the time that its messages
/// take, and must wait once it has exceeded its share. Thread-safe.
/// </summary>
/// <remarks>
/// While another client is active and within its share, no client gets more than 40 % of the time. A client is not
/// charged for time that no other client could have used.
/// </remarks>
internal sealed class ClientShares(HostClock clock)
{
    /// <summary>
    /// The share of one client. The share does not shrink with the number of active clients, because most clients need
    /// almost no time.
    /// </summary>
    private const double Fraction = 0.4;

    /// <summary>
    /// The share for the work that grains schedule, such as reminders. It is smaller than a client's share, because the
    /// client whose calls schedule that work uses its own share in addition.
    /// </summary>
    private const double ScheduledFraction = 0.25;

    private const int MaxActive = 4;
    private const int MinPruned = 4096;

    /// <summary>
    /// Each charge extends the period in which a client counts as active by this much. Time spent on other clients does
    /// not use up that period.
    /// </summary>
    private static readonly TimeSpan ActivityPerCharge = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private readonly Dictionary<ClientId, TimeShare> _shares = [];
    private readonly List<(ClientId Client, Instant Until)> _active = []; // the most recent last
    private int _pruneAt = MinPruned;

    /// <summary>
    /// The pseudo-client that is charged for reminders, one-way calls and purging. No real client has this id.
    /// </summary>
    private static ClientId Scheduled => new(UInt128.MaxValue);

    /// <summary>How long a silo should wait before it polls for scheduled work; zero or less if it need not.</summary>
    public TimeSpan ScheduledWorkDelay => DelayOf(Scheduled);

    /// <summary>How long a client must wait; zero or less if it is within its share.</summary>
    public TimeSpan DelayOf(ClientId client) => ThrottledUntil(client).Since(clock.Now);

    /// <summary>When a client may be served again. It is in the past unless the client has exceeded its share.</summary>
    public Instant ThrottledUntil(ClientId client)
    {
        lock (_gate)
            return _shares.GetValueOrDefault(client)?.ThrottledUntil ?? default;
    }

    /// <summary>Charges a client for work that has just ended.</summary>
    /// <param name="cost">How long the work took.</param>
    /// <param name="surcharge">The additional cost that the work causes later, or at other replicas.</param>
    /// <returns>How long the client must wait now; zero or less if it is within its share.</returns>
    public TimeSpan Charge(ClientId client, TimeSpan cost, TimeSpan surcharge = default)
    {
        var now = clock.Now;
        lock (_gate)
        {
            MarkActive(client, now, cost);
            if (HasCompetitor(client, now))
                ShareOf(client, now).Charge(now, cost, client == Scheduled ? ScheduledFraction : Fraction, surcharge);
            return _shares.GetValueOrDefault(client)?.ThrottledUntil.Since(now) ?? TimeSpan.Zero;
        }
    }

    /// <summary>
    /// Charges for a poll, which is a request that a silo sends as a client to make the replicas run the due scheduled
    /// work. That work has its own share, because the polling client has not caused it.
    /// </summary>
    /// <returns>
    /// The part of the cost that the polling client must also pay, because it polled before
    /// <see cref="ScheduledWorkDelay"/> had passed.
    /// </returns>
    public TimeSpan ChargeScheduledWork(TimeSpan cost, TimeSpan surcharge)
    {
        var tooEarlyBy = TimeSpans.Max(TimeSpan.Zero, ScheduledWorkDelay);
        Charge(Scheduled, cost, surcharge);
        return TimeSpans.Min(cost, tooEarlyBy);
    }

    /// <summary>Returns true if another active client could be served now.</summary>
    private bool HasCompetitor(ClientId client, Instant now)
    {
        foreach (var (other, until) in _active)
        {
            if (other != client && until >= now && !(_shares.GetValueOrDefault(other)?.ThrottledUntil > now))
                return true;
        }

        return false;
    }

    private void MarkActive(ClientId client, Instant now, TimeSpan cost)
    {
        var ownUntil = now;
        var latest = now.Plus(TimeLimits.ClientActivity);
        for (var i = _active.Count - 1; i >= 0; i--)
        {
            var (other, until) = _active[i];
            if (other == client)
                ownUntil = Instant.Max(now, until);

            // Other clients could not be served during this work, so its duration does not count as their idle time.
            // A client that seems idle stays in the list, because it may be waiting for work that is not charged yet.
            until = Instant.Min(until.Plus(cost), latest);
            if (other == client)
                _active.RemoveAt(i);
            else if (until >= now)
                _active[i] = (other, until);
        }

        if (_active.Count == MaxActive)
            _active.RemoveAt(Math.Max(0, IndexOfIdle(now)));
        _active.Add((client, Instant.Min(ownUntil.Plus(ActivityPerCharge), latest)));
    }

    private int IndexOfIdle(Instant now)
    {
        var index = 0;
        while (index < _active.Count && _active[index].Until >= now)
            index++;
        return index < _active.Count ? index : -1;
    }

    private TimeShare ShareOf(ClientId client, Instant now)
    {
        if (_shares.TryGetValue(client, out var share))
            return share;
        if (_shares.Count >= _pruneAt)
        {
            // Forget the clients that are not throttled. Few clients remain, because a client is throttled only after
            // it has used at least TimeLimits.RequestBurst of the replica's time.
            foreach (var (known, used) in _shares)
            {
                if (used.ThrottledUntil <= now)
                    _shares.Remove(known);
            }

            _pruneAt = _shares.Count + MinPruned;
        }

        return _shares[client] = new(TimeLimits.RequestBurst, TimeLimits.ClientThrottle);
    }
}
