namespace OrleansPbft.Client;

/// <summary>
/// The send loop of a connection. Envelopes wait in a bounded queue. Each envelope becomes one frame, and several
/// frames are combined into one transport message. Thread-safe.
/// </summary>
/// <remarks>
/// To avoid a thread switch, a small message is sent on the thread that queued the envelope. The thread of a
/// <see cref="SocketPoller"/> defers that until just before its next wait, so that one message carries all envelopes
/// from one pass of its event loop. Large messages are encrypted and sent on the thread pool.
/// </remarks>
/// <param name="messageBytes">The size up to which a message is filled. A larger frame gets a message of its own.</param>
/// <param name="isMoreLikely">
/// Predicts whether more envelopes are about to be queued, in which case a small message is delayed briefly. Null
/// disables the delay.
/// </param>
internal sealed class FramePump(int maxBytes, int messageBytes, Func<bool>? isMoreLikely = null) : IThreadPoolWorkItem
{
    // While more envelopes are likely, the pump yields up to GatherYields times, or until GatherBytes are queued.
    private const int GatherYields = 2;
    private const int GatherBytes = 4 << 10;

    private readonly Lock _gate = new();
    private readonly OutgoingFrames _frames = new(maxBytes); // guarded by _gate
    private TaskCompletionSource? _asleep; // null while the pump is sending; guarded by _gate
    private bool _isWoken; // a call of Execute is already scheduled; guarded by _gate
    private int _sendingBytes; // guarded by _gate
    private bool _isComplete; // guarded by _gate
    private (WebSocketCloseStatus Status, string Reason)? _close; // written once, under _gate

    public int Bytes
    {
        get
        {
            lock (_gate)
                return _frames.Bytes;
        }
    }

    /// <summary>
    /// About how much memory the connection holds. The message that is being sent counts four times, because the pump,
    /// the WebSocket and the stream below each have a copy, in buffers that may be larger.
    /// </summary>
    public int HeldBytes
    {
        get
        {
            lock (_gate)
                return _frames.Bytes + (4 * _sendingBytes);
        }
    }

    /// <summary>
    /// Queues a copy of an envelope for each replica in a set, and drops the copies that do not fit. Returns false if
    /// no copy was queued.
    /// </summary>
    /// <param name="envelope">The envelope. It must not change afterwards.</param>
    /// <param name="notice">An optional control frame, such as a trace context, to send before each copy.</param>
    public bool TryAdd(ReplicaSet to, ReadOnlyMemory<byte> envelope, byte[]? notice = null)
    {
        var any = false;
        lock (_gate)
        {
            foreach (var replica in to)
                any |= notice is null ? _frames.TryAdd(replica, envelope) : _frames.TryAdd(replica, envelope, notice);
        }

        if (any)
            Wake();
        return any;
    }

    /// <summary>Queues an envelope, and drops the oldest envelopes if the queue is full.</summary>
    /// <param name="replica">The replica that receives the envelope, or that has sent the envelope to a client.</param>
    /// <param name="envelope">The envelope. It must not change afterwards.</param>
    /// <param name="notice">An optional control frame, such as a trace context, to send before the envelope.</param>
    /// <returns>How many old envelopes were dropped.</returns>
    public int AddDroppingOldest(ReplicaId replica, ReadOnlyMemory<byte> envelope, byte[]? notice = null)
    {
        int dropped;
        lock (_gate)
        {
            dropped = notice is null ? 0 : _frames.AddDroppingOldest(new(LinkNotice.Replica), notice);
            dropped += _frames.AddDroppingOldest(replica, envelope);
        }

        Wake();
        return dropped;
    }

    /// <summary>Drops the oldest envelopes until no more than <paramref name="bytes"/> wait.</summary>
    /// <returns>How many were dropped.</returns>
    public int DropOldest(int bytes)
    {
        lock (_gate)
            return _frames.DropOldest(bytes);
    }

    /// <summary>
    /// Closes the WebSocket once everything that waits has been sent. If there are several calls, the first one's
    /// status and reason count.
    /// </summary>
    public void Close(WebSocketCloseStatus status, string reason)
    {
        lock (_gate)
            _close ??= (status, reason);
        Complete();
    }

