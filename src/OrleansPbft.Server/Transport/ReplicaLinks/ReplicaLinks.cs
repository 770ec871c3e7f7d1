namespace OrleansPbft.Server;

/// <summary>
/// The <see cref="ReplicaLink"/>s of one replica, with mutually authenticated TLS. The peers can change with each
/// epoch. Thread-safe. The methods that the replica calls never wait.
/// </summary>
internal sealed class ReplicaLinks : LifecycleService, IDisposable
{
    private readonly ReplicaLinkOptions _options;
    private readonly ReplicaLinkMetrics _metrics;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly ReplicaPort _port;
    private readonly TlsListenerFactory _listener;
    private readonly CancellationTokenRegistration _started;
    private readonly Lock _gate = new();
    private volatile OfEpoch? _current; // written under _gate
    private Task _running = Task.CompletedTask; // guarded by _gate
    private bool _hasStarted; // guarded by _gate
    private bool _isStopping; // guarded by _gate

    /// <summary>Creates the service. It has no links until <see cref="Connect"/> is called.</summary>
    public ReplicaLinks(
        IOptions<ReplicaLinkOptions> options,
        TlsListenerFactory listener,
        ReverseConnections reverse,
        IMeterFactory meters,
        IHostApplicationLifetime lifetime,
        CoalescingTimeProvider time,
        ILogger<ReplicaLinks> log
    )
    {
        _options = options.Value;
        _metrics = new(meters.Create(PbftTelemetry.Name));
        _time = time;
        _log = log;
        _port = new(reverse, _metrics, time, log);
        _listener = listener;
        _metrics.Observe(() => GetStatus().Select(static link => (link.Peer, link.QueuedBytes)));

        // Dial only once this silo is listening. A peer that loses a link dials back at once, and would take a refused
        // connection for a crash.
        _started = lifetime.ApplicationStarted.Register(OnStarted);
    }

    /// <summary>This silo's replica and its peers; null while it runs none.</summary>
    public LinkIdentity? Identity => _current?.Self;

    /// <summary>The peers that are connected and in this replica's epoch.</summary>
    public ReplicaSet Linked =>
        Links
            .Where(static link => link.IsOpen)
            .Aggregate(ReplicaSet.Empty, static (all, link) => all.With(link.Route.Peer));

    private IEnumerable<ReplicaLink> Links => _current?.Links.OfType<ReplicaLink>() ?? [];

    /// <summary>Makes the links of an epoch. They do nothing before <see cref="Connect"/>.</summary>
    /// <param name="self">This silo's replica, and its peers.</param>
    /// <param name="inbox">Takes the peers' envelopes.</param>
    public OfEpoch Create(LinkIdentity self, IPeerInbox inbox) =>
        new(
            self,
            inbox,
            [
                .. Enumerable
                    .Range(0, self.Membership.Cluster.Replicas)
                    .Select(i =>
                        i == self.Replica.Index
                            ? null
                            : new ReplicaLink(new(self, new(i), inbox), _options, _listener, _metrics, _time, _log)
                    ),
            ]
        );

    /// <summary>
    /// Moves to another epoch. A link is kept if the TLS keys of both sides and the peer's address are unchanged. Other
    /// links are closed after their queues have been sent. New links connect once the host has started.
    /// </summary>
    public void Connect(OfEpoch epoch)
    {
        lock (_gate)
        {
            if (_isStopping)
                return;
            var (last, before) = (_current, Links.ToArray());
            _current = epoch with { Links = [.. epoch.Links.Select(KeepOrStart)] };
            foreach (var link in before.Except(Links))
                link.End(LinkEnd.EpochEnded);
            last?.Replaced.SetResult();

            ReplicaLink? KeepOrStart(ReplicaLink? next)
            {
                if (next is null)
                    return null;
                _metrics.Declare(next.Route.Peer.Index);
                var kept = Array.Find(before, link => next.Route.Continues(link.Route));
                if (kept is not null)
                    kept.Enter(next.Route);
                else if (_hasStarted)
                    Start(next);
                return kept ?? next;
            }
        }
    }

