namespace OrleansPbft.Core;

/// <summary>
/// The client's side of a <see cref="Session"/>. This state machine numbers the requests, retransmits them, and accepts
/// an answer that f + 1 replicas return.
/// </summary>
/// <remarks>
/// The client library, the client grain and the simulator each host this class. The session neither signs nor sends:
/// the host keeps the signed bytes of each request in flight. The class is deterministic, synchronous and not
/// thread-safe.
/// </remarks>
internal sealed class ClientSession
{
    private readonly ClientId _client;
    private readonly Dictionary<long, RequestInFlight> _inFlight = [];
    private ClientSessionOptions _options;
    private long[] _viewsSeen;
    private long _last;
    private long _oldestInFlight = 1;
    private long _highestExecuted;
    private TimeSpan _averageLatency; // a moving average
    private ReplicaSet _unreachable;
    private Instant _wakeAt = Instant.Never;

    /// <summary>Starts a session. The cluster learns of it with its first request.</summary>
    /// <param name="id">An id that this client has never used.</param>
    /// <param name="previous">The client's last session, which knows the primary and how long answers take.</param>
    public ClientSession(ClientId client, ClientSessionOptions options, SessionId id, ClientSession? previous = null)
    {
        _client = client;
        _options = options;
        Id = id;
        _viewsSeen = previous?._viewsSeen.ToArray() ?? new long[options.Cluster.Replicas];
        // The initial value makes FirstWait equal to RetransmitAfter for a client's very first request.
        _averageLatency = previous?._averageLatency ?? (options.RetransmitAfter - ShortestWait) / 2;
        UpdateView();
    }

    public SessionId Id { get; }

    /// <summary>True once the cluster has refused this session. New requests need another one.</summary>
    public bool IsLost { get; private set; }

    /// <summary>The newest view that f + 1 replicas are in or beyond.</summary>
    public View View { get; private set; } = View.Initial;

    /// <summary>Requests without an answer.</summary>
    public int InFlight => _inFlight.Count;

    /// <summary>
    /// True if the next request number fits into the session's window. The replicas move that window only when they
    /// execute a request.
    /// </summary>
    /// <remarks>
    /// An abandoned request may never be executed, so it does not free its number. Otherwise the numbers would run past
    /// the replicas' window during a long outage, and the replicas would refuse the session.
    /// </remarks>
    public bool CanBegin => !IsLost && _last + 1 - _oldestInFlight < _options.Window && HasNumbers;

    /// <summary>
    /// True if the requests of the whole window were abandoned. No reply can move the window any more, so the client
    /// must open a new session.
    /// </summary>
    public bool IsUsedUp => _inFlight.Count == 0 && !HasNumbers;

    private bool HasNumbers => _last + 1 - _highestExecuted <= _options.Window;

    /// <summary>The number that the next <see cref="Begin"/> takes. The host first signs the request with it.</summary>
    public long NextNumber => _last + 1;

    /// <summary>Sends the request numbered <see cref="NextNumber"/>, and returns its number.</summary>
    /// <exception cref="InvalidOperationException"><see cref="CanBegin"/> is false.</exception>
    public long Begin(Instant now, ICollection<ClientEffect> effects)
    {
        if (!CanBegin)
            throw new InvalidOperationException("The session is lost, or its window is full.");
        Start(++_last, now, effects);
        return _last;
    }

    /// <summary>Stops waiting for a request. It may still be executed, and its number is never used again.</summary>
    public void Abandon(long number)
    {
        if (_inFlight.Remove(number))
            AdvanceWindow();
    }

    /// <summary>
    /// Marks the session as lost, because another program with the same key uses its id. New requests need another
    /// session.
    /// </summary>
    public void Lose() => IsLost = true;

    /// <summary>Returns true when the primary, or f + 1 replicas, last answered that they are too busy to admit the request.</summary>
    public bool IsRefusedBusy(long number) =>
        _inFlight.TryGetValue(number, out var request)
        && (request.Busy.Contains(PrimaryOf(request)) || request.Busy.Count >= _options.Cluster.WeakQuorum);

