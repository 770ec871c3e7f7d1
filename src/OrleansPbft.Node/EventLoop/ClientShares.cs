namespace OrleansPbft.Node;

/// <summary>The clients' shares of a node's time (ADR 0019). Thread-safe.</summary>
/// <remarks>
/// The promise: while other clients are active, no client gets more than 40 % of the time. With more of them it gets an
/// equal part of 80 %, but at least 20 %. A client that is alone is not charged, and can use the whole node.
/// </remarks>
internal sealed class ClientShares(HostClock clock)
{
    /// <summary>How long a client counts as active after it was served, without the time spent on other clients.</summary>
    public static readonly TimeSpan ActiveTime = TimeSpan.FromMilliseconds(50);

    /// <summary>What the active clients may use together. The rest is for the protocol.</summary>
    private const double TotalFraction = 0.8;

    private const int MaxCounted = 4;
    private const int MinPruned = 4096;

    private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly Dictionary<ClientId, TimeShare> _shares = [];
    private readonly List<(ClientId Client, Instant Until)> _active = []; // the most recent last
    private int _pruneAt = MinPruned;

    /// <summary>When a client may be served again. It is in the past unless the client has exceeded its share.</summary>
    public Instant ThrottledUntil(ClientId client)
    {
        lock (_gate)
            return _shares.GetValueOrDefault(client)?.ThrottledUntil ?? default;
    }

    /// <summary>Charges a client for work that has just ended.</summary>
    /// <returns>How long the client must wait now; zero or less if it is within its share.</returns>
    public TimeSpan Charge(ClientId client, TimeSpan cost)
    {
        var now = clock.Now;
        lock (_gate)
        {
            MarkActive(client, now, cost);
            if (_active.Count > 1)
                ShareOf(client, now).Charge(now, cost, TotalFraction / _active.Count);
            return _shares.GetValueOrDefault(client)?.ThrottledUntil.Since(now) ?? TimeSpan.Zero;
        }
    }

    private void MarkActive(ClientId client, Instant now, TimeSpan cost)
    {
        for (var i = _active.Count - 1; i >= 0; i--)
        {
            // The others could not be served meanwhile, so that time does not make them idle.
            var until = Instant.Min(_active[i].Until.Plus(cost), now.Plus(ActiveTime));
            if (until < now || _active[i].Client == client)
                _active.RemoveAt(i);
            else
                _active[i] = (_active[i].Client, until);
        }

        if (_active.Count == MaxCounted)
            _active.RemoveAt(0);
        _active.Add((client, now.Plus(ActiveTime)));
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