    /// <summary>Closes all links, after what is waiting was sent.</summary>
    public void Disconnect()
    {
        lock (_gate)
        {
            foreach (var link in Links)
                link.End(LinkEnd.EpochEnded);
            _current = null;
        }
    }

    /// <summary>Sends an envelope to a peer. Never waits. If there is no room, the oldest waiting envelopes are dropped.</summary>
    /// <param name="envelope">The envelope. It must not change any more.</param>
    /// <param name="trace">The W3C trace context it belongs to, or default.</param>
    /// <exception cref="ArgumentException"><paramref name="to"/> is this replica.</exception>
    public void Send(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace = default)
    {
        if (_current is not { } current)
            return;
        var link = current.Links[to.Index]
            ?? throw new ArgumentException($"{to} is this silo's own replica.", nameof(to));
        link.Send(envelope, trace);
    }

    /// <summary>
    /// Records that an envelope from a peer was rejected. The peer's link is closed after too many rejections of a kind
    /// that no correct peer causes.
    /// </summary>
    public void OnRejected(ReplicaId peer, RejectReason reason)
    {
        // Correct peers can cause the following rejections. A peer with a newer or older list of allowed clients
        // forwards requests that this replica refuses. After either side has restarted, the session keys are unknown or
        // outdated until both sides have announced their new keys.
        var isOfCorrectPeers =
            reason
            is RejectReason.ClientNotAllowed
                or RejectReason.UnknownSessionKey
                or RejectReason.OldSessionKey
                or RejectReason.TooManySessionKeys;
        if (!isOfCorrectPeers)
            _current?.Links.ElementAtOrDefault(peer.Index)?.OnRejected();
    }

    /// <summary>Asks the peer with an identity key to dial this silo once more. False if that peer is not connected.</summary>
    public bool TryAskToDial(PublicKey peer) => Links.Any(link => link.Route.PeerKey == peer && link.TryAskToDial());

    public LinkStatus[] GetStatus() => [.. Links.Select(static link => link.GetStatus())];

    /// <summary>
    /// Handles the HTTP upgrade request with which a peer opens a link. Refuses it, or runs the connection until it
    /// ends.
    /// </summary>
    public async Task HandleAsync(HttpContext context)
    {
        if (_current is { } ending)
            await EpochParameter.WaitIfNextAsync(context, ending.Self.Membership.Epoch, ending.Replaced.Task, _time);
        await _port.HandleAsync(context, _current);
    }

    /// <summary>
    /// Closes all links. This runs after a stopping primary has used them to ask for a view change, and before the web
    /// server waits for its connections to end.
    /// </summary>
    public override Task StoppingAsync(CancellationToken cancellationToken)
    {
        Stop();
        return Task.CompletedTask;
    }

    public override async Task StopAsync(CancellationToken cancellationToken) =>
        // The wait is limited, so that an unanswered connection attempt does not delay the shutdown.
        await await Task.WhenAny(Stop(), Task.Delay(LinkConnection.CloseTimeout, _time, cancellationToken));

    public void Dispose()
    {
        _started.Dispose();
        Stop();
    }

    private void OnStarted()
    {
        lock (_gate)
        {
            _hasStarted = true;
            foreach (var link in Links)
                Start(link);
        }
    }

    private void Start(ReplicaLink link) => _running = Task.WhenAll(_running, Task.Run(link.RunAsync));

    /// <returns>A task that completes when all outgoing connections and connection attempts have ended.</returns>
    private Task Stop()
    {
        lock (_gate)
        {
            _isStopping = true;
            _port.Stop();
            foreach (var link in Links)
                link.End(LinkEnd.Shutdown);
            return _running;
        }
    }

    /// <summary>The links of one epoch, indexed by the peers' ids; null for this replica.</summary>
    internal sealed record OfEpoch(LinkIdentity Self, IPeerInbox Inbox, ImmutableArray<ReplicaLink?> Links)
    {
        /// <summary>Completes when the links of a later epoch have replaced these links.</summary>
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