    /// <summary>
    /// Finds the first operation whose results prove that the service is not deterministic: more replicas differ from
    /// the rest than may be faulty.
    /// </summary>
    /// <param name="isFinal">True if f + 1 equal replies cannot come any more.</param>
    /// <returns>The operation's place in the request, from 0; null if there is none.</returns>
    public int? FindDisagreement(long number, out bool isFinal)
    {
        isFinal = false;
        if (!_inFlight.TryGetValue(number, out var request))
            return null;
        var replies = request.Replies.Where(static reply => reply?.Status == ReplyStatus.Executed).ToArray();
        if (replies.Length <= _options.Cluster.MaxFaulty + 1)
            return null;
        var most = replies.Max(reply => replies.Count(other => AreEqual(reply!, other!)));
        if (replies.Length - most <= _options.Cluster.MaxFaulty)
            return null;

        isFinal = most + request.Replies.Count(static reply => reply is null) < _options.Cluster.WeakQuorum;
        return OperationResults.FindDispute(
            [.. replies.Select(static reply => reply!.Results)],
            _options.Cluster.MaxFaulty
        );
    }

    /// <summary>Handles an authenticated reply. Equal replies from f + 1 distinct replicas complete the request.</summary>
    public void OnReply(Instant now, Reply reply, ICollection<ClientEffect> effects)
    {
        var cluster = _options.Cluster;
        if (reply.Request.Client != _client || !cluster.Contains(reply.Sender))
            return;

        // Trust a view when f + 1 replicas are in it or beyond: one of them is correct.
        if (reply.View.Number > _viewsSeen[reply.Sender.Index])
        {
            _viewsSeen[reply.Sender.Index] = reply.View.Number;
            UpdateView();
        }

        // Ignore replies for another session, and for requests that are completed or abandoned.
        if (reply.Request.Session != Id || !_inFlight.TryGetValue(reply.Request.Number, out var request))
            return;

        if (reply.Status == ReplyStatus.Busy)
        {
            OnBusy(now, reply, request, effects);
            return;
        }

        if (reply.Status == ReplyStatus.NotPrimary)
        {
            OnNotPrimary(now, reply, request, effects);
            return;
        }

        request.Replies[reply.Sender.Index] = reply;
        var agreed = ReplicaSet.Empty;
        for (var i = 0; i < request.Replies.Length; i++)
        {
            if (request.Replies[i] is { } other && AreEqual(reply, other))
                agreed = agreed.With(new(i));
        }

        // Up to f replicas may agree on a lie. Among f + 1 equal replies, one is from a correct replica, and a correct
        // replica executes only committed requests. Each sender has one entry in Replies, so repeating a reply does not
        // raise the count.
        if (agreed.Count < cluster.WeakQuorum)
            return;
        _averageLatency += (now.Since(request.Began) - _averageLatency) / 8;
        Complete(now, reply.Request.Number, new(reply, agreed), effects);
    }

    /// <summary>
    /// Resends the requests that are due. A request that timed out goes to all replicas. After a Busy or NotPrimary
    /// reply, it goes only to the primary.
    /// </summary>
    public void Tick(Instant now, ICollection<ClientEffect> effects)
    {
        _wakeAt = Instant.Never;
        foreach (var (number, request) in _inFlight.OrderBy(static entry => entry.Key))
        {
            if (request.Due <= now)
                Retransmit(number, request, now, effects);
            else if (request.RetryPrimaryAt <= now)
                RetryPrimary(number, request, effects);
            WakeBy(request.NextDue, effects);
        }
    }

    /// <summary>
    /// Notes which replicas the host cannot reach. While the primary is one of them, requests go to all replicas at
    /// once.
    /// </summary>
    public void OnLost(Instant now, ReplicaSet unreachable, ICollection<ClientEffect> effects)
    {
        _unreachable = unreachable;
        foreach (var (number, request) in _inFlight.OrderBy(static entry => entry.Key))
        {
            if (request.WasBroadcast || !unreachable.Contains(PrimaryOf(request)))
                continue;
            Retransmit(number, request, now, effects);
            WakeBy(request.Due, effects);
        }
    }

    /// <summary>
    /// Switches to the replicas of a later epoch, and sends them all requests in flight. The replies so far are
    /// discarded: each epoch may have f faulty replicas, so f + 1 replies from two epochs could all be false.
    /// </summary>
    public void OnEpoch(Instant now, ClusterSize cluster, ICollection<ClientEffect> effects)
    {
        _options = _options with { Cluster = cluster };
        _viewsSeen = new long[cluster.Replicas];
        View = View.Initial;
        _unreachable = ReplicaSet.Empty;
        foreach (var number in _inFlight.Keys.Order().ToArray())
        {
            // Send to all replicas: if the old epoch has executed the request, f + 1 replicas must repeat their cached
            // replies.
            var request = _inFlight[number] = new(cluster.Replicas, _options.RetransmitAfter, now)
            {
                Due = now.Plus(ShortestWait),
                WasBroadcast = true,
            };
            effects.Add(ClientEffect.Send(number, cluster.All));
            WakeBy(request.Due, effects);
        }
    }

