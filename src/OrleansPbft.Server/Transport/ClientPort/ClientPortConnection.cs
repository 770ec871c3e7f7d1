namespace OrleansPbft.Server;

/// <summary>
/// The WebSocket connection of an outside client. One loop reads and verifies, another sends. A WebSocket message
/// consists of frames, each with one envelope for one replica.
/// </summary>
/// <remarks>
/// The reading loop verifies each request before it reads on. So a client that sends too fast fills only its own TCP
/// window. The semaphore <paramref name="turns"/> lets only a few connections verify at a time. If hundreds were queued
/// in the thread pool, the replica's own work would wait behind them, and its peers would think it faulty.
/// </remarks>
internal sealed class ClientPortConnection(
    WebSocket socket,
    Caller caller,
    IClientGateway gateway,
    ClientPortOptions options,
    TokenBucket budget,
    SemaphoreSlim turns,
    ClientPortMetrics metrics,
    TimeProvider time
) : IReplyReceiver, IDisposable
{
    // A connection that would have to pause for longer than this, because of rejected envelopes, is closed.
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(2);

    // After this many frames, the thread is yielded to other connections.
    private const int FramesPerTurn = 32;

    // A client that exceeds its share of the replica's time is paused, but a shorter pause than this is not worth a
    // timer. The excess is remembered, and makes a later pause longer.
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(10);

    // The memory that this connection holds is reported to the connection limiter only after it has changed by this
    // much, because each report takes a lock that all connections share.
    private const int HeldStep = 64 << 10;

    private readonly WireLimits _limits = gateway.Verifier.Limits;
    private readonly FramePump _pump = new(
        Math.Max(options.MaxReplyBytes, LinkFrame.BytesOf(gateway.Verifier.Limits.MaxReplyBytes)),
        options.PackedBytes
    );
    private readonly CancellationTokenSource _abort = new(Timeout.InfiniteTimeSpan, time);

    // Only the reading loop uses the following group of fields.
    private readonly Queue<ClientId> _clients = [];
    private readonly HashSet<ClientId> _isClient = [];
    private IClientLink _link = null!; // set before anything is read
    private ReadOnlyMemory<byte> _lastEnvelope;
    private ClientId _lastClient; // who has authenticated _lastEnvelope
    private ReplicaSet _lastTo; // the replicas that got _lastEnvelope
    private MessageKind _lastKind;
    private Task? _pause; // must end before the next frame is read
    private int _frames; // frames handled since this connection last yielded its thread
    private int _rejects;

    private readonly Lock _gate = new();
    private CloseCause? _cause; // guarded by _gate
    private bool _ended; // guarded by _gate
    private long _lastRequestAt = time.GetTimestamp();
    private (long Number, long At) _message = (-1, 0); // the unfinished message, and when OnTimer first saw it
    private volatile bool _hasRequested;
    private readonly Lock _holding = new(); // keeps an older report of held memory from overtaking a newer one
    private int _messageHeld; // bytes, as last reported
    private int _repliesHeld; // written under _holding
    private volatile MessageReader? _reader;

    public void Send(ReplicaId from, ReadOnlyMemory<byte> envelope)
    {
        // A client with a TLS connection to each replica sends its request to only one, but gets replies from all. The
        // other connections must not be closed as idle, so a reply counts as activity if TLS has proven the client's
        // key.
        if (caller.Client is not null)
        {
            Volatile.Write(ref _lastRequestAt, time.GetTimestamp());
            caller.Connection.Place?.Use(isProven: false); // marks the connection as active
        }

        var dropped = _pump.AddDroppingOldest(from, envelope);
        if (dropped > 0)
            metrics.OnDropped(dropped);
        if (Math.Abs(_pump.HeldBytes - Volatile.Read(ref _repliesHeld)) >= HeldStep)
            HoldReplies();
    }

    // A new epoch may allow larger requests than the port was configured for at the start.
    private int MaxMessageBytes =>
        Math.Max(
            options.MaxMessageBytes,
            LinkFrame.BytesOf(LinkNotice.TraceBytes) + LinkFrame.BytesOf(_limits.MaxRequestBytes)
        );

    /// <summary>
    /// Starts to close the connection: first sends what is waiting, then a close message. The connection ends when the
    /// client answers or the time-out expires. Only the first cause counts.
    /// </summary>
    public void BeginClose(CloseCause cause)
    {
        lock (_gate)
        {
            if (_ended || _cause is not null)
                return;
            _cause = cause;
            _abort.CancelAfter(options.CloseTimeout);
        }

        _pump.Close(cause.Status(), cause.Reason());
    }

    /// <summary>Serves the connection until it ends, and returns the cause.</summary>
    public async Task<CloseCause> RunAsync()
    {
        _link = gateway.Attach(this);
        if (caller.Client is { } holder)
            Greet(holder);
        using var reader = new MessageReader(MaxMessageBytes, onGrown: HoldMessage);
        _reader = reader;
        var sending = SendAllAsync();
        try
        {
            await using var timer = time.CreateTimer(
                static connection => ((ClientPortConnection)connection!).OnTimer(),
                this,
                LookEvery(),
                LookEvery()
            );
            await using var keepAlive = time.CreateTimer(
                static connection => ((ClientPortConnection)connection!).SendKeepAlive(),
                this,
                options.KeepAliveInterval,
                options.KeepAliveInterval
            );
            metrics.OnOpened(); // only now, when the timer enforces the connection's time-outs
            await ReceiveToTheEndAsync(reader);
        }
        finally
        {
            if (socket.State is not (WebSocketState.CloseReceived or WebSocketState.Closed))
                Abort(CloseCause.Lost);
            await sending;
            foreach (var client in _clients)
                _link.Unregister(client);
            _link.Close();
        }

        lock (_gate)
            return _cause!.Value;
    }

    private void Greet(ClientId client)
    {
        if (gateway.Verifier.Allows(client))
        {
            Register(client);
            _hasRequested = true;
            return;
        }

        metrics.OnRejected(RejectReason.ClientNotAllowed);
        SayNotListed(client);
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _ended = true;
            _abort.Dispose();
        }
    }

    private async Task ReceiveToTheEndAsync(MessageReader reader)
    {
        try
        {
            BeginClose(await ReceiveAllAsync(reader));
            if (!await reader.TryDrainAsync(socket, MaxMessageBytes, _abort.Token))
                Abort(CloseCause.Lost);
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            BeginClose(CloseCause.Lost); // no effect if another cause came first
        }
    }

    private async Task<CloseCause> ReceiveAllAsync(MessageReader reader)
    {
        while (true)
        {
            switch (await reader.ReadAsync(socket, _abort.Token))
            {
                case MessageReadResult.Closed:
                    return CloseCause.ByClient;
                case MessageReadResult.NotBinary:
                    return CloseCause.NotBinary;
                case MessageReadResult.TooLarge:
                    metrics.OnRejected(RejectReason.TooLarge);
                    return CloseCause.MessageTooLarge;
            }

            var position = 0;
            do
            {
                if (_frames >= FramesPerTurn || !turns.Wait(0))
                    await WaitForTurnAsync();
                try
                {
                    if (OnFrames(reader.Message, ref position) is { } cause)
                        return cause;
                }
                finally
                {
                    turns.Release();
                }

                if (_pause is not null)
                    await _pause;
                _pause = null;
            } while (position < reader.Message.Length);
            _lastEnvelope = default;
        }
    }

    private async Task WaitForTurnAsync()
    {
        await turns.WaitAsync(_abort.Token);
        await Task.Yield(); // queue behind the pool's other work, which a plain continuation would overtake
        _frames = 0;
    }

    /// <remarks>Call this before counting the cause, because tests move the clock once they see the count.</remarks>
    private void BeginPause(TimeSpan duration)
    {
        if (duration > TimeSpan.Zero)
            _pause = Task.Delay(duration, time, _abort.Token);
    }

    private async Task SendAllAsync()
    {
        try
        {
            await _pump.RunAsync(
                socket,
                options.MaxSilence,
                time,
                onSendTimeout: () => Abort(CloseCause.NotReading),
                _abort.Token
            );
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            Abort(CloseCause.Lost); // nothing more can be sent, not even a close message
        }
    }

    private void Abort(CloseCause cause)
    {
        BeginClose(cause);
        lock (_gate)
        {
            if (!_ended)
                _abort.Cancel();
        }
    }

    private CloseCause? OnFrames(ReadOnlyMemory<byte> message, ref int position)
    {
        var frames = new WireReader(message[position..]);
        while (_frames < FramesPerTurn)
        {
            _frames++;
            LinkNotice.TryReadTrace(ref frames, out var trace);
            var reason = LinkFrame.TryRead(
                ref frames,
                _limits.Replicas,
                _limits.MaxRequestBytes,
                out var to,
                out var envelope
            );
            if (reason != RejectReason.None)
            {
                metrics.OnRejected(reason);
                return CloseCause.BadFrame;
            }

            reason = TryAdmit(to, envelope, trace);
            if (reason != RejectReason.None)
            {
                var wait = budget.Take(time.GetTimestamp());
                var mustClose = ++_rejects > options.MaxRejects || wait > MaxPause;
                if (!mustClose)
                    BeginPause(wait);
                metrics.OnRejected(reason);
                if (mustClose)
                    return CloseCause.TooManyRejects;
            }

            if (frames.Remaining == 0 || _pause is not null)
                break;
        }

        position += frames.Position;
        return null;
    }

    /// <summary>Hands an authentic request or read to its replica. Drops anything else and returns the reason.</summary>
    private RejectReason TryAdmit(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        if (!gateway.Serves(to))
            return RejectReason.SenderNotInCluster;
        var began = time.GetTimestamp();
        IClientMessage? opened = null;

        // A client sends the same envelope once for each replica that it addresses. The port verifies and copies only
        // the first. The other replicas verify the envelope themselves, because each replica has its own MAC.
        if (_lastEnvelope.IsEmpty || _lastTo.Contains(to) || !envelope.Span.SequenceEqual(_lastEnvelope.Span))
        {
            var reason = EnvelopeFrame.TryRead(envelope, _limits, out var frame);
            if (reason != RejectReason.None)
                return reason;
            var isOfClients =
                EnvelopeEncoding.IsOfClients(frame.Kind)
                || (frame.Kind == MessageKind.SessionKey && frame.IsFromClient);
            if (!isOfClients)
                return RejectReason.WrongSender;
            if (frame.Cluster != gateway.Membership.Id)
                return RejectReason.WrongCluster;

            var claimed = ClientId.Of(frame.ClientKey.Span);
            if (!caller.MaySpeakFor(claimed))
                return RejectReason.WrongSender;
            ReadOnlyMemory<byte> copy = envelope.ToArray(); // replicas keep the bytes, but the read buffer is reused
            reason = gateway.VerifierOf(to).TryVerifyOfClient(copy, out var client, out opened);
            if (reason == RejectReason.ClientNotAllowed)
                SayNotListed(claimed);
            if (reason != RejectReason.None)
                return reason;
            _lastEnvelope = copy;
            _lastKind = frame.Kind;
            _lastTo = ReplicaSet.Empty;
            _lastClient = client;
            Register(client);
        }

        _lastTo = _lastTo.With(to);
        Volatile.Write(ref _lastRequestAt, time.GetTimestamp());
        _hasRequested = true;
        caller.Connection.Place?.Use(isProven: true);
        if (_lastKind != MessageKind.SessionKey)
            metrics.OnRequest(); // before Deliver, as the answer may come at once
        _link.Deliver(to, _lastEnvelope, trace, opened);
        if (gateway.Charge(to, _lastClient, time.GetElapsedTime(began)) is var wait && wait >= MinPause)
        {
            BeginPause(wait);
            metrics.OnThrottled();
        }

        return RejectReason.None;
    }

    /// <summary>Shows the client that the connection works, also while the reading loop or the replica is busy.</summary>
    private void SendKeepAlive()
    {
        if (_pump.HeldBytes == 0)
            _pump.AddDroppingOldest(new(LinkNotice.Replica), LinkNotice.KeepAlive);
    }

    private void SayNotListed(ClientId client)
    {
        var dropped = _pump.AddDroppingOldest(new(LinkNotice.Replica), LinkNotice.OfNotListed(client));
        if (dropped > 0)
            metrics.OnDropped(dropped);
    }

    private void Register(ClientId client)
    {
        if (_isClient.Add(client))
        {
            if (_clients.Count == options.MaxClientsPerConnection)
            {
                var first = _clients.Dequeue();
                _isClient.Remove(first);
                _link.Unregister(first);
            }

            _clients.Enqueue(client);
        }

        _link.Register(client); // every time, because the silo forgets the reply routes of idle clients
    }

    private void HoldMessage(int bytes)
    {
        Volatile.Write(ref _messageHeld, bytes);
        HoldReplies();
    }

    private void HoldReplies()
    {
        lock (_holding)
        {
            Volatile.Write(ref _repliesHeld, _pump.HeldBytes);
            caller.Connection.Place?.Hold((long)_repliesHeld + Volatile.Read(ref _messageHeld));
        }
    }

    /// <summary>Closes the connection if the client has been idle for too long, or takes too long for one message.</summary>
    private void OnTimer()
    {
        if (Volatile.Read(ref _repliesHeld) != _pump.HeldBytes)
            HoldReplies(); // the client may have read replies meanwhile
        var limit = _hasRequested ? options.IdleTimeout : options.FirstRequestTimeout;
        if (time.GetElapsedTime(Volatile.Read(ref _lastRequestAt)) >= limit)
            BeginClose(CloseCause.Idle);
        if (_reader is not { IsInMessage: true, Messages: var number })
            return;

        // The time starts when this timer first sees the message, so a message may take up to 1.5 times the limit.
        if (_message.Number != number)
            _message = (number, time.GetTimestamp());
        else if (time.GetElapsedTime(_message.At) >= options.MessageTimeout)
            BeginClose(CloseCause.MessageTimeout);
    }

    private TimeSpan LookEvery() =>
        TimeSpans.Min(TimeSpans.Min(options.FirstRequestTimeout, options.IdleTimeout), options.MessageTimeout) / 2;
}
