using System.Net.Sockets;
using System.Net.WebSockets;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>
/// The link to one peer. This silo connects, sends what is for that peer, and reconnects for ever. Thread-safe.
/// </summary>
internal sealed class ReplicaLink
{
    private const string Direction = "to-peer";

    // When a link that worked is lost, the waits begin this much shorter. A refusal then tells soon that the peer is
    // gone.
    private const int FirstDialsSooner = 16;

    // How long to wait for a peer in another epoch. Each attempt costs both sides a TLS handshake, during a handover
    // for which all clients wait. Whoever is behind connects as soon as it has followed.
    private static readonly TimeSpan OtherEpochWait = TimeSpan.FromSeconds(2);

    private readonly LinkIdentity _self;
    private readonly ReplicaId _peer;
    private readonly ReplicaLinkOptions _options;
    private readonly ReplicaLinkMetrics _metrics;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly string _peerName;
    private readonly Uri _address;
    private readonly PinnedTls _tls;
    private readonly FramePump _pump;
    private readonly Action<ReplicaId> _onGone;
    private readonly Lock _gate = new();
    private TaskCompletionSource _isWanted = new(TaskCreationOptions.RunContinuationsAsynchronously); // gate
    private volatile bool _isOpen;
    private volatile bool _isClosing;
    private volatile string? _problem;
    private bool _wasOpen; // only for the loop that dials
    private long _dropped;

    public ReplicaLink(
        LinkIdentity self,
        ReplicaId peer,
        ReplicaLinkOptions options,
        ReplicaLinkMetrics metrics,
        TimeProvider time,
        ILogger log,
        Action<ReplicaId> onGone
    )
    {
        _onGone = onGone;
        _self = self;
        _peer = peer;
        _options = options;
        _metrics = metrics;
        _time = time;
        _log = log;
        var address = self.Addresses[peer.Index];
        _peerName = $"replica {peer.Index} at {address}";
        _address = ReplicaProtocol.AddressOf(address, self, peer);
        _tls = new(self.Membership.Identities[peer.Index], _peerName, self.Certificate);
        var maxQueueBytes = Math.Max(options.MaxQueueBytes, LinkFrame.BytesOf(self.Limits.MaxEnvelopeBytes));
        _pump = new(maxQueueBytes, options.PackedBytes);
    }

    public ReplicaId Peer => _peer;

    public bool IsOpen => _isOpen;

    /// <summary>How many bytes wait for the peer.</summary>
    public (int Peer, int Bytes) Queue => (_peer.Index, _pump.Bytes);

    public LinkStatus GetStatus(bool isReceiving, string? refusal) =>
        new(
            _peer.Index,
            _self.Addresses[_peer.Index].ToString(),
            _isOpen,
            isReceiving,
            _pump.Bytes,
            Interlocked.Read(ref _dropped),
            _problem
                ?? (
                    isReceiving || refusal is not null
                        ? null
                        : $"Replica {_peer.Index} has no link to this silo. Check that its machine can reach {_self.Addresses[_self.Replica.Index]}."
                ),
            refusal
        );

    /// <summary>Queues an envelope. If there is no room, the oldest ones are dropped.</summary>
    public void Send(ReadOnlyMemory<byte> envelope, string? traceParent)
    {
        var dropped = _pump.AddDroppingOldest(
            _peer,
            envelope,
            traceParent is null ? null : LinkNotice.OfTrace(traceParent)
        );
        if (!_isOpen)
            dropped += _pump.DropOldest(_options.MaxOfflineQueueBytes);
        _metrics.OnSent();
        if (dropped == 0)
            return;
        Interlocked.Add(ref _dropped, dropped);
        _metrics.OnDropped(_peer.Index, dropped);
    }

    /// <summary>Ends the wait before the next attempt to connect, because the peer is known to be up.</summary>
    public void DialNow()
    {
        lock (_gate)
            _isWanted.TrySetResult();
    }

    /// <summary>Starts to close the link, after what is waiting was sent. <see cref="RunAsync"/> ends
    /// when the peer answers, or when it is told to stop.</summary>
    public void BeginClose()
    {
        _isClosing = true;
        _pump.Close(WebSocketCloseStatus.EndpointUnavailable, nameof(LinkEnd.Shutdown));
    }