    private ReplicaId Primary => _options.Cluster.PrimaryOf(View);

    private ReplicaId PrimaryOf(RequestInFlight request) =>
        _options.Cluster.PrimaryOf(request.View > View ? request.View : View);

    private void Start(long number, Instant now, ICollection<ClientEffect> effects)
    {
        var request = new RequestInFlight(_options.Cluster.Replicas, _options.RetransmitAfter, now)
        {
            View = View,
            Due = now.Plus(FirstWait),
            WasBroadcast = _unreachable.Contains(Primary),
        };
        _inFlight.Add(number, request);
        Invariant.RequireAtMost(_inFlight.Count, _options.Window, "the requests in flight fit in the window");
        var to = request.WasBroadcast ? _options.Cluster.All : ReplicaSet.Empty.With(Primary);
        effects.Add(ClientEffect.Send(number, to));
        WakeBy(request.Due, effects);
    }

    /// <summary>
    /// How long a new request waits before it is sent to all replicas: twice the average latency plus
    /// <see cref="ShortestWait"/>. So the backups of a fast cluster soon learn of a dead primary, and an overloaded
    /// cluster gets no needless retransmissions.
    /// </summary>
    private TimeSpan FirstWait => TimeSpans.Min((2 * _averageLatency) + ShortestWait, MaxBusyWait);

    private TimeSpan ShortestWait => _options.RetransmitAfter * 0.4;

    /// <summary>
    /// The longest time for which a request is sent only to the primary. The limit is needed because a faulty primary
    /// could answer Busy for ever to censor this client.
    /// </summary>
    private TimeSpan MaxBusyWait => TimeSpans.Min(4 * _options.RetransmitAfter, _options.MaxRetransmitAfter);

    private TimeSpan Doubled(TimeSpan wait) => TimeSpans.Min(wait * 2, _options.MaxRetransmitAfter);

    private void Retransmit(long number, RequestInFlight request, Instant now, ICollection<ClientEffect> effects)
    {
        effects.Add(ClientEffect.Send(number, _options.Cluster.All));
        request.Busy = ReplicaSet.Empty;
        request.Wait = Doubled(request.Wait);
        request.WasBroadcast = true;
        request.RetryPrimaryAt = Instant.Never;
        request.Due = now.Plus(request.Wait);
    }

    private void RetryPrimary(long number, RequestInFlight request, ICollection<ClientEffect> effects)
    {
        effects.Add(ClientEffect.Send(number, ReplicaSet.Empty.With(PrimaryOf(request))));
        request.RetryPrimaryAt = Instant.Never;
    }

    /// <summary>Sends a request to the new primary, when the replica that was asked says that it no longer leads.</summary>
    /// <remarks>
    /// A single reply is enough for this redirect. If its sender lies, the request still goes to all replicas when its
    /// time-out expires.
    /// </remarks>
    private void OnNotPrimary(Instant now, Reply reply, RequestInFlight request, ICollection<ClientEffect> effects)
    {
        if (
            request.WasBroadcast
            || reply.View <= request.View
            || reply.Sender != _options.Cluster.PrimaryOf(request.View)
        )
            return;
        request.View = reply.View > View ? reply.View : View;
        if (_unreachable.Contains(PrimaryOf(request)))
            request.Due = now;
        else
            request.RetryPrimaryAt = now;
        WakeBy(now, effects);
    }

    /// <summary>
    /// Handles a Busy reply. The client asks the primary again after the suggested delay, and postpones the broadcast
    /// to all replicas.
    /// </summary>
    /// <remarks>
    /// Backups that never receive the refused request have less to do, and no reason to suspect a busy primary. A
    /// primary that only pretends to be busy delays the broadcast by at most <see cref="MaxBusyWait"/>.
    /// </remarks>
    private void OnBusy(Instant now, Reply reply, RequestInFlight request, ICollection<ClientEffect> effects)
    {
        request.Busy = request.Busy.With(reply.Sender);
        if (reply.Sender != PrimaryOf(request) || request.RetryPrimaryAt != Instant.Never)
            return;

        var hint = RetryHint.Decode(reply.Results.Span, otherwise: _options.RetransmitAfter);
        // Wait at least for our own back-off. Otherwise a faulty primary could make this client retry in a tight loop
        // by suggesting tiny delays.
        request.RetryPrimaryAt = now.Plus(hint > request.BusyWait ? hint : request.BusyWait);
        request.BusyWait = Doubled(request.BusyWait);
        var limit = request.Began.Plus(MaxBusyWait);
        if (!request.WasBroadcast && request.Due < limit)
            request.Due = limit;
        WakeBy(request.NextDue, effects);
    }

