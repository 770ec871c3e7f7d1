using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Options;
using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// All links of one replica: one to each peer and one from each, over mutually authenticated TLS. Each epoch has links
/// of its own. Thread-safe.
/// </summary>
internal sealed class ReplicaLinks : IHostedLifecycleService, IDisposable
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private readonly ReplicaLinkOptions _options;
    private readonly ReplicaLinkMetrics _metrics;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly CancellationTokenRegistration _started;
    private readonly Lock _gate = new();
    private volatile OfEpoch? _current; // written under _gate
    private Task _running = Task.CompletedTask; // gate
    private bool _hasStarted; // gate
    private bool _isStopping; // gate

    /// <summary>Makes the links' service. There are none before <see cref="Connect"/>.</summary>
    /// <param name="options">The options of the links.</param>
    /// <param name="meters">Makes the meter <c>OrleansPbft</c>.</param>
    /// <param name="lifetime">Says when the host has started.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The log.</param>
    public ReplicaLinks(
        IOptions<ReplicaLinkOptions> options,
        IMeterFactory meters,
        IHostApplicationLifetime lifetime,
        TimeProvider time,
        ILogger<ReplicaLinks> log
    )
    {
        (_options, _metrics, _time, _log) = (options.Value, new(meters), time, log);
        _metrics.Observe(() => Links.Select(static link => link.Queue));

        // Not earlier: a peer that sees a link connects back at once, so the server must be listening by then.
        _started = lifetime.ApplicationStarted.Register(OnStarted);
    }

    /// <summary>This silo's replica and its peers; null while it runs none.</summary>
    public LinkIdentity? Identity => _current?.Self;

    /// <summary>The peers that this replica can send to now.</summary>
    public ReplicaSet Linked =>
        Links.Where(static link => link.IsOpen).Aggregate(ReplicaSet.Empty, static (all, link) => all.With(link.Peer));

    private IEnumerable<ReplicaLink> Links => _current?.Links.OfType<ReplicaLink>() ?? [];

    /// <summary>Makes the links of an epoch. They do nothing before <see cref="Connect"/>.</summary>
    /// <param name="self">This silo's replica, and its peers.</param>
    /// <param name="inbox">Takes the peers' envelopes.</param>
    public OfEpoch Create(LinkIdentity self, IPeerInbox inbox)
    {
        ImmutableArray<ReplicaLink?> links =
        [
            .. Enumerable
                .Range(0, self.Membership.Cluster.Replicas)
                .Select(i =>
                    i == self.Replica.Index
                        ? null
                        : new ReplicaLink(self, new(i), _options, _metrics, _time, _log, inbox.OnGone)
                ),
        ];
        return new(
            self,
            links,
            new(self, inbox, _options, _metrics, _time, _log, onOpened: peer => links[peer.Index]!.DialNow())
        );
    }

    /// <summary>Replaces the links by those of another epoch. They connect once the host has started.</summary>
    public void Connect(OfEpoch epoch)
    {
        lock (_gate)
        {
            var last = _current;
            Disconnect();
            if (_isStopping)
                return;
            _current = epoch;
            last?.Replaced.SetResult();
            if (_hasStarted)
                Dial(_current);
        }
    }

    /// <summary>Closes all links, after what is waiting was sent.</summary>
    public void Disconnect()
    {
        lock (_gate)
        {
            _current?.Close(LinkEnd.EpochEnded);
            _current = null;
        }
    }

    /// <summary>
    /// Sends an envelope to a peer. Never waits. If there is no room, the oldest waiting envelopes are dropped.
    /// </summary>
    /// <param name="to">The peer.</param>
    /// <param name="envelope">The envelope. It must not change any more.</param>
    /// <param name="traceParent">The W3C trace context it belongs to, or null.</param>
    /// <exception cref="ArgumentException"><paramref name="to"/> is this replica.</exception>
    public void Send(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent = null)
    {
        if (_current is not { } current)
            return;
        var link = current.Links[to.Index]
            ?? throw new ArgumentException($"{to} is this silo's own replica.", nameof(to));
        link.Send(envelope, traceParent);
    }

    /// <summary>
    /// Notes that an envelope from a peer was rejected. Too many that no correct peer sends end its link.
    /// </summary>
    public void OnRejected(ReplicaId peer, RejectReason reason)
    {
        // Correct peers cause these, too. A peer with a newer or older list of clients passes on requests that this
        // replica refuses. And after either side restarted, session keys are unknown or old until both have announced
        // theirs.
        var isOfCorrectPeers =
            reason
            is RejectReason.ClientNotAllowed
                or RejectReason.UnknownSessionKey
                or RejectReason.OldSessionKey
                or RejectReason.TooManySessionKeys;
        if (!isOfCorrectPeers)
            _current?.Port.OnRejected(peer);
    }

    /// <summary>The state of the links with each peer.</summary>
    public LinkStatus[] GetStatus() =>
        _current is var (_, links, port)
            ?
            [
                .. links
                    .Select((link, i) => link?.GetStatus(port.IsOpen(new(i)), port.RefusalOf(new(i))))
                    .OfType<LinkStatus>(),
            ]
            : [];

    /// <summary>Serves one link from a peer until it ends.</summary>
    public async Task HandleAsync(HttpContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        if (_current is { } ending)
            await EpochParameter.WaitIfNextAsync(context, ending.Self.Membership.Epoch, ending.Replaced.Task, _time);
        if (_current is { } current)
        {
            await current.Port.HandleAsync(context);
            return;
        }

        context.Response.Headers[ReplicaProtocol.RefusedHeader] = nameof(LinkRefusal.Epoch);
        await TypedResults
            .Problem("This silo runs no replica now.", statusCode: LinkRefusal.Epoch.Status())
            .ExecuteAsync(context);
    }

    /// <inheritdoc/>
    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Closes all links: before the web server waits for its connections to end, and after a primary has used them to
    /// resign.
    /// </summary>
    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        Stop();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => Stop().WaitAsync(cancellationToken);

    /// <inheritdoc/>
    public void Dispose() => _started.Dispose();

    private void OnStarted()
    {
        lock (_gate)
        {
            _hasStarted = true;
            if (_current is { } current)
                Dial(current);
        }
    }

    private void Dial(OfEpoch epoch) =>
        _running = Task.WhenAll(
            epoch
                .Links.OfType<ReplicaLink>()
                .Select(link => Task.Run(() => link.RunAsync(epoch.Stop.Token), CancellationToken.None))
                .Append(_running)
        );

    /// <returns>Completes when no link is left.</returns>
    private Task Stop()
    {
        lock (_gate)
        {
            _isStopping = true;
            _current?.Close(LinkEnd.Shutdown);
            return _running;
        }
    }

    /// <summary>The links of one epoch, indexed by the peers' ids; null for this replica.</summary>
    internal sealed record OfEpoch(LinkIdentity Self, ImmutableArray<ReplicaLink?> Links, ReplicaPort Port)
    {
        public CancellationTokenSource Stop { get; } = new(); // it holds nothing once its timer has fired

        /// <summary>Completes when the links of a later epoch are in its place.</summary>
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Close(LinkEnd reason)
        {
            Port.Stop(reason);
            foreach (var link in Links)
                link?.BeginClose();
            // Ends links whose peer does not answer the close message, and attempts to connect.
            Stop.CancelAfter(StopTimeout);
        }
    }
}
