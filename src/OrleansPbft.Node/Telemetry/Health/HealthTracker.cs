namespace OrleansPbft.Node;

/// <summary>A replica's progress after an iteration of its loop.</summary>
internal readonly record struct ReplicaProgress(
    ReplicaCondition Condition,
    View View,
    SequenceNumber LastExecuted,
    bool HasPendingRequests,
    Instant AgreedTime
);

/// <summary>Derives one replica's health from the HEALTH messages of its peers (docs/internals/hosts.md#readiness).</summary>
/// <remarks>
/// A peer is available if its reports show that it can vote with this replica. A replica is ready if it can vote and
/// forms a quorum with its available peers. Invariant: while a quorum of correct replicas works, each of them is ready,
/// whatever the other replicas send. That holds because a peer's message decides only whether that peer counts as
/// available, and cannot make another peer unavailable. Thread-safe.
/// </remarks>
internal sealed class HealthTracker(ReplicaId self, ProtocolOptions options, HostClock clock)
{
    /// <summary>How often a replica sends its HEALTH.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a peer's HEALTH stays valid. A peer may also be out of sync for this long, as in a view change, and
    /// still count as available.
    /// </summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How much earlier or later than <see cref="Interval"/> a HEALTH may be sent. So the reports of an idle replica
    /// fall in step with the primary's heartbeats, and need no wake-ups of their own.
    /// </summary>
    private static readonly TimeSpan Slack = Interval / 10;

    /// <summary>A clock offset counts only if two HEALTH messages in a row agree on it this closely.</summary>
    private const double MaxJitterSeconds = 0.25;

    /// <summary>The offset from which a peer is in <see cref="HealthMessage.SeesAhead"/>.</summary>
    private const double AheadSeconds = 1;

    private const int KeptFlushes = 9;

    /// <summary>A disk counts as slow if its flushes take more than this many times as long as a peer's flushes.</summary>
    private const int SlowFlushFactor = 4;

    /// <summary>Flushes up to this time are never slow, because the differences may be noise.</summary>
    private const long SlowFlushMicroseconds = 25_000;

    private readonly ClusterSize _cluster = options.Cluster;
    private readonly Lock _gate = new(); // guards everything below
    private readonly Heard?[] _peers = new Heard?[options.Cluster.Replicas];
    private readonly long[] _flushes = new long[KeptFlushes]; // a ring, in microseconds
    private long _flushCount;
    private long _medianFlush;
    private ReplicaProgress _own;
    private Instant _progressAt = clock.Now; // when this replica last executed a batch, or had no requests
    private Instant _executedAt = clock.Now; // when this replica last executed a batch
    private ReplicaSet _accused;
    private Instant _sendAt = clock.Now;

    /// <summary>When the next HEALTH is due at the latest.</summary>
    public Instant SendAt
    {
        get
        {
            lock (_gate)
                return _cluster.Replicas == 1 ? Instant.Never : _sendAt;
        }
    }

    /// <summary>
    /// The median duration of recent flushes. It is zero until five were measured, because the first flushes are
    /// unusually slow.
    /// </summary>
    /// <remarks>
    /// The last nine flushes count regardless of their age, so that rare writes suffice. A disk that was repaired while
    /// the cluster was idle may thus cause one needless view change.
    /// </remarks>
    public TimeSpan FlushTime
    {
        get
        {
            lock (_gate)
                return TimeSpan.FromMicroseconds(ReportedFlush);
        }
    }

    /// <summary>
    /// True if enough available peers flush much faster that they form a quorum with this replica. This replica should
    /// then not be the primary.
    /// </summary>
    /// <remarks>
    /// A quorum minus this replica is more than f peers, so at least one of the faster peers is correct. Faulty peers
    /// therefore cannot make the result true at the correct replica with the fastest disk, or at any replica whose disk
    /// is about as fast. The property does not allocate.
    /// </remarks>
    public bool HasSlowDisk
    {
        get
        {
            lock (_gate)
            {
                if (_cluster.Replicas == 1 || ReportedFlush <= SlowFlushMicroseconds)
                    return false;
                var (now, faster) = (clock.Now, 0);
                foreach (var peer in _cluster.All)
                    faster += FlushesMuchFaster(peer, now) ? 1 : 0;
                return faster >= _cluster.Quorum - 1;
            }
        }
    }