    private void Complete(Instant now, long number, AcceptedReply accepted, ICollection<ClientEffect> effects)
    {
        Invariant.RequireAtLeast(accepted.Agreed.Count, _options.Cluster.WeakQuorum, "f + 1 replies agree");
        Invariant.Require(number >= _oldestInFlight && number <= _last, "only a request in flight completes");
        _inFlight.Remove(number);
        if (Reply.IsExecution(accepted.Reply.Status))
        {
            _highestExecuted = Math.Max(_highestExecuted, number);
            ShortenBackoffs(number, now, effects);
        }
        else
        {
            IsLost = true;
        }

        AdvanceWindow();
        effects.Add(ClientEffect.Complete(number, accepted));
    }

    /// <summary>
    /// Brings forward the retransmission of earlier requests, because a later request has just been executed and so the
    /// cluster works again. The earlier requests hold the window back, and may block new calls.
    /// </summary>
    private void ShortenBackoffs(long answered, Instant now, ICollection<ClientEffect> effects)
    {
        for (var number = _oldestInFlight; number < answered; number++)
        {
            if (
                !_inFlight.TryGetValue(number, out var earlier)
                || !earlier.WasBroadcast
                || earlier.Due <= now.Plus(FirstWait)
            )
                continue;
            earlier.Due = now.Plus(FirstWait);
            WakeBy(earlier.Due, effects);
        }
    }

    private void AdvanceWindow()
    {
        while (_oldestInFlight <= _last && !_inFlight.ContainsKey(_oldestInFlight))
            _oldestInFlight++;
        Invariant.RequireAtMost(_inFlight.Count, _last + 1 - _oldestInFlight, "the window passes no open request");
    }

    private void UpdateView()
    {
        Span<long> views = stackalloc long[ClusterSize.MaxReplicas];
        views = views[.._viewsSeen.Length];
        _viewsSeen.CopyTo(views);
        views.Sort();
        var believed = new View(views[^_options.Cluster.WeakQuorum]);
        if (believed > View)
            View = believed;
    }

    private void WakeBy(Instant due, ICollection<ClientEffect> effects)
    {
        if (due >= _wakeAt)
            return;
        _wakeAt = due;
        effects.Add(ClientEffect.WakeAt(due));
    }

    private static bool AreEqual(Reply left, Reply right) =>
        left.Sequence == right.Sequence
        && left.Status == right.Status
        && left.RequestDigest == right.RequestDigest
        && left.Results.Span.SequenceEqual(right.Results.Span);

    private sealed class RequestInFlight(int replicas, TimeSpan wait, Instant began)
    {
        public Instant Began { get; } = began;

        /// <summary>The view whose primary the request was sent to.</summary>
        public View View { get; set; }

        public Reply?[] Replies { get; } = new Reply?[replicas];

        public ReplicaSet Busy { get; set; }

        public TimeSpan Wait { get; set; } = wait;

        public TimeSpan BusyWait { get; set; } = TimeSpan.FromMilliseconds(10);

        /// <summary>When the request is next sent to all replicas.</summary>
        public Instant Due { get; set; }

        public bool WasBroadcast { get; set; }

        /// <summary>When the primary is asked again, after a Busy or NotPrimary reply.</summary>
        public Instant RetryPrimaryAt { get; set; } = Instant.Never;

        public Instant NextDue => Instant.Min(RetryPrimaryAt, Due);
    }
}

internal sealed record ClientSessionOptions
{
    public required ClusterSize Cluster { get; init; }

    /// <summary>How many requests may be in flight; the cluster's <see cref="ProtocolOptions.SessionWindow"/>.</summary>
    public int Window { get; init; } = 64;

    /// <summary>
    /// The base time-out for retransmission. A request goes first to the primary, and then to all replicas if f + 1
    /// equal replies do not arrive in time. Until the client has measured a latency, it waits exactly this long.
    /// Afterwards it waits twice the average latency plus 40 % of this value, but at most four times this value, and at
    /// most <see cref="MaxRetransmitAfter"/>.
    /// </summary>
    /// <value>
    /// 1 s by default. Keep it below the replicas' request time-out, so that a lost message does not make them suspect
    /// the primary.
    /// </value>
    public TimeSpan RetransmitAfter { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The longest wait between two retransmissions. The wait doubles each time until it reaches this limit.</summary>
    /// <value>8 s by default.</value>
    public TimeSpan MaxRetransmitAfter { get; init; } = TimeSpan.FromSeconds(8);
}
