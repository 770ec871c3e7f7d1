using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using OrleansPbft.Core;

namespace OrleansPbft.Links;

/// <summary>All links of one replica: one to each peer and one from each, over mutually authenticated TLS.</summary>
internal sealed class ReplicaLinks : IHostedLifecycleService, IDisposable
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private readonly ImmutableArray<ReplicaLink?> _links; // indexed by the peers' ids; null for this replica
    private readonly ReplicaPort _port;
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenRegistration _started;
    private volatile Task _running = Task.CompletedTask;

    /// <summary>Makes the links. They connect once the host has started.</summary>
    /// <param name="self">This silo's replica, and its peers.</param>
    /// <param name="inbox">Takes the peers' envelopes.</param>
    /// <param name="options">The options of the links.</param>
    /// <param name="meters">Makes the meter <c>OrleansPbft</c>.</param>
    /// <param name="lifetime">Says when the host has started.</param>
    /// <param name="time">The clock, also for the dates of certificates.</param>
    /// <param name="log">The log.</param>
    /// <exception cref="OptionsValidationException">
    /// The queues are too small for the cluster's envelopes, or another option is invalid.
    /// </exception>
    public ReplicaLinks(
        LinkIdentity self,
        IPeerInbox inbox,
        IOptions<ReplicaLinkOptions> options,
        IMeterFactory meters,
        IHostApplicationLifetime lifetime,
        TimeProvider time,
        ILogger<ReplicaLinks> log
    )
    {
        ArgumentNullException.ThrowIfNull(self);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(lifetime);
        if (options.Value.Problems(self.Limits) is { Count: > 0 } problems)
        {
            throw new OptionsValidationException(nameof(ReplicaLinkOptions), typeof(ReplicaLinkOptions), problems);
        }

        var metrics = new ReplicaLinkMetrics(meters);
        _links =
        [
            .. Enumerable
                .Range(0, self.Membership.Cluster.Replicas)
                .Select(i =>
                    i == self.Replica.Index
                        ? null
                        : new ReplicaLink(self, new(i), options.Value, metrics, time, log, inbox.OnGone)
                ),
        ];
        metrics.Observe(() => _links.OfType<ReplicaLink>().Select(static link => link.Queue));
        _port = new(self, inbox, options.Value, metrics, time, log, onOpened: peer => _links[peer.Index]!.DialNow());

        // Not earlier: a peer that sees a link connects back at once, so the server must be listening by then.
        _started = lifetime.ApplicationStarted.Register(Dial);
    }

    /// <summary>How many peers this replica can send to now.</summary>
    public int Open => _links.Count(static link => link is { IsOpen: true });

    /// <summary>
    /// Sends an envelope to a peer. Never waits. If there is no room, the oldest waiting envelopes are dropped.
    /// </summary>
    /// <param name="to">The peer.</param>
    /// <param name="envelope">The envelope. It must not change any more.</param>
    /// <param name="traceParent">The W3C trace context it belongs to, or null.</param>
    /// <exception cref="ArgumentException"><paramref name="to"/> is this replica.</exception>
    public void Send(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent = null)
    {
        var link = _links[to.Index] ?? throw new ArgumentException($"{to} is this silo's own replica.", nameof(to));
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
            _port.OnRejected(peer);
    }

    /// <summary>The state of the links with each peer.</summary>
    public LinkStatus[] GetStatus() =>
        [
            .. _links
                .Select((link, i) => link?.GetStatus(_port.IsOpen(new(i)), _port.RefusalOf(new(i))))
                .OfType<LinkStatus>(),
        ];

    /// <summary>Serves one link from a peer until it ends.</summary>
    public Task HandleAsync(HttpContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        return _port.HandleAsync(context);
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
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        Stop();
        await _running.WaitAsync(cancellationToken);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _started.Dispose();
        _stop.Dispose();
    }

    private void Dial() =>
        _running = Task.WhenAll(
            _links
                .OfType<ReplicaLink>()
                .Select(link => Task.Run(() => link.RunAsync(_stop.Token), CancellationToken.None))
        );

    private void Stop()
    {
        _port.Stop();
        foreach (var link in _links)
            link?.BeginClose();
        // Ends links whose peer does not answer the close message, and attempts to connect.
        _stop.CancelAfter(StopTimeout);
    }
}
