using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>The clients' shares of a node's time (ADR 0019). Thread-safe.</summary>
/// <remarks>
/// The promise: while another client is active and within its share, no client gets more than 40 % of the time.
/// Time that no other client could use is free.
/// </remarks>
internal sealed class ClientShares(HostClock clock)
{
    /// <summary>It does not shrink with the number of active clients, because most of them need almost nothing.</summary>
    private const double Fraction = 0.4;

    private const int MaxActive = 4;
    private const int MinPruned = 4096;

    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    /// <summary>Each charge keeps a client active for this much longer, without the time spent on other clients.</summary>
    private static readonly TimeSpan ActivityPerCharge = TimeSpan.FromMilliseconds(50);

    /// <summary>A busy client that falls silent may only be waiting for other replicas, which an attacker keeps busy.</summary>
    private static readonly TimeSpan MaxActivity = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly Dictionary<ClientId, TimeShare> _shares = [];
    private readonly List<(ClientId Client, Instant Until)> _active = []; // the most recent last
    private int _pruneAt = MinPruned;

    /// <summary>The account for reminders, one-way calls and purging. No key has this id.</summary>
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
    /// <param name="surcharge">What the work costs at other times, or at other replicas.</param>
    /// <returns>How long the client must wait now; zero or less if it is within its share.</returns>
    public TimeSpan Charge(ClientId client, TimeSpan cost, TimeSpan surcharge = default)
    {
        var now = clock.Now;
        lock (_gate)
        {
            MarkActive(client, now, cost);
            if (HasCompetitor(client, now))
                ShareOf(client, now).Charge(now, cost, Fraction, surcharge);
            return _shares.GetValueOrDefault(client)?.ThrottledUntil.Since(now) ?? TimeSpan.Zero;
        }
    }

    /// <summary>Charges for a poll for scheduled work. That work has its own share, because the poller has not caused it.</summary>
    /// <returns>What the poller must pay nevertheless, because it has not waited for <see cref="ScheduledWorkDelay"/>.</returns>
    public TimeSpan ChargeScheduledWork(TimeSpan cost, TimeSpan surcharge)
    {
        var tooEarlyBy = TimeSpans.Max(TimeSpan.Zero, ScheduledWorkDelay);
        Charge(Scheduled, cost, surcharge);
        return TimeSpans.Min(cost, tooEarlyBy);
    }

    /// <summary>Returns true if another active client could be served now.</summary>
    private bool HasCompetitor(ClientId client, Instant now)
    {
        foreach (var (other, _) in _active)
        {
            if (other != client && !(_shares.GetValueOrDefault(other)?.ThrottledUntil > now))
                return true;
        }

        return false;
    }

    private void MarkActive(ClientId client, Instant now, TimeSpan cost)
    {
        var ownUntil = now;
        var latest = now.Plus(MaxActivity);
        for (var i = _active.Count - 1; i >= 0; i--)
        {
            var (other, until) = _active[i];
            if (other == client)
                ownUntil = Instant.Max(now, until);

            // The others could not be served meanwhile, so that time does not make them idle.
            until = Instant.Min(until.Plus(cost), latest);
            if (until < now || other == client)
                _active.RemoveAt(i);
            else
                _active[i] = (other, until);
        }

        if (_active.Count == MaxActive)
            _active.RemoveAt(0);
        _active.Add((client, Instant.Min(ownUntil.Plus(ActivityPerCharge), latest)));
    }

    private TimeShare ShareOf(ClientId client, Instant now)
    {
        if (_shares.TryGetValue(client, out var share))
            return share;
        if (_shares.Count >= _pruneAt)
        {
            // Only a few clients can be in debt at a time, because each has used at least a whole burst.
            foreach (var (known, _) in _shares.Where(entry => entry.Value.ThrottledUntil <= now))
                _shares.Remove(known);
            _pruneAt = _shares.Count + MinPruned;
        }

        return _shares[client] = new(Burst, MaxWait);
    }
}