    /// <summary>Keeps the link open until it is told to stop.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var wait = _options.ReconnectAfter;
        while (!stop.IsCancellationRequested && !_isClosing)
        {
            using (var socket = new ClientWebSocket())
            using (var handler = _tls.CreateHandler(_options.ConnectTimeout))
            using (var invoker = new HttpMessageInvoker(handler, disposeHandler: false))
            {
                var began = _time.GetTimestamp();
                var isOpen = await TryDialAsync(socket, invoker, stop);
                if (isOpen || !stop.IsCancellationRequested)
                    _metrics.OnDialled(_peer.Index, isOpen);
                if (isOpen)
                {
                    await ServeAsync(socket, stop);

                    // A link that closed soon after it opened counts as a failure, so that the waits still grow.
                    if (_time.GetElapsedTime(began) > 5 * _options.ReconnectAfter)
                        wait = _options.ReconnectAfter / FirstDialsSooner;
                }

                if (wait < OtherEpochWait && IsInOtherEpoch(socket))
                    wait = OtherEpochWait;
            }

            // Waits differ at random, by a factor of 0.5 to 1.5, so that peers that lost each other do not all
            // reconnect at once.
            var isWanted = await WaitAsync(wait * (0.5 + Random.Shared.NextDouble()), stop);
            var next = isWanted ? _options.ReconnectAfter : wait * 2;
            wait = next < _options.MaxReconnectAfter ? next : _options.MaxReconnectAfter;
        }
    }

    /// <summary>Waits for the given time, or until the peer is known to be up. True in the latter case.</summary>
    private async Task<bool> WaitAsync(TimeSpan wait, CancellationToken stop)
    {
        Task wanted;
        lock (_gate)
            wanted = _isWanted.Task;
        using var over = CancellationTokenSource.CreateLinkedTokenSource(stop);
        await Task.WhenAny(Task.Delay(wait, _time, over.Token), wanted); // a cancelled delay also ends this
        await over.CancelAsync();
        lock (_gate)
        {
            if (!_isWanted.Task.IsCompleted)
                return false;
            _isWanted = new(TaskCreationOptions.RunContinuationsAsynchronously);
            return true;
        }
    }

    private async Task<bool> TryDialAsync(ClientWebSocket socket, HttpMessageInvoker invoker, CancellationToken stop)
    {
        socket.Options.AddSubProtocol(ReplicaProtocol.Subprotocol);
        socket.Options.CollectHttpResponseDetails = true;
        socket.Options.KeepAliveInterval = _options.MaxSilence / 2;
        socket.Options.KeepAliveTimeout = _options.MaxSilence;
        using var late = new CancellationTokenSource(_options.ConnectTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, stop);
        try
        {
            await socket.ConnectAsync(_address, invoker, either.Token);
            return true;
        }
        catch (WebSocketException failure)
        {
            if (
                _wasOpen
                && failure.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused }
            )
                _onGone(_peer);
            Note(
                _tls.Problem
                    ?? DescribeRefusal(socket)
                    ?? $"{_peerName} cannot be reached: {failure.GetBaseException().Message.TrimEnd('.')}."
            );
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            Note($"{_peerName} did not answer within {_options.ConnectTimeout.TotalSeconds:0.#} s.");
        }
        catch (OperationCanceledException)
        {
            // The silo is stopping.
        }

        return false;
    }

    private static string? RefusalOf(ClientWebSocket socket) =>
        socket.HttpResponseHeaders?.TryGetValue(ReplicaProtocol.RefusedHeader, out var values) == true
            ? values.FirstOrDefault()
            : null;

    private static bool IsInOtherEpoch(ClientWebSocket socket) =>
        socket.CloseStatusDescription == nameof(LinkEnd.EpochEnded) || RefusalOf(socket) == nameof(LinkRefusal.Epoch);

    private string? DescribeRefusal(ClientWebSocket socket)
    {
        if (socket.HttpStatusCode == 0)
            return null; // nobody answered
        return LinkRefusals.Describe(RefusalOf(socket), _peerName, $"replica {_self.Replica.Index}")
            ?? $"{_peerName} answers {(int)socket.HttpStatusCode} to GET {ReplicaProtocol.Path}: it is not an OrleansPbft silo, or has another version.";
    }

    /// <summary>Remembers why there is no link. Logs it, unless it is the same reason as before.</summary>
    private void Note(string problem)
    {
        if (_problem == problem)
            return;
        _problem = problem;
        _log.NoLink(problem);
    }

    private async Task ServeAsync(ClientWebSocket socket, CancellationToken stop)
    {
        _isOpen = _wasOpen = true;
        _problem = null;
        _metrics.OnOpened(Direction);
        _log.LinkOpened(_peerName);
        using var lost = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var sending = SendAllAsync(socket, lost);
        var end = await ReceiveToTheEndAsync(socket, lost.Token);
        _isOpen = false;
        await lost.CancelAsync();
        await sending;
        _metrics.OnEnded(Direction);
        if (!stop.IsCancellationRequested && !_isClosing)
            Note(end);
    }

    private async Task SendAllAsync(ClientWebSocket socket, CancellationTokenSource lost)
    {
        try
        {
            await _pump.RunAsync(socket, _options.MaxSilence, _time, onSendTimeout: lost.Cancel, lost.Token);
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            await lost.CancelAsync(); // ends the reader, too
        }
    }

    /// <summary>Waits for the end of the link, and says in a sentence why it ended. A correct peer
    /// sends nothing on this link but a close message.</summary>
    private async Task<string> ReceiveToTheEndAsync(ClientWebSocket socket, CancellationToken lost)
    {
        var buffer = new byte[256];
        try
        {
            var received = await socket.ReceiveAsync(buffer.AsMemory(), lost);
            if (received.MessageType != WebSocketMessageType.Close)
                return $"{_peerName} answered on a link that has one direction. No correct silo does that.";
            return (Enum.TryParse<LinkEnd>(socket.CloseStatusDescription, out var end) ? end : LinkEnd.ByPeer) switch
            {
                LinkEnd.Replaced =>
                    $"{_peerName} closed the link, because another process has connected with this silo's identity key. Stop one of the two.",
                LinkEnd.Shutdown => $"{_peerName} closed the link: it is stopping.",
                LinkEnd.EpochEnded => $"{_peerName} closed the link: it has left this epoch.",
                _ when end.IsMisconduct() => $"{_peerName} closed the link because of what this silo sent ({end}).",
                _ => $"{_peerName} closed the link.",
            };
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            return $"The link to {_peerName} was lost.";
        }
    }
}