    /// <summary>Records how long a flush of the journal took.</summary>
    public void OnFlushed(TimeSpan took)
    {
        Span<long> sorted = stackalloc long[KeptFlushes];
        lock (_gate)
        {
            _flushes[_flushCount++ % KeptFlushes] = took.Ticks / TimeSpan.TicksPerMicrosecond;
            var count = (int)Math.Min(_flushCount, KeptFlushes);
            _flushes.CopyTo(sorted);
            sorted[..count].Sort();
            _medianFlush = sorted[(count - 1) / 2];
        }
    }

    /// <summary>Records an iteration of the replica's loop.</summary>
    /// <returns>The HEALTH to send to all peers; null if none is due.</returns>
    public HealthMessage? OnProgress(in ReplicaProgress own)
    {
        var now = clock.Now;
        lock (_gate)
        {
            if (!_own.HasPendingRequests || own.LastExecuted != _own.LastExecuted)
                _progressAt = now;
            if (own.LastExecuted != _own.LastExecuted)
                _executedAt = now;
            _own = own;
            if (now.Plus(2 * Slack) < SendAt)
                return null;
            _sendAt = now.Plus(Interval + Slack);
            return new(own.View, own.LastExecuted, self)
            {
                At = Instant.Max(default, clock.WallNow),
                Hears = PeersWhere(peer => Recent(peer, now) is not null),
                SeesAhead = PeersWhere(peer => Recent(peer, now)?.ClockAhead > AheadSeconds),
                Condition = own.Condition,
                IsStalled = IsStalled(now),
                FlushMicroseconds = ReportedFlush,
            };
        }
    }

    /// <summary>Records a peer's HEALTH, and compares it with this replica's progress.</summary>
    public void OnHeard(HealthMessage health, View view, SequenceNumber lastExecuted)
    {
        var (now, peer) = (clock.Now, health.Sender);
        if (peer == self || !_cluster.Contains(peer))
            return;
        lock (_gate)
        {
            var before = Recent(peer, now);
            if (before is null)
                _sendAt = now; // answer at once, so that the peer learns that this replica hears it
            var isInSync =
                health.View == view
                && (health.Condition, _own.Condition) is (ReplicaCondition.Normal, ReplicaCondition.Normal)
                && Math.Abs(health.LastExecuted.Value - lastExecuted.Value) <= options.CheckpointInterval;
            var ahead = SecondsBetween(clock.WallNow, health.At);
            // Messages that were queued, for example during a restart, make the sender's clock appear to be behind.
            // Such messages arrive in a burst, so an offset counts only if two well-spaced messages agree on it.
            var isSteady =
                before is not null
                && now.Since(before.At) >= Interval / 2
                && Math.Abs(ahead - before.ClockAhead) <= MaxJitterSeconds;
            _peers[peer.Index] = new(health, now, isInSync ? now : before?.InSyncAt, ahead)
            {
                SteadyClockAhead =
                    !isSteady ? before?.SteadyClockAhead
                    : IsDelayed(health, ahead) ? 0
                    : ahead,
                ExecutedAt = before?.Health.LastExecuted == health.LastExecuted ? before.ExecutedAt : now,
                OwnFlush = ReportedFlush,
            };
        }
    }

    /// <summary>
    /// Records that a peer has sent messages that no correct replica sends. The peer may still vote, but counts as one
    /// of the f tolerated faults.
    /// </summary>
    public void OnAccused(ReplicaId peer)
    {
        lock (_gate)
            _accused = _accused.With(peer);
    }

    /// <summary>Forgets a peer whose process has ended.</summary>
    public void OnGone(ReplicaId peer)
    {
        lock (_gate)
            _peers[peer.Index] = null;
    }

