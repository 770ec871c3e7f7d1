using OrleansPbft.Admin;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>A replica's progress after an iteration of its loop.</summary>
internal readonly record struct ReplicaProgress(
    ReplicaCondition Condition,
    View View,
    SequenceNumber LastExecuted,
    bool HasPendingRequests,
    Instant AgreedTime
);

/// <summary>Derives one replica's health from the HEALTH messages of its peers (ADR 0051).</summary>
/// <remarks>
/// Invariant: while a quorum of correct replicas works, each of them is ready, whatever the others send. That holds
/// because a peer can only add itself to the available ones, and cannot take another away. Thread-safe.
/// </remarks>
internal sealed class HealthTracker(ReplicaId self, ProtocolOptions options, HostClock clock)
{
    /// <summary>How often a replica sends its HEALTH.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>How long a peer's HEALTH counts. It also covers view changes and short lags.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>How long requests may wait while nothing is executed.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(10);

    /// <summary>A clock offset counts only if two HEALTH messages in a row agree on it this closely.</summary>
    private const double MaxJitterSeconds = 0.25;

    private const int KeptFlushes = 9;

    /// <summary>A disk is slow beside another if its flushes take more than this many times as long.</summary>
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
    private Instant _progressAt = clock.Now; // when it last executed something, or had nothing to execute
    private Instant _executedAt = clock.Now; // when it last executed something
    private ReplicaSet _accused;
    private Instant _sendAt = clock.Now;

    /// <summary>When the next HEALTH is due.</summary>
    public Instant SendAt
    {
        get
        {
            lock (_gate)
                return _cluster.Replicas == 1 ? Instant.Never : _sendAt;
        }
    }

    /// <summary>The median time of the recent flushes; zero until there are five, because the first are slow.</summary>
    public TimeSpan FlushTime
    {
        get
        {
            lock (_gate)
                return TimeSpan.FromMicroseconds(ReportedFlush);
        }
    }

