using System.Buffers;
using System.Net.WebSockets;
using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// The sending half of a link. Envelopes wait in a bounded queue, and each message carries many of them. Thread-safe.
/// </summary>
/// <param name="messageBytes">
/// The size up to which a message is filled. A larger frame gets a message of its own.
/// </param>
/// <param name="isMoreLikely">
/// Says whether more envelopes may come in a moment. A small message then waits briefly for them. Null for never.
/// </param>
internal sealed class FramePump(int maxBytes, int messageBytes, Func<bool>? isMoreLikely = null)
{
    // If more is likely, a message yields to other work this many times, or until it has this many bytes.
    private const int GatherYields = 2;
    private const int GatherBytes = 4 << 10;

    private readonly Lock _gate = new();
    private readonly OutgoingFrames _frames = new(maxBytes); // guarded by _gate
    private TaskCompletionSource? _asleep; // null while the pump is sending; guarded by _gate
    private (WebSocketCloseStatus Status, string Reason)? _close; // guarded by _gate

    /// <summary>How many bytes wait.</summary>
    public int Bytes
    {
        get
        {
            lock (_gate)
                return _frames.Bytes;
        }
    }

    /// <summary>
    /// Adds an envelope for each replica of a set. If there is no room, it is lost. Returns false if it is lost for all
    /// of them.
    /// </summary>
    /// <param name="envelope">The envelope. It must not change afterwards.</param>
    /// <param name="notice">A notice to send before each copy; null for none.</param>
    public bool TryAdd(ReplicaSet to, ReadOnlyMemory<byte> envelope, byte[]? notice = null)
    {
        var any = false;
        lock (_gate)
        {
            foreach (var replica in to)
                any |= notice is null ? _frames.TryAdd(replica, envelope) : _frames.TryAdd(replica, envelope, notice);
            if (any)
                Wake();
        }

        return any;
    }

    /// <summary>Adds an envelope. If there is no room, it replaces the oldest ones.</summary>
    /// <param name="replica">The replica that it goes to, or that it comes from.</param>
    /// <param name="envelope">The envelope. It must not change afterwards.</param>
    /// <param name="notice">A notice to send before it; null for none.</param>
    /// <returns>How many old envelopes were dropped.</returns>
    public int AddDroppingOldest(ReplicaId replica, ReadOnlyMemory<byte> envelope, byte[]? notice = null)
    {
        lock (_gate)
        {
            var dropped = notice is null ? 0 : _frames.AddDroppingOldest(new(LinkNotice.Replica), notice);
            dropped += _frames.AddDroppingOldest(replica, envelope);
            Wake();
            return dropped;
        }
    }

    /// <summary>Drops the oldest envelopes until no more than <paramref name="bytes"/> wait.</summary>
    /// <returns>How many were dropped.</returns>
    public int DropOldest(int bytes)
    {
        lock (_gate)
            return _frames.DropOldest(bytes);
    }

    /// <summary>
    /// Closes the link once everything that waits has been sent. If there are several calls, the first one's status and
    /// reason count.
    /// </summary>
    public void Close(WebSocketCloseStatus status, string reason)
    {
        lock (_gate)
        {
            _close ??= (status, reason);
            Wake();
        }
    }

    /// <summary>
    /// Sends until the link is closed or the socket fails. After a failure it can run again with another socket, and
    /// sends what still waits. The message that was being sent is lost. Only one call can run at a time.
    /// </summary>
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
        var buffer = ArrayPool<byte>.Shared.Rent(messageBytes);
        try
        {
            while (true)
            {
                var bytes = TakeMessage(ref buffer, out var close, out var asleep);
                if (asleep is not null)
                {
                    await asleep.WaitAsync(cancellationToken);
                    if (isMoreLikely is not null)
                        await GatherAsync(isMoreLikely);
                    continue;
                }

                timer.Change(sendTimeout, Timeout.InfiniteTimeSpan);
                if (close is { } closing)
                {
                    await socket.CloseOutputAsync(closing.Status, closing.Reason, cancellationToken);
                    return;
                }

                await socket.SendAsync(
                    buffer.AsMemory(0, bytes),
                    WebSocketMessageType.Binary,
                    endOfMessage: true,
                    cancellationToken
                );
                timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Waits briefly for more envelopes, because a message costs both sides more than a frame in it.</summary>
    private async ValueTask GatherAsync(Func<bool> isMoreLikely)
    {
        for (var i = 0; i < GatherYields && Bytes < GatherBytes && isMoreLikely(); i++)
            await Task.Yield();
    }

    private int TakeMessage(
        ref byte[] buffer,
        out (WebSocketCloseStatus Status, string Reason)? close,
        out Task? asleep
    )
    {
        lock (_gate)
        {
            var bytes = _frames.NextMessageBytes(messageBytes);
            close = bytes == 0 ? _close : null;
            _asleep = bytes == 0 && close is null ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null;
            asleep = _asleep?.Task;
            if (bytes > buffer.Length)
            {
                ArrayPool<byte>.Shared.Return(buffer);
                buffer = ArrayPool<byte>.Shared.Rent(bytes);
            }

            _frames.TakeMessage(buffer.AsSpan(0, bytes));
            return bytes;
        }
    }

    private void Wake()
    {
        _asleep?.SetResult();
        _asleep = null;
    }
}
