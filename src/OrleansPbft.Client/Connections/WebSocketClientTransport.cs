namespace OrleansPbft.Client;

/// <summary>
/// Reaches all replicas of a cluster over one WebSocket to one silo, which forwards the messages. Many clients can
/// share the WebSocket.
/// </summary>
/// <remarks>
/// The transport connects when there is something to send. After a failure, it reconnects with exponential backoff as
/// long as any client is waiting for a reply. A connection is dead if nothing arrives for
/// <see cref="WebSocketTransportOptions.MaxSilence"/>. The silo sends unsolicited keep-alives, because a ping would be
/// delayed behind large requests, or while the silo throttles this client.
/// </remarks>
internal sealed class WebSocketClientTransport : IClientTransport, IAsyncDisposable
{
    // Silence is counted in ticks of a timer, so that a pause of this process counts as one tick.
    private const int MaxSilentTicks = 10;

    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);

    // Replies are verified directly on the thread that waits for the sockets (see SocketPoller), for up to half of that
    // thread's time. That saves a thread switch. Further replies are verified on the thread pool.
    private static readonly TokenBucket ThreadShare = PolledStream.CreateShare(0.5);

    // Predicts whether more requests are about to be sent. One message can answer many callers, and most of them then
    // send another request. Pending thread-pool work suggests that some of those callers have not run yet.
    private static readonly Func<bool> IsMoreLikely = static () => ThreadPool.PendingWorkItemCount > 0;

    private readonly (string Name, Uri Address)[] _silos = []; // several only in an Orleans cluster
    private readonly PinnedTls? _tls;
    private readonly EpochSource? _member; // fetches newer configurations; set only together with _tls
    private readonly Membership _membership;
    private readonly ReplicaSet _reached;
    private readonly WireLimits _limits;
    private readonly WebSocketTransportOptions _options;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<ClientId, IEnvelopeReceiver[]> _receivers = new();
    private readonly Lock _gate = new();

    private int _silentTicks;

    private Task _run = Task.CompletedTask; // guarded by _gate, as are all fields below
    private int _siloIndex; // the silo that is connected or tried next; used only by RunAsync
    private int _refusals; // of the token, before the first connection; used only by RunAsync
    private bool _hasConnected; // likewise
    private bool _isRunning;
    private bool _isWanted;
    private FramePump? _pump;
    private volatile TransportState _state;
    private volatile string? _problem;

    /// <summary>Creates a transport. It connects when something is sent.</summary>
    /// <exception cref="ArgumentException">The address does not begin with http or https.</exception>
    public WebSocketClientTransport(
        Uri endpoint,
        ClusterInfo cluster,
        WebSocketTransportOptions? options = null,
        TimeProvider? time = null
    )
        : this(cluster, options ?? new(), time ?? TimeProvider.System)
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        _silos = [.. _options.OtherSilos.Prepend(endpoint).Select(silo => (silo.ToString(), AddressOf(silo, cluster)))];
        _reached = cluster.Size.All;
    }

    /// <summary>Creates a transport to one replica of a federation, over TLS that accepts only that replica's key.</summary>
    /// <param name="certificate">
    /// The client's TLS certificate, which tells the replica whose replies to send over this connection. The caller
    /// disposes of the certificate.
    /// </param>
    internal WebSocketClientTransport(
        ReplicaId replica,
        ClusterInfo cluster,
        X509Certificate2 certificate,
        WebSocketTransportOptions options,
        TimeProvider time
    )
        : this(cluster, options, time)
    {
        var member = cluster.Configuration!.Members[replica.Index];
        var address = member.Address;
        _silos = [($"replica {replica.Index} at {address}", AddressOf(Uri.UriSchemeWss, address.ToString(), cluster))];
        _reached = ReplicaSet.Empty.With(replica);
        _member = EpochSources.OfMember(member, certificate, options.Dial);
        _tls = PinnedTls.Of(member, member.IdentityKey, _silos[0].Name, certificate, options.Dial);
    }

    private WebSocketClientTransport(ClusterInfo cluster, WebSocketTransportOptions options, TimeProvider time)
    {
        _membership = cluster.Membership;
        _limits = new(cluster.Options);
        _options = options;
        _time = time;
    }

    /// <summary>Fetches and verifies newer epochs when this client's epoch seems outdated. Null disables that.</summary>
    public EpochFollower? Follower { get; init; }

    public TransportState State => _state;

    private string Name => _silos[_siloIndex].Name;

    private Uri Address => _silos[_siloIndex].Address;

    public string? Problem => _problem;

    /// <summary>Why the last attempt to connect has failed; null if it has succeeded, or if there was none.</summary>
    public string? Failure { get; private set; }

    /// <summary>True if nothing has arrived since the last tick of the connection's timer.</summary>
    internal bool IsSilent => Volatile.Read(ref _silentTicks) > 0;

    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        var pump = Connect();
        return pump is not null && pump.TryAdd(to, envelope, LinkNotice.OfTrace(trace));
    }

    /// <summary>Returns the send queue of the open connection. Without a connection, starts to connect and returns null.</summary>
    internal FramePump? Connect()
    {
        lock (_gate)
        {
            if (_pump is not null || _state == TransportState.Closed)
                return _pump;
            _isWanted = true;
            if (!_isRunning)
            {
                _isRunning = true;
                _run = Spans.RunUntraced(RunAsync);
            }

            return null;
        }
    }

    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        receiver = new GuardedReceiver(receiver);
        _receivers.AddOrUpdate(
            client,
            static (_, added) => [added],
            static (_, known, added) => [.. known, added],
            receiver
        );
        return new Attachment(this, client, receiver);
    }

    public async ValueTask DisposeAsync()
    {
        Task run;
        lock (_gate)
        {
            _pump?.Close(WebSocketCloseStatus.NormalClosure, "");
            _pump = null;
            _state = TransportState.Closed;
            _problem ??= "The connection was closed by this side.";
            run = _run;
        }

        NotifyAll(static receiver => receiver.OnClosed());
        // Abort after a time-out, in case the silo does not close its side or an attempt to connect is still running.
        _stop.CancelAfter(CloseTimeout);
        await run;
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        var wait = _options.ReconnectAfter;
        var untried = _silos.Length - 1;
        while (true)
        {
            using (var socket = new ClientWebSocket())
            {
                var began = _time.GetTimestamp();
                var (isOpen, polled) = await TryConnectAsync(socket);
                if (isOpen && await ServeAsync(socket, polled))
                    wait = _options.ReconnectAfter;
                if (Follower is not null && _state != TransportState.Closed && IsOutdated(socket))
                    await Follower.FollowAsync(_member ?? EpochSources.OfSilo(new(Name)), _stop.Token);
                if (isOpen && _time.GetElapsedTime(began) > _options.MaxReconnectAfter)
                    untried = _silos.Length - 1;
            }

            _siloIndex = (_siloIndex + 1) % _silos.Length;
            if (_state == TransportState.Closed)
            {
                NotifyAll(static receiver => receiver.OnClosed());
                return;
            }

            if (_tls is not null)
                NotifyAll(receiver => receiver.OnLost(_reached));
            var anybodyWaits = _receivers.Values.Any(static receivers =>
                receivers.Any(static receiver => receiver.IsWaiting)
            );
            lock (_gate)
            {
                _isRunning = anybodyWaits || _isWanted;
                _isWanted = false;
                if (!_isRunning)
                    return;
            }

            if (untried > 0)
            {
                untried--;
                continue; // another silo is tried at once
            }

            // The wait is varied by up to 50 %, so that the clients of a restarted silo do not all come at once.
            if (!await DelayAsync(wait * (0.5 + Random.Shared.NextDouble())))
                return;
            wait = TimeSpans.Min(wait * 2, _options.MaxReconnectAfter);
        }
    }

    /// <summary>
    /// Returns true if the server reports that this client's epoch has ended, or presents an unexpected TLS key, which
    /// a later epoch may have introduced.
    /// </summary>
    private bool IsOutdated(ClientWebSocket socket) =>
        socket.HttpStatusCode == HttpStatusCode.Gone
        || socket.CloseStatusDescription == LinkFrame.EpochEnded
        || _tls?.Problem is not null;

    private async Task<bool> DelayAsync(TimeSpan wait)
    {
        await Task.Delay(wait, _time, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _state != TransportState.Closed; // _stop is cancelled only in that state
    }

    private async Task<(bool IsOpen, PolledStream? Polled)> TryConnectAsync(ClientWebSocket socket)
    {
        socket.Options.AddSubProtocol(LinkFrame.Subprotocol);
        socket.Options.CollectHttpResponseDetails = true;
        var (address, token) = FindAccess();
        if (token is not null)
            socket.Options.SetRequestHeader("Authorization", $"Bearer {token}");
        using var timeout = new CancellationTokenSource(_options.ConnectTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, _stop.Token);
        try
        {
            Stream? tcp = null;
            using var handler = _tls?.CreateHandler(_options.ConnectTimeout)
                ?? SiloHttp.CreateHandler(_options.ConnectTimeout);
            var dial = handler.ConnectCallback!;
            handler.ConnectCallback = async (to, cancelled) => tcp = await dial(to, cancelled);
            using var invoker = new HttpMessageInvoker(handler, disposeHandler: false);
            await socket.ConnectAsync(address, invoker, either.Token);
            _hasConnected = true;
            return (true, tcp as PolledStream);
        }
        catch (WebSocketException failure)
        {
            // If the silo serves a different cluster than this client expects, the transport closes permanently. A
            // replica of a federation is retried instead, because its operator may restart it with the right
            // configuration.
            var isWrong = socket.HttpStatusCode is HttpStatusCode.MisdirectedRequest or HttpStatusCode.Conflict;
            // A new client that every silo refuses fails at once. A running client waits until the silos are corrected.
            // A silo that was starting has published its token by the time that it refuses.
            if (socket.HttpStatusCode == HttpStatusCode.Unauthorized && !_hasConnected && FindAccess().Token == token)
                isWrong = ++_refusals >= _silos.Length;
            SetProblem(
                _tls is null
                    ? DescribeSilo(socket.HttpStatusCode, failure)
                    : DescribeReplica(socket.HttpStatusCode, failure),
                isFinal: isWrong && _tls is null
            );
            return default;
        }
        catch (OperationCanceledException)
        {
            SetProblem(
                $"{Name} did not answer within {_options.ConnectTimeout.TotalSeconds:0.#} s.{(_tls is null ? " Is it the silo's address?" : "")}",
                isFinal: false
            );
            return default;
        }
    }

    /// <summary>Looks for the token at each attempt, because a local silo makes a new one at each start.</summary>
    private (Uri Address, string? Token) FindAccess()
    {
        if (_tls is not null || _options.Token is not null)
            return (Address, _options.Token);
        var silo = new Uri(Name);
        return LocalTokens.Find(ref silo, LocalTokens.Folder) is { } local
            ? (new UriBuilder(Address) { Host = silo.Host }.Uri, local.Client)
            : (Address, null);
    }

    private string DescribeSilo(HttpStatusCode status, WebSocketException failure) =>
        status switch
        {
            HttpStatusCode.Unauthorized =>
                $"The silo at {Name} {(_options.Token is null ? $"admits clients of other accounts and machines only with a token. {LocalTokens.WhereSearched}" : "does not admit clients with this token.")} "
                    + "Put the silo's Pbft:Http:ClientToken into PbftClientOptions.Token, or for the console into Pbft__Client__Token. See 'pbft docs http-security'.",
            HttpStatusCode.MisdirectedRequest =>
                $"The silo at {Name} now serves another cluster than {_membership.ClusterId}, because it was restarted or recovered. Restart the program that connects to it, or let that program create a new client.",
            HttpStatusCode.ServiceUnavailable =>
                $"The silo at {Name} accepts no more connections now. Try again later.",
            HttpStatusCode.Conflict =>
                $"The silo at {Name} has only one replica of a federation, and one replica alone cannot be trusted. "
                    + "Connect to all of them with a client's folder, such as cluster/client: in a program set Folder instead of Endpoints, and in the console use --config.",
            HttpStatusCode.Gone =>
                $"The silo at {Name} has left epoch {_membership.Epoch}, but no valid certificate of the next epoch arrived in time. Try again.",
            HttpStatusCode.BadRequest => DescribeOtherProtocol(),
            0 => SiloHttp.DescribeUnreachable(new(Name), failure.InnerException),
            _ =>
                $"{Name} answers {(int)status} to GET {LinkFrame.ClientPath}: it is not a silo of OrleansPbft. Give the silo's address.",
        };

    private string DescribeReplica(HttpStatusCode status, WebSocketException failure) =>
        _tls!.Problem
        ?? status switch
        {
            HttpStatusCode.MisdirectedRequest =>
                $"{Name} belongs to another cluster than {_membership.ClusterId}. Compare the cluster.json files of both. A recovered cluster has a new one.",
            HttpStatusCode.Gone =>
                $"{Name} has left epoch {_membership.Epoch}, but no valid certificate of the next epoch arrived in time. Try again.",
            HttpStatusCode.ServiceUnavailable => $"{Name} is inactive or stopping, or has too many connections.",
            HttpStatusCode.BadRequest => DescribeOtherProtocol(),
            0 => _tls.Describe(failure.InnerException ?? failure),
            _ => $"{Name} answers {(int)status} to GET {LinkFrame.ClientPath}: it is not a silo of OrleansPbft.",
        };

    private string DescribeOtherProtocol() =>
        $"{Name} answers 400 to the protocol {LinkFrame.Subprotocol}. "
        + "If it is a silo, it runs an incompatible release of OrleansPbft: use a client of the same release.";

    private void SetProblem(string problem, bool isFinal)
    {
        lock (_gate)
        {
            if (_state == TransportState.Closed)
                return;
            _problem = Failure = problem;
            if (isFinal)
                _state = TransportState.Closed;
        }
    }

    /// <summary>Sends and receives until the connection is lost. Returns true if anything was received.</summary>
    private async Task<bool> ServeAsync(ClientWebSocket socket, PolledStream? polled)
    {
        await using var inline = polled?.ContinueOn(SocketPoller.Shared, ThreadShare);
        var pump = new FramePump(_options.MaxOutgoingBytes, _options.MessageBytes, IsMoreLikely);
        lock (_gate)
        {
            if (_state == TransportState.Closed)
                return false;
            _state = TransportState.Connected;
            _problem = Failure = null;
            _isWanted = false;
            _pump = pump;
        }

        using var lost = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        var sending = SendAllAsync(pump, socket, lost);
        NotifyAll(receiver => receiver.OnConnected(_reached));
        var received = await ReceiveAllAsync(socket, lost);
        lock (_gate)
        {
            _pump = null;
            if (_state == TransportState.Connected)
            {
                _state = TransportState.Disconnected;
                _problem = _tls is null
                    ? $"The connection to {Name} was lost. Is the silo still running? Start one: {LaunchCommands.Silo}"
                    : $"The connection to {Name} was lost.";
            }
        }

        pump.Close(WebSocketCloseStatus.NormalClosure, "");
        lost.CancelAfter(CloseTimeout);
        await sending;
        return received;
    }

    private async Task SendAllAsync(FramePump pump, ClientWebSocket socket, CancellationTokenSource lost)
    {
        try
        {
            // A send may take any time, because the link may be slow, or the silo may apply backpressure.
            await pump.RunAsync(socket, Timeout.InfiniteTimeSpan, _time, onSendTimeout: lost.Cancel, lost.Token);
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            await lost.CancelAsync(); // so that the reader stops too
        }
    }

    private async Task<bool> ReceiveAllAsync(ClientWebSocket socket, CancellationTokenSource lost)
    {
        var received = false;
        using var reader = new MessageReader(
            LinkFrame.BytesOf(_limits.MaxEnvelopeBytes) + (1 << 20),
            onReceived: ResetSilence
        );
        ResetSilence();
        var tick = _options.MaxSilence / MaxSilentTicks;
        await using var timer = _time.CreateTimer(_ => OnTick(lost), state: null, tick, tick);
        try
        {
            while (await reader.ReadAsync(socket, lost.Token) == MessageReadResult.Message)
            {
                received = true;
                Dispatch(reader.Message);
            }
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            // The connection is lost. RunAsync reconnects.
        }

        return received;
    }

    private void ResetSilence() => Volatile.Write(ref _silentTicks, 0);

    private void OnTick(CancellationTokenSource lost)
    {
        if (Interlocked.Increment(ref _silentTicks) <= MaxSilentTicks)
            return;
        lock (_gate)
            _isWanted = true; // long polls do not count as waiting, but need a new connection too
        lost.Cancel();
    }

    private void Dispatch(ReadOnlyMemory<byte> message)
    {
        var frames = new WireReader(message);
        while (frames.Remaining > 0)
        {
            if (LinkNotice.TryReadKeepAlive(ref frames))
                continue;
            if (LinkNotice.TryReadNotListed(ref frames, out var client))
            {
                foreach (var receiver in _receivers.GetValueOrDefault(client, []))
                    receiver.OnNotListed();
                continue;
            }

            var reason = LinkFrame.TryRead(
                ref frames,
                _limits.Replicas,
                _limits.MaxEnvelopeBytes,
                out _,
                out var envelope
            );
            if (reason != RejectReason.None)
            {
                ClientMetrics.OnRejected(reason);
                return;
            }

            if (!ReplyHeader.TryRead(envelope, _limits, _membership.Id, out _, out var request))
                continue;
            foreach (var receiver in _receivers.GetValueOrDefault(request.Client, []))
                receiver.OnEnvelope(envelope);
        }
    }

    private static Uri AddressOf(Uri silo, ClusterInfo cluster)
    {
        if (!silo.IsAbsoluteUri || (silo.Scheme != Uri.UriSchemeHttp && silo.Scheme != Uri.UriSchemeHttps))
        {
            throw new ArgumentException($"{silo} is not an address like http://127.0.0.1:5080.", nameof(silo));
        }

        return AddressOf(
            silo.Scheme == Uri.UriSchemeHttps ? Uri.UriSchemeWss : Uri.UriSchemeWs,
            silo.Authority,
            cluster
        );
    }

    private static Uri AddressOf(string scheme, string authority, ClusterInfo cluster) =>
        new($"{scheme}://{authority}{LinkFrame.ClientPath}?cluster={cluster.Id}&epoch={cluster.Epoch}");

    private void NotifyAll(Action<IEnvelopeReceiver> notify)
    {
        foreach (var receivers in _receivers.Values)
        {
            foreach (var receiver in receivers)
                notify(receiver);
        }
    }

    private void Detach(ClientId client, IEnvelopeReceiver receiver)
    {
        while (_receivers.TryGetValue(client, out var known))
        {
            var rest = Array.FindAll(known, other => !ReferenceEquals(other, receiver));
            if (
                rest.Length > 0
                    ? _receivers.TryUpdate(client, rest, known)
                    : _receivers.TryRemove(KeyValuePair.Create(client, known))
            )
                return;
        }
    }

    private sealed class Attachment(WebSocketClientTransport transport, ClientId client, IEnvelopeReceiver receiver)
        : IDisposable
    {
        public void Dispose() => transport.Detach(client, receiver);
    }
}