    /// <summary>Ends the send loop once all queued envelopes have been sent.</summary>
    public void Complete()
    {
        lock (_gate)
            _isComplete = true;
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    /// <summary>Sends WebSocket messages until <see cref="Close"/> or until the socket fails. A pump runs only once.</summary>
    /// <param name="socket">An open socket that nobody else sends on.</param>
    /// <param name="sendTimeout">How long the other side may leave one message unread.</param>
    /// <param name="onSendTimeout">Called after that time-out. It should cancel the token.</param>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <exception cref="WebSocketException">The connection is lost.</exception>
    public async Task RunAsync(
        WebSocket socket,
        TimeSpan sendTimeout,
        TimeProvider time,
        Action onSendTimeout,
        CancellationToken cancellationToken
    )
    {
        await using var timer = time.CreateTimer(
            static onSendTimeout => ((Action)onSendTimeout!)(),
            onSendTimeout,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        await RunAsync(SendAsync, cancellationToken);
        timer.Change(sendTimeout, Timeout.InfiniteTimeSpan);
        await socket.CloseOutputAsync(_close!.Value.Status, _close.Value.Reason, cancellationToken);

        async Task SendAsync(ReadOnlyMemory<byte> message)
        {
            var sending = socket.SendAsync(message, WebSocketMessageType.Binary, endOfMessage: true, cancellationToken);
            var isSlow = !sending.IsCompletedSuccessfully;
            if (isSlow)
                timer.Change(sendTimeout, Timeout.InfiniteTimeSpan);
            await sending;
            if (isSlow)
                timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Sends until <see cref="Complete"/> or until <paramref name="send"/> throws.</summary>
    /// <param name="send">Sends one message of whole frames. Its bytes are overwritten afterwards.</param>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public async Task RunAsync(Func<ReadOnlyMemory<byte>, Task> send, CancellationToken cancellationToken)
    {
        await using var waking = cancellationToken.UnsafeRegister(
            static pump => ThreadPool.UnsafeQueueUserWorkItem((FramePump)pump!, preferLocal: false),
            this
        );
        while (true)
        {
            if (!Thread.CurrentThread.IsThreadPoolThread && Bytes > messageBytes)
                await Task.Yield();
            var message = TakeMessage(out var asleep);
            cancellationToken.ThrowIfCancellationRequested();
            if (message.Array is { } buffer)
            {
                await send(message);
                ArrayPool<byte>.Shared.Return(buffer);
                continue;
            }

            if (asleep is null)
                return;
            await asleep;
            if (isMoreLikely is not null)
                await GatherAsync(isMoreLikely);
        }
    }

    /// <summary>Resumes the send loop on the calling thread, if the loop is waiting for envelopes.</summary>
    public void Execute()
    {
        TaskCompletionSource? asleep;
        lock (_gate)
        {
            asleep = _asleep;
            _asleep = null;
            _isWoken = false;
        }

        asleep?.SetResult();
    }

    /// <summary>
    /// Waits briefly for more envelopes, because another message costs both sides more than another frame in this
    /// message.
    /// </summary>
    private async ValueTask GatherAsync(Func<bool> isMoreLikely)
    {
        for (var i = 0; i < GatherYields && Bytes < GatherBytes && isMoreLikely(); i++)
            await Task.Yield();
    }

    /// <summary>
    /// Dequeues the next message into a pooled buffer, so that an idle connection holds no buffer. Returns the default
    /// value if the queue is empty.
    /// </summary>
    private ArraySegment<byte> TakeMessage(out Task? asleep)
    {
        lock (_gate)
        {
            var bytes = _frames.NextMessageBytes(messageBytes);
            _asleep = bytes == 0 && !_isComplete ? new() : null;
            asleep = _asleep?.Task;
            _sendingBytes = bytes;
            if (bytes == 0)
                return default;
            var message = new ArraySegment<byte>(ArrayPool<byte>.Shared.Rent(bytes), 0, bytes);
            _frames.TakeMessage(message);
            return message;
        }
    }

    private void Wake()
    {
        bool isLarge;
        lock (_gate)
        {
            if (_asleep is null || _isWoken)
                return;
            (_isWoken, isLarge) = (true, _frames.Bytes > messageBytes);
        }

        if (!isLarge && SocketPoller.TryDefer(this))
            return;
        if (!isLarge && isMoreLikely?.Invoke() == false)
            Execute();
        else
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }
}
