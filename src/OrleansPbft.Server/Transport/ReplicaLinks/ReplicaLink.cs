namespace OrleansPbft.Server;

/// <summary>
/// A <em>link</em> carries envelopes to and from one peer, over at most one TLS connection, which either side dials.
/// Thread-safe.
/// </summary>
/// <remarks>
/// <para>A connection opens with a greeting (<see cref="ReplicaProtocol"/>). Each side takes part in one greeting at a
/// time, and asks for a connection only while it has no connection. A greeting thus shows that the peer has lost the
/// current connection, so an accepted greeting always replaces it. If both sides greet at once, the replica with the
/// lower id refuses the incoming greeting, and the replica with the higher id waits for that refusal before it accepts.
/// So only one connection opens.</para>
/// <para>The two sides enter a new epoch at different times. The link survives that if both TLS keys and the peer's
/// address stay the same. Envelopes flow only while both sides have announced the same epoch.</para>
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore holds nothing unless its wait handle is used.")]
internal sealed class ReplicaLink(
    LinkRoute first,
    ReplicaLinkOptions options,
    TlsListenerFactory listener,
    ReplicaLinkMetrics metrics,
    TimeProvider time,
    ILogger log
)
{
    // After a working link is lost, the initial reconnect delay is divided by this factor. A refused connection then
    // shows quickly that the peer's process is gone.
    private const int FirstDialsSooner = 16;

    // The rate and burst size at which the peer's connections are accepted. Further connections are delayed.
    private const int AcceptsPerSecond = 4;
    private static readonly TimeSpan MaxPaceWait = TimeSpan.FromSeconds(2);

    // How long to wait before redialling a peer that is in another epoch. Each attempt costs both sides a TLS
    // handshake, while all clients wait for the change of epoch. The side that is behind dials as soon as it has caught
    // up.
    private static readonly TimeSpan OtherEpochWait = TimeSpan.FromSeconds(2);

    private readonly TokenBucket _pace = new(AcceptsPerSecond, AcceptsPerSecond, time.TimestampFrequency);
    private readonly SemaphoreSlim _greeting = new(1);
    private readonly Lock _gate = new(); // guards the writing of all other fields
    private volatile LinkRoute _route = first;
    private volatile LinkConnection? _connection;
    private volatile bool _isOpen; // the connection sends from _pump
    private FramePump _pump = first.CreatePump(options);
    private TaskCompletionSource? _dialer; // ends the wait of RunAsync
    private long _peerEpoch;
    private long _dropped;
    private int _rejects;
    private TimeSpan? _openedAt;
    private TimeSpan _dialAt;
    private TimeSpan _backoff = options.ReconnectAfter;
    private TimeSpan _refusedUntil;
    private TimeSpan _penalty = options.Penalty;
    private LinkEnd? _end;
    private string? _problem;
    private Warning? _refusal;
    private Warning? _twins;
    private (string? Id, IPAddress? Address) _process; // of the peer's last accepted greeting
    private string? _formerProcess;

    public LinkRoute Route => _route;

    public bool IsOpen => _isOpen;

    /// <summary>
    /// Limits the share of the replica thread's time that is spent reading from this peer. Reconnecting does not reset
    /// it.
    /// </summary>
    public TokenBucket ThreadShare { get; } = PolledStream.CreateShare(0.25);

    /// <summary>
    /// The size of the largest envelope that the peer may send. Each epoch has its own limit, and this is the highest
    /// so far. A peer that has not entered this silo's epoch yet still follows an older limit, and must not be
    /// disconnected for that.
    /// </summary>
    public int MaxEnvelopeBytes { get; private set; } = first.Self.Limits.MaxEnvelopeBytes;

    /// <summary>How much longer the peer is refused for misconduct; zero or less if it is not.</summary>
    public TimeSpan PenaltyLeft
    {
        get
        {
            lock (_gate)
                return _refusedUntil - Now;
        }
    }

    private TimeSpan Now => time.GetElapsedTime(startingTimestamp: 0);

    public LinkStatus GetStatus()
    {
        lock (_gate)
        {
            var problem =
                _connection is null ? _problem
                : _isOpen ? null
                : $"{_route.PeerName} is in epoch {_peerEpoch}, but this silo is in epoch {_route.Epoch}. The silo that is behind catches up automatically.";
            var (peer, address) = (_route.Peer.Index, _route.Address.ToString());
            return new(peer, address, _isOpen, _pump.Bytes, _dropped, problem, TextOf(_refusal) ?? TextOf(_twins));
        }
    }

    /// <summary>Queues an envelope. If there is no room, the oldest ones are dropped.</summary>
    public void Send(ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        int dropped;
        var notice = LinkNotice.OfTrace(trace);
        lock (_gate)
        {
            dropped = _pump.AddDroppingOldest(_route.Peer, envelope, notice);
            if (!_isOpen)
                dropped += _pump.DropOldest(options.MaxOfflineQueueBytes);
            _dropped += dropped;
        }

        metrics.OnSent();
        if (dropped > 0)
            metrics.OnDropped(_route.Peer.Index, dropped);
    }

    public void Deliver(LinkRoute route, byte[] envelope, ActivityContext trace)
    {
        route.Inbox.Deliver(route.Peer, envelope, trace);
        metrics.OnReceived(LinkFrame.BytesOf(envelope.Length));
    }

    /// <summary>
    /// Counts an envelope that was invalid in a way that no correct peer causes, and closes the connection after too
    /// many.
    /// </summary>
    public void OnRejected()
    {
        lock (_gate)
        {
            if (_connection is null || ++_rejects <= options.MaxRejects)
                return;
            var why = $"it sent {_rejects} invalid envelopes, but the limit is {options.MaxRejects}";
            Close(_connection, LinkEnd.TooManyRejects, why);
        }

        _route.Inbox.Forget(_route.Peer);
    }

    /// <summary>Asks the peer for a greeting that can become a reverse connection. False without a connection.</summary>
    public bool TryAskToDial()
    {
        lock (_gate)
        {
            if (_isOpen)
                _pump.AddDroppingOldest(new(LinkNotice.Replica), new[] { ReplicaProtocol.Dial });
            else
                _connection?.Notify([ReplicaProtocol.Dial]);
            return _connection is not null;
        }
    }

    /// <summary>Dials beside the current connection. That counts against the rate of the peer's own connections.</summary>
    public void OnAskedToDial()
    {
        if (_pace.TryTake(time.GetTimestamp()))
            Task.Run(() => DialAsync(_route)).Ignore();
    }

    /// <summary>Notes why a greeting of the peer was refused.</summary>
    public void OnRefused(LinkRefusal reason, string detail)
    {
        lock (_gate)
        {
            // An open link proves that both sides are in one epoch, so the greeting dates from before that.
            if (reason != LinkRefusal.Epoch || !_isOpen)
                _refusal = new($"The link from replica {_route.Peer.Index} is refused: {detail}", Now);
        }
    }

    /// <summary>Moves the link to a later epoch. If the link is open, the envelopes that are already queued are still sent.</summary>
    public void Enter(LinkRoute next)
    {
        lock (_gate)
        {
            MaxEnvelopeBytes = Math.Max(MaxEnvelopeBytes, next.Self.Limits.MaxEnvelopeBytes);
            _route = next;
            _pump = next.CreatePump(options);
            _isOpen = false;
            _rejects = 0;
            _connection?.Notify(ReplicaProtocol.NoticeOf(next.Epoch));
            OpenOrSuspend();
            (_dialAt, _backoff) = (Now, options.ReconnectAfter);
            _dialer?.TrySetResult();
        }
    }

    public void OnPeerEpoch(LinkConnection connection, long epoch)
    {
        lock (_gate)
        {
            if (connection != _connection)
                return;
            _peerEpoch = epoch;
            OpenOrSuspend();
        }
    }

    /// <summary>Ends the link for good, after the queued envelopes have been sent.</summary>
    public void End(LinkEnd end)
    {
        lock (_gate)
        {
            _end ??= end;
            Close(_connection, end, end == LinkEnd.Shutdown ? "this silo is stopping" : "this silo has left the epoch");
            _dialer?.TrySetResult();
        }
    }

    /// <summary>Closes a connection, unless it is closed already.</summary>
    /// <param name="why">The reason for the log, as a clause such as "this silo is stopping".</param>
    public void Close(LinkConnection? connection, LinkEnd end, string why)
    {
        lock (_gate)
        {
            if (connection is null || connection != _connection)
                return;
            _connection = null;
            OpenOrSuspend();
            connection.Close(end);
            _problem = $"The link to {_route.PeerName} ended: {why}.";

            // Reset the backoff only if the connection has lasted a while. A connection that closed at once counts as a
            // failed attempt.
            if (Now - _openedAt > 5 * options.ReconnectAfter)
                _backoff = options.ReconnectAfter / FirstDialsSooner;
            PostponeDial();
            metrics.OnClosed(end);
            if (end.IsMisconduct())
            {
                _refusedUntil = Now + _penalty;
                log.PeerMisconduct(_route.Peer.Index, why, end, _penalty.TotalSeconds);
                _penalty = TimeSpans.Min(2 * _penalty, options.MaxPenalty);
            }
            else
            {
                log.LinkEnded(
                    end is LinkEnd.Silent or LinkEnd.NotReading ? LogLevel.Warning : LogLevel.Information,
                    _problem
                );
            }
        }
    }

    /// <summary>Accepts a valid greeting, and serves its connection to the end.</summary>
    /// <returns>
    /// False if this silo's own greeting has priority, or if the peer has hung up. No response has been sent in that
    /// case.
    /// </returns>
    public async Task<bool> TryAcceptAsync(HttpContext context, long epoch, Action onAccepted)
    {
        var now = time.GetTimestamp();
        var wait = TimeSpans.Min(_pace.WaitAt(now), MaxPaceWait);
        _pace.Take(now);
        await Task.Delay(wait, time);
        var goesFirst = _route.Self.Replica.Index < _route.Peer.Index;
        if (!await _greeting.WaitAsync(goesFirst ? TimeSpan.Zero : Timeout.InfiniteTimeSpan))
            return false;
        LinkConnection connection;
        try
        {
            if (TlsConnection.HasHungUp(context))
                return false; // the peer's attempt has timed out, and a later attempt may have opened the link
            context.Response.Headers.Upgrade = ReplicaProtocol.Version;
            var (tcp, tls) = await TlsConnection.UpgradeAsync(context);
            NoteProcess(context.Request.Query["process"].ToString(), Caller.Of(context).Address);
            onAccepted();
            connection = Open(tcp, tls, epoch);
        }
        finally
        {
            _greeting.Release();
        }

        await connection.RunAsync(epoch);
        return true;
    }

    /// <summary>Dials whenever there is no connection, until <see cref="End"/>.</summary>
    public async Task RunAsync()
    {
        while (true)
        {
            Task changed;
            TimeSpan? wait;
            lock (_gate)
            {
                if (_end is not null)
                    return;
                changed = (_dialer = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
                wait = _connection is null ? TimeSpans.Max(_dialAt, _refusedUntil) - Now : null;
            }

            if (wait < TimeSpan.FromMilliseconds(1)) // timers count whole milliseconds
                await DialAsync(_route);
            else
                await changed
                    .WaitAsync(wait ?? Timeout.InfiniteTimeSpan, time)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Makes one attempt to connect. If it succeeds, serves the connection to the end.</summary>
    private async Task DialAsync(LinkRoute route)
    {
        using var late = new CancellationTokenSource(options.ConnectTimeout, time);
        PinnedTls? pinned = null;
        Stream? owned = null;
        try
        {
            var tcp = owned = await Dialer.ConnectAsync(
                new(route.Address.Host, route.Address.Port),
                options.ConnectTimeout,
                late.Token
            );
            var tls = new SslStream(tcp);
            owned = tls;
            pinned = new(route.PeerKey, route.PeerName, route.Self.Certificate);
            await tls.AuthenticateAsClientAsync(pinned.CreateOptions(route.Address.Host), late.Token);
            var (connection, isReversed) = await GreetAsync(route, tcp, tls, late.Token);
            if (connection is not null)
                await connection.RunAsync(route.Epoch);
            if (!isReversed)
                return;
            listener.Serve(tls, (tcp as PolledStream)?.RemoteEndPoint ?? (tcp as NetworkStream)?.Socket.RemoteEndPoint);
            owned = null;
        }
        catch (OperationCanceledException)
        {
            OnDialFailed(
                route,
                LogLevel.Information,
                $"{route.PeerName} did not answer within {options.ConnectTimeout.TotalSeconds:0.#} s."
            );
        }
        catch (Exception failure) // the link must keep trying, even if .NET rejects the address
        {
            var isRefused = failure is SocketException { SocketErrorCode: SocketError.ConnectionRefused };
            if (isRefused && _openedAt is not null && _connection is null)
                route.Inbox.OnGone(route.Peer);
            var problem = (pinned ?? new(route.PeerKey, route.PeerName)).Describe(failure);
            OnDialFailed(route, pinned?.Problem is null ? LogLevel.Information : LogLevel.Warning, problem);
        }
        finally
        {
            await (owned?.DisposeAsync() ?? default);
        }
    }

    private async Task<(LinkConnection? Connection, bool IsReversed)> GreetAsync(
        LinkRoute route,
        Stream tcp,
        SslStream tls,
        CancellationToken late
    )
    {
        await _greeting.WaitAsync(late);
        try
        {
            // Send a greeting even if the connection is no longer needed. The peer would take a connection that ends
            // without a request for a refusal of its certificate, and log that.
            var isWithdrawn = _connection is not null || _end is not null;
            var query = ReplicaProtocol.QueryOf(route.Self, route.Peer, isWithdrawn);
            var (status, refusal) = await ReplicaProtocol.GreetAsync(tls, route.Address, query, late);
            var isUpgraded = status == StatusCodes.Status101SwitchingProtocols;
            if (isUpgraded && refusal is null)
            {
                metrics.OnDialled(route.Peer.Index, isOpen: true);
                return (Open(tcp, tls, route.Epoch), false);
            }

            // After a reverse connection, dial again soon, because the peer may need another.
            lock (_gate)
                _backoff = isUpgraded ? options.ReconnectAfter : _backoff;
            var atLeast = refusal == nameof(LinkRefusal.Epoch) && !isUpgraded ? OtherEpochWait : TimeSpan.Zero;
            var passes = refusal is nameof(LinkRefusal.Epoch) or nameof(LinkRefusal.Stopping);
            OnDialFailed(
                route,
                passes ? LogLevel.Information : LogLevel.Warning,
                LinkRefusals.Describe(status, refusal, route),
                atLeast
            );
            return (null, isUpgraded);
        }
        finally
        {
            _greeting.Release();
        }
    }

    /// <param name="problem">
    /// The reason, which is logged if it has changed; null if the peer's own connection has priority.
    /// </param>
    private void OnDialFailed(LinkRoute route, LogLevel level, string? problem, TimeSpan atLeast = default)
    {
        lock (_gate)
        {
            if (_connection is not null || _end is not null || route != _route)
                return;
            PostponeDial(atLeast);
            if (problem is null)
                return;
            metrics.OnDialled(route.Peer.Index, isOpen: false);
            if (Interlocked.Exchange(ref _problem, problem) != problem)
                log.NoLink(level, problem);
        }
    }

    /// <summary>
    /// Schedules the next attempt, with exponential backoff. A random factor of 0.5 to 1.5 keeps both sides from
    /// dialling at the same time.
    /// </summary>
    private void PostponeDial(TimeSpan atLeast = default)
    {
        _dialAt = Now + (TimeSpans.Max(_backoff, atLeast) * (0.5 + Random.Shared.NextDouble()));
        _backoff = TimeSpans.Min(2 * _backoff, options.MaxReconnectAfter);
        _dialer?.TrySetResult();
    }

    private LinkConnection Open(Stream tcp, SslStream tls, long epoch)
    {
        var protocol = tls.SslProtocol;
        var connection = new LinkConnection(this, tcp, tls, options.MaxSilence, time);
        lock (_gate)
        {
            Close(_connection, LinkEnd.Replaced, "the peer has opened a new one");
            _connection = connection;
            _peerEpoch = epoch;
            _openedAt = Now;
            _rejects = 0;
            _refusal = null;
            if (epoch != _route.Epoch)
                connection.Notify(ReplicaProtocol.NoticeOf(_route.Epoch));
            OpenOrSuspend();
            metrics.OnOpened();
            log.LinkOpened(_route.PeerName, protocol, tcp is PolledStream ? "epoll" : "portable");
            if (_end is { } end)
                End(end); // the link was ended during the greeting
        }

        return connection;
    }

    /// <summary>
    /// Starts sending the queue if both sides are connected and in the same epoch. When that stops being true, later
    /// envelopes go into a new queue.
    /// </summary>
    private void OpenOrSuspend()
    {
        var isOpen = _connection is not null && _peerEpoch == _route.Epoch;
        if (isOpen && !_isOpen)
        {
            _refusal = null;
            _connection!.Send(_pump);
        }
        else if (_isOpen && !isOpen)
        {
            _pump = _route.CreatePump(options);
        }

        _isOpen = isOpen;
    }

    /// <summary>
    /// Detects two processes that run as the same peer. The sign is that a process connects again after another process
    /// has replaced its connection.
    /// </summary>
    private void NoteProcess(string id, IPAddress address)
    {
        lock (_gate)
        {
            if (id == _process.Id)
                return;
            if (id != _formerProcess)
            {
                _twins = null; // a new process id means that the peer has restarted
            }
            else
            {
                var text =
                    $"Two processes run as replica {_route.Peer.Index}, from {address} and {_process.Address}. Together they count as one faulty replica. Stop one of them.";
                if (TextOf(_twins) is null)
                    log.PeerRunsTwice(text);
                _twins = new(TextOf(_twins) ?? text, Now);
            }

            (_formerProcess, _process) = (_process.Id, (id, address));
        }
    }

    private string? TextOf(Warning? warning) =>
        warning is not null && Now - warning.SeenAt < options.WarningLifetime ? warning.Text : null;

    private sealed record Warning(string Text, TimeSpan SeenAt);
}

/// <summary>The two ends of a link in one epoch, and where its envelopes go.</summary>
internal sealed class LinkRoute(LinkIdentity self, ReplicaId peer, IPeerInbox inbox)
{
    public LinkIdentity Self => self;

    public ReplicaId Peer => peer;

    public IPeerInbox Inbox => inbox;

    public long Epoch => self.Membership.Epoch;

    public ReplicaAddress Address => self.Addresses[peer.Index];

    public PublicKey PeerKey => self.Membership.Identities[peer.Index];

    public string PeerName => $"replica {peer.Index} at {Address}";

    private PublicKey OwnKey => self.Membership.Identities[self.Replica.Index];

    /// <summary>
    /// True if a connection of the earlier epoch stays valid, because both keys and the peer's address are unchanged.
    /// The replica ids may differ.
    /// </summary>
    public bool Continues(LinkRoute earlier) =>
        Epoch > earlier.Epoch
        && self.Membership.ClusterId == earlier.Self.Membership.ClusterId
        && (OwnKey, PeerKey, Address) == (earlier.OwnKey, earlier.PeerKey, earlier.Address);

    public FramePump CreatePump(ReplicaLinkOptions options) =>
        new(Math.Max(options.MaxQueueBytes, LinkFrame.BytesOf(self.Limits.MaxEnvelopeBytes)), options.PackedBytes);
}