    /// <summary>
    /// True if q - 1 available peers flush much faster, so that this replica should not be the primary (ADR 0042).
    /// </summary>
    /// <remarks>
    /// One of any q - 1 peers is correct. So whatever f liars say, this is false at the correct replica with the
    /// fastest disk, and at any whose disk is about as fast. It does not allocate.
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
            if (now < SendAt)
                return null;
            _sendAt = now.Plus(Interval);
            return new(own.View, own.LastExecuted, self)
            {
                At = Instant.Max(default, clock.WallNow),
                Hears = PeersWhere(peer => Recent(peer, now) is not null),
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
                _sendAt = now; // answer at once: the peer counts this replica only when it is heard
            var isInSync =
                health.View == view
                && (health.Condition, _own.Condition) is (ReplicaCondition.Normal, ReplicaCondition.Normal)
                && Math.Abs(health.LastExecuted.Value - lastExecuted.Value) <= options.CheckpointInterval;
            var ahead = SecondsBetween(clock.WallNow, health.At);
            // Messages that have waited, as for a restart, look like a clock that is behind. But they come all at once.
            var isSteady =
                before is not null
                && now.Since(before.At) >= Interval / 2
                && Math.Abs(ahead - before.ClockAhead) <= MaxJitterSeconds;
            _peers[peer.Index] = new(health, now, isInSync ? now : before?.InSyncAt, ahead)
            {
                SteadyClockAhead = isSteady ? ahead : before?.SteadyClockAhead,
                ExecutedAt = before?.Health.LastExecuted == health.LastExecuted ? before.ExecutedAt : now,
                OwnFlush = ReportedFlush,
            };
        }
    }

    /// <summary>Records evidence against a peer. It may still vote, but counts as one of the f.</summary>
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
    /// <param name="obstacle">Why its host cannot let it vote, as the rest of a sentence; null if it can.</param>
    public ReplicaHealthDocument Describe(string? obstacle)
    {
        var now = clock.Now;
        lock (_gate)
        {
            var isAhead = PeersWhere(peer => StaysBehind(peer, now)).Count >= _cluster.Quorum;
            obstacle ??= _own.Condition switch
            {
                ReplicaCondition.Diverged => "had another state than its peers, and is fetching theirs",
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
                    ? $"and its peers have executed nothing for {StallTimeout.TotalSeconds:0} s, although requests wait"
                : null;
            var median = MedianClock(now);
            var inSync = PeersWhere(peer => IsInSync(peer, now) && !_accused.Contains(peer));
            var reserve = available - _cluster.Quorum;
            var accused = PeersWhere(peer => peers.Contains(peer) && _accused.Contains(peer)).Count;
            var isSafeToStop =
                PeersWhere(peer => inSync.Contains(peer) && HasQuorumIn(inSync, peer)).Count >= _cluster.Quorum;
            return new()
            {
                IsReady = obstacle is null,
                Detail = $"Replica {self.Index} {obstacle ?? $"is ready: {DescribeAvailability(available, now)}"}.",
                FaultTolerance = Math.Min(reserve, isSafeToStop ? Math.Max(0, reserve - accused) : 0),
                IsSafeToStop = isSafeToStop,
                IsAheadOfQuorum = isAhead,
                ClockOffsetSeconds = 0 - median, // -median would be -0
                MaxClockSkewSeconds = options.MaxTimestampSkew.TotalSeconds,
                AgreedTimeOffsetSeconds = Math.Max(0, SecondsBetween(clock.WallNow, _own.AgreedTime)),
                Peers =
                [
                    .. Others.Select(peer => new PeerHealthDocument
                    {
                        Id = peer.Index,
                        State = StateOf(peer, now),
                        IsAccused = _accused.Contains(peer),
                        ClockOffsetSeconds = Recent(peer, now)?.SteadyClockAhead - median,
                    }),
                ],
            };
        }
    }

    private IEnumerable<ReplicaId> Others =>
        _cluster.All.Without(self).ToIndexes().Select(static index => new ReplicaId(index));

    /// <summary>The median flush in microseconds; 0 until there are five, which three writes cause.</summary>
    private long ReportedFlush => _flushCount > KeptFlushes / 2 ? _medianFlush : 0;

    // Not a TimeSpan, which a liar's time would overflow.
    private static double SecondsBetween(Instant from, Instant to) =>
        ((double)to.Microseconds - from.Microseconds) / 1e6;

    private ReplicaSet PeersWhere(Func<ReplicaId, bool> predicate) =>
        Others.Where(predicate).Aggregate(ReplicaSet.Empty, static (all, peer) => all.With(peer));

    private Heard? Recent(ReplicaId peer, Instant now) =>
        _peers[peer.Index] is { } heard && now.Since(heard.At) <= Timeout ? heard : null;

    private bool IsStalled(Instant now) => _own.HasPendingRequests && now.Since(_progressAt) > StallTimeout;

    private bool StaysBehind(ReplicaId peer, Instant now) =>
        Recent(peer, now) is { Health.Condition: ReplicaCondition.Normal } heard
        && heard.Health.LastExecuted < _own.LastExecuted
        && heard.At.Since(Instant.Max(heard.ExecutedAt, _executedAt)) > StallTimeout;

    /// <remarks>
    /// This replica must have been slow already when the report came. Otherwise, if all disks slow down together, each
    /// would compare its new time with the old times of the others.
    /// </remarks>
    private bool FlushesMuchFaster(ReplicaId peer, Instant now) =>
        IsInSync(peer, now)
        && StateOf(peer, now) == PeerHealthDocument.Available
        && _peers[peer.Index] is { Health.FlushMicroseconds: > 0 and var theirs } heard
        && Math.Min(heard.OwnFlush, ReportedFlush) / SlowFlushFactor > theirs;

    private bool IsInSync(ReplicaId peer, Instant now) =>
        Recent(peer, now)
            is { InSyncAt: { } at, Health.Condition: not (ReplicaCondition.Behind or ReplicaCondition.Diverged) }
        && now.Since(at) <= Timeout;

    /// <summary>True if a peer can vote with a quorum of these: they hear each other, and their clocks agree.</summary>
    private bool HasQuorumIn(ReplicaSet peers, ReplicaId peer)
    {
        var one = _peers[peer.Index]!;
        return PeersWhere(other =>
                other == peer || (peers.Contains(other) && VotesWith(other, _peers[other.Index]!))
            ).Count >= _cluster.Quorum;

        bool VotesWith(ReplicaId id, Heard other) =>
            one.Health.Hears.Contains(id)
            && other.Health.Hears.Contains(peer)
            && Math.Abs(one.ClockAhead - other.ClockAhead) <= options.MaxTimestampSkew.TotalSeconds;
    }

    private string StateOf(ReplicaId peer, Instant now) =>
        Recent(peer, now) switch
        {
            null => PeerHealthDocument.Silent,
            { } heard when !heard.Health.Hears.Contains(self) => PeerHealthDocument.OneWay,
            { Health.Condition: ReplicaCondition.Behind or ReplicaCondition.Diverged } heard =>
                heard.Health.Condition.ToString(),
            { } heard when Math.Abs(heard.ClockAhead) > options.MaxTimestampSkew.TotalSeconds =>
                PeerHealthDocument.ClockSkew,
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

    /// <summary>How many seconds the median of the known clocks, with this one, is ahead of this one.</summary>
    private double MedianClock(Instant now)
    {
        double[] clocks =
        [
            .. Others.Select(peer => Recent(peer, now)?.SteadyClockAhead).OfType<double>().Append(0).Order(),
        ];
        return (clocks[(clocks.Length - 1) / 2] + clocks[clocks.Length / 2]) / 2;
    }

    /// <summary>A peer's last HEALTH, and when it arrived.</summary>
    /// <param name="InSyncAt">When it was last in this replica's view, and at most K away; null for never.</param>
    /// <param name="ClockAhead">How many seconds its clock was ahead of this one.</param>
    private sealed record Heard(HealthMessage Health, Instant At, Instant? InSyncAt, double ClockAhead)
    {
        /// <summary>The last <see cref="ClockAhead"/> that the one before it has confirmed; null if none has.</summary>
        public double? SteadyClockAhead { get; init; }

        /// <summary>When its last executed sequence number changed.</summary>
        public Instant ExecutedAt { get; init; }

        /// <summary>This replica's <see cref="ReportedFlush"/> when it arrived.</summary>
        public long OwnFlush { get; init; }
    }
}