    /// <summary>Describes the replica's health now.</summary>
    /// <param name="obstacle">
    /// Why the host keeps the replica from voting, as a phrase such as "has a full disk"; null if the replica can vote.
    /// </param>
    public ReplicaHealthDocument Describe(string? obstacle)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var isAhead = PeersWhere(peer => StaysBehind(peer, now)).Count >= _cluster.Quorum;
            obstacle ??= _own.Condition switch
            {
                ReplicaCondition.Split => "has stopped serving, because no quorum could agree on a checkpoint",
                ReplicaCondition.Diverged => "diverged from its peers, and is fetching their state",
                ReplicaCondition.Behind => "is far behind, and is fetching the state",
                _ when isAhead => $"has executed up to {_own.LastExecuted.Value}, but a quorum stays behind that",
                _ => null,
            };
            var peers = PeersWhere(peer => StateOf(peer, now) == PeerHealthDocument.Available);
            var available = peers.Count + (obstacle is null ? 1 : 0);
            var stalled =
                PeersWhere(peer => Recent(peer, now)?.Health.IsStalled == true).Count + (IsStalled(now) ? 1 : 0);
            obstacle ??=
                available < _cluster.Quorum ? $"has no quorum: {DescribeAvailability(available, now)}"
                : stalled >= _cluster.Quorum
                    ? $"and its peers have executed nothing for {TimeLimits.Stall.TotalSeconds:0} s, although requests wait"
                : null;
            var median = MedianClock(now);
            var inSync = PeersWhere(peer => IsInSync(peer, now) && !_accused.Contains(peer));
            var reserve = available - _cluster.Quorum;
            var accused = PeersWhere(peer => peers.Contains(peer) && _accused.Contains(peer)).Count;
            var isSafeToStop =
                PeersWhere(peer => inSync.Contains(peer) && HasQuorumIn(inSync, peer)).Count >= _cluster.Quorum;
            return new(
                IsReady: obstacle is null,
                Detail: $"Replica {self.Index} {obstacle ?? $"is ready: {DescribeAvailability(available, now)}"}.",
                FaultTolerance: Math.Min(reserve, isSafeToStop ? Math.Max(0, reserve - accused) : 0),
                isSafeToStop,
                IsAheadOfQuorum: isAhead,
                ClockOffsetSeconds: 0 - median, // negating a zero median would give -0
                MaxClockSkewSeconds: options.MaxTimestampSkew.TotalSeconds,
                AgreedTimeOffsetSeconds: Math.Max(0, SecondsBetween(clock.WallNow, _own.AgreedTime))
            )
            {
                Peers =
                [
                    .. Others.Select(peer => new PeerHealthDocument(
                        Id: peer.Index,
                        State: StateOf(peer, now),
                        IsAccused: _accused.Contains(peer),
                        ClockOffsetSeconds: Recent(peer, now)?.SteadyClockAhead - median
                    )),
                ],
            };
        }
    }

    private IEnumerable<ReplicaId> Others =>
        _cluster.All.Without(self).ToIndexes().Select(static index => new ReplicaId(index));

    /// <summary>
    /// The median flush duration in microseconds; 0 until five flushes were measured, which takes three write requests.
    /// </summary>
    private long ReportedFlush => _flushCount > KeptFlushes / 2 ? _medianFlush : 0;

    // Uses a double, because a faulty peer's timestamp could overflow a TimeSpan.
    private static double SecondsBetween(Instant from, Instant to) =>
        ((double)to.Microseconds - from.Microseconds) / 1e6;

    private ReplicaSet PeersWhere(Func<ReplicaId, bool> predicate) =>
        Others.Where(predicate).Aggregate(ReplicaSet.Empty, static (all, peer) => all.With(peer));

    private Heard? Recent(ReplicaId peer, Instant now) =>
        _peers[peer.Index] is { } heard && now.Since(heard.At) <= Timeout ? heard : null;

    /// <summary>True if a peer's clock seems to be behind, but the peer does not see this clock ahead.</summary>
    private bool IsDelayed(HealthMessage health, double ahead) =>
        ahead < -AheadSeconds && !health.SeesAhead.Contains(self);

    private bool IsStalled(Instant now) => _own.HasPendingRequests && now.Since(_progressAt) > TimeLimits.Stall;

    /// <summary>True if a peer has stalled behind this replica. It may have lost batches that were executed.</summary>
    private bool StaysBehind(ReplicaId peer, Instant now) =>
        Recent(peer, now) is { Health.Condition: ReplicaCondition.Normal } heard
        && heard.Health.LastExecuted < _own.LastExecuted
        && heard.At.Since(Instant.Max(heard.ExecutedAt, _executedAt)) > TimeLimits.Stall;

    /// <remarks>
    /// This replica's disk must already have been slow when the peer's report arrived. Otherwise, if all disks slowed
    /// down together, each replica would compare its new flush time with its peers' old flush times.
    /// </remarks>
    private bool FlushesMuchFaster(ReplicaId peer, Instant now) =>
        IsInSync(peer, now)
        && StateOf(peer, now) == PeerHealthDocument.Available
        && _peers[peer.Index] is { Health.FlushMicroseconds: > 0 and var theirs } heard
        && Math.Min(heard.OwnFlush, ReportedFlush) / SlowFlushFactor > theirs;

    private bool IsInSync(ReplicaId peer, Instant now) =>
        Recent(peer, now)
            is {
                InSyncAt: { } at,
                Health.Condition: not (ReplicaCondition.Behind or ReplicaCondition.Diverged or ReplicaCondition.Split)
            }
        && now.Since(at) <= Timeout;

    /// <summary>
    /// True if <paramref name="peer"/> can form a quorum within <paramref name="peers"/>: it exchanges messages with
    /// enough of them in both directions, and their clocks agree with its clock.
    /// </summary>
    private bool HasQuorumIn(ReplicaSet peers, ReplicaId peer)
    {
        var heard = _peers[peer.Index]!;
        return PeersWhere(other =>
                other == peer || (peers.Contains(other) && VotesWith(other, _peers[other.Index]!))
            ).Count >= _cluster.Quorum;

        bool VotesWith(ReplicaId id, Heard other) =>
            heard.Health.Hears.Contains(id)
            && other.Health.Hears.Contains(peer)
            && Math.Abs(heard.ClockAhead - other.ClockAhead) <= options.MaxTimestampSkew.TotalSeconds;
    }

    private string StateOf(ReplicaId peer, Instant now) =>
        Recent(peer, now) switch
        {
            null => PeerHealthDocument.Silent,
            { } heard when !heard.Health.Hears.Contains(self) => PeerHealthDocument.OneWay,
            {
                Health.Condition: ReplicaCondition.Behind or ReplicaCondition.Diverged or ReplicaCondition.Split
            } heard => heard.Health.Condition.ToString(),
            { } heard when Math.Abs(heard.ClockAhead) > options.MaxTimestampSkew.TotalSeconds => IsDelayed(
                heard.Health,
                heard.ClockAhead
            )
                ? PeerHealthDocument.OutOfSync
                : PeerHealthDocument.ClockSkew,
            _ => IsInSync(peer, now) ? PeerHealthDocument.Available : PeerHealthDocument.OutOfSync,
        };

    private string DescribeAvailability(int available, Instant now)
    {
        var others =
            from peer in Others
            group peer.Index by StateOf(peer, now) into same
            where same.Key != PeerHealthDocument.Available
            select $"; {same.Key}: {string.Join(", ", same)}";
        return $"{available} of {_cluster.Replicas} replicas are available, and {_cluster.Quorum} are needed{string.Concat(others)}";
    }

    /// <summary>
    /// Returns how many seconds the median of all known clocks, including the local clock, is ahead of the local clock.
    /// </summary>
    private double MedianClock(Instant now)
    {
        double[] clocks =
        [
            .. Others.Select(peer => Recent(peer, now)?.SteadyClockAhead).OfType<double>().Append(0).Order(),
        ];
        return (clocks[(clocks.Length - 1) / 2] + clocks[clocks.Length / 2]) / 2;
    }

    /// <summary>A peer's last HEALTH, and when it arrived.</summary>
    /// <param name="InSyncAt">
    /// When the peer was last in this replica's view and within one checkpoint interval of its progress; null for
    /// never.
    /// </param>
    /// <param name="ClockAhead">How many seconds the peer's clock was ahead of the local clock.</param>
    private sealed record Heard(HealthMessage Health, Instant At, Instant? InSyncAt, double ClockAhead)
    {
        /// <summary>
        /// The last <see cref="ClockAhead"/> that agreed with the preceding measurement; null if no two have agreed.
        /// </summary>
        public double? SteadyClockAhead { get; init; }

        /// <summary>When the peer's last executed sequence number last changed.</summary>
        public Instant ExecutedAt { get; init; }

        /// <summary>This replica's <see cref="ReportedFlush"/> when the message arrived.</summary>
        public long OwnFlush { get; init; }
    }
}
