namespace OrleansPbft.Node;

/// <summary>
/// Divides a replica's time among the organisations, and each one's share among its client keys. The client port, the
/// inbox, the reads and the leader serve clients round-robin, and skip those that this class throttles. Thread-safe.
/// </summary>
/// <param name="organisationOf">See <see cref="ReplicatedState.OrganisationOf"/>. By default each client is its own.</param>
internal sealed class ClientShares(HostClock clock, Func<ClientId, ClientId>? organisationOf = null)
{
    /// <summary>
    /// Scheduled work counts this many times, because the client whose calls schedule that work has its own share too.
    /// </summary>
    private const int ScheduledCostFactor = 3;

    private const int MaxDescribed = 16;
    private const int MinPruned = 4096;

    private readonly Lock _gate = new();
    private readonly Dictionary<ClientId, Key> _keys = [];
    private readonly Dictionary<ClientId, StartTimeFairQueue> _organisations = [];
    private StartTimeFairQueue _root = new();
    private Flow _scheduledWork = new();
    private int _pruneAt = MinPruned;

    /// <summary>How many keys and organisations are remembered.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
                return _keys.Count + _organisations.Count;
        }
    }

    /// <summary>How long a silo should wait before it polls for scheduled work; zero or less if it need not.</summary>
    public TimeSpan ScheduledWorkDelay
    {
        get
        {
            var now = clock.Now;
            lock (_gate)
                return _root.ThrottledUntil(_scheduledWork, now).Since(now);
        }
    }

    /// <summary>When to ask again whether a client may be served. It is not in the future if the client may be now.</summary>
    public Instant ThrottledUntil(ClientId client)
    {
        lock (_gate)
            return _keys.TryGetValue(client, out var key) ? ThrottledUntil(key, clock.Now) : default;
    }

    /// <inheritdoc cref="Flow.OnArrived"/>
    public void OnArrived(ClientId client, int calls = 1)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var key = KeyOf(client);
            key.Organisation.OnArrived(key, now, calls);
            _root.OnArrived(key.Organisation, now, calls);
        }
    }

    /// <inheritdoc cref="Flow.OnAnswered"/>
    public void OnAnswered(ClientId client, Instant now)
    {
        lock (_gate)
        {
            if (!_keys.TryGetValue(client, out var key))
                return;
            key.OnAnswered(now);
            key.Organisation.OnAnswered(now);
        }
    }

    /// <summary>Charges a client for work that has just ended.</summary>
    /// <param name="surcharge">The additional cost that the work causes later, or at other replicas.</param>
    /// <returns>How long the client must wait now; zero or less if it need not.</returns>
    public TimeSpan Charge(ClientId client, TimeSpan took, TimeSpan surcharge = default)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var key = KeyOf(client);
            _root.Charge(key.Organisation, took, took + surcharge, now);

            // The least share of a key is a part of the clock's time, of which its organisation may have only half.
            var factor = _root.IsContended(key.Organisation, now) ? 2 : 1;
            key.Organisation.Charge(key, took, factor * (took + surcharge), now);
            return ThrottledUntil(key, now).Since(now);
        }
    }

    /// <summary>
    /// Charges for a poll, which is a request that a silo sends as a client to make the replicas run the due scheduled
    /// work. That work is a flow of its own, because the polling client has not caused it.
    /// </summary>
    /// <returns>True if the poll came before <see cref="ScheduledWorkDelay"/> had passed. Its sender must then pay too.</returns>
    public bool ChargeScheduledWork(TimeSpan took, TimeSpan surcharge = default)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var isEarly = _root.ThrottledUntil(_scheduledWork, now) > now;
            _root.Charge(_scheduledWork, took, ScheduledCostFactor * (took + surcharge), now);
            return isEarly;
        }
    }

    /// <summary>Forgets all clients, so that in a benchmark no attack is throttled for the previous one.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _keys.Clear();
            _organisations.Clear();
            (_root, _scheduledWork) = (new(), new());
        }
    }

    /// <summary>Lists the clients that have lately waited longest.</summary>
    public ThrottleDocument[] Describe()
    {
        var now = clock.Now;
        lock (_gate)
            return
            [
                .. _keys
                    .Where(pair => pair.Value.IsReported(now))
                    .OrderByDescending(static pair => pair.Value.Waited)
                    .Take(MaxDescribed)
                    .Select(static pair => new ThrottleDocument(
                        Seconds: pair.Value.Waited.TotalSeconds,
                        Client: pair.Key.ToString()
                    )),
            ];
    }

    private Instant ThrottledUntil(Key key, Instant now)
    {
        var until = Instant.Max(_root.ThrottledUntil(key.Organisation, now), key.Organisation.ThrottledUntil(key, now));
        if (until > now)
            key.OnThrottled(now, until);
        return until;
    }

    private Key KeyOf(ClientId client)
    {
        if (_keys.TryGetValue(client, out var key))
            return key;
        if (_keys.Count >= _pruneAt)
            Prune(clock.Now);
        var id = organisationOf?.Invoke(client) ?? client;
        return _keys[client] = new(_organisations.GetValueOrDefault(id) ?? (_organisations[id] = new()));
    }

    private void Prune(Instant now)
    {
        HashSet<StartTimeFairQueue> used = [];
        foreach (var (client, key) in _keys)
        {
            if (key.Organisation.TryForget(key, now))
                _keys.Remove(client);
            else
                used.Add(key.Organisation);
        }

        foreach (var (id, organisation) in _organisations)
        {
            if (!used.Contains(organisation) && _root.TryForget(organisation, now))
                _organisations.Remove(id);
        }

        _pruneAt = _keys.Count + MinPruned;
    }

    /// <summary>A client's flow, and for how long it was throttled.</summary>
    private sealed class Key(StartTimeFairQueue organisation) : Flow
    {
        /// <summary>Waits with shorter gaps between them are reported as one.</summary>
        private static readonly TimeSpan ReportedFor = TimeSpan.FromSeconds(10);

        private static readonly TimeSpan MinReported = TimeSpan.FromSeconds(1);

        private Instant _waitEnds;

        public StartTimeFairQueue Organisation => organisation;

        public TimeSpan Waited { get; private set; }

        public bool IsReported(Instant now) => Waited >= MinReported && now.Since(_waitEnds) <= ReportedFor;

        public void OnThrottled(Instant now, Instant until)
        {
            if (until <= _waitEnds)
                return;
            if (now.Since(_waitEnds) > ReportedFor)
                Waited = TimeSpan.Zero;
            Waited += until.Since(Instant.Max(now, _waitEnds));
            _waitEnds = until;
        }
    }
}
