namespace OrleansPbft.Client;

/// <summary>Reads whole binary WebSocket messages into one buffer, which grows up to a limit. Not thread-safe.</summary>
/// <param name="maxMessageBytes">The size limit. A longer message is refused before it is read to its end.</param>
/// <param name="onGrown">An optional callback that receives the new size in bytes when the buffer has grown.</param>
/// <param name="onReceived">An optional callback for each part of a message that has arrived.</param>
internal sealed class MessageReader(int maxMessageBytes, Action<int>? onGrown = null, Action? onReceived = null)
    : IDisposable
{
    private const int MinBufferBytes = 16 << 10;

    // A WebSocket returns only when the buffer is full or the frame has ended. Parts of the size of a TLS record show
    // the progress of a large message on a slow link.
    private const int MaxPartBytes = 16 << 10;

    private byte[] _buffer = ArrayPool<byte>.Shared.Rent(Math.Min(MinBufferBytes, maxMessageBytes + 1));
    private int _length;
    private long _messages;

    /// <summary>The message that was read last. The next one overwrites it.</summary>
    public ReadOnlyMemory<byte> Message => _buffer.AsMemory(0, _length);

    /// <summary>True if only a part of a message has arrived. Any thread may ask.</summary>
    public bool IsInMessage { get; private set; }

    /// <summary>How many whole messages were read. Any thread may ask.</summary>
    public long Messages => Interlocked.Read(ref _messages);

    /// <summary>Reads the next message.</summary>
    /// <exception cref="WebSocketException">The connection is lost.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled. The socket cannot be used any more.</exception>
    public async ValueTask<MessageReadResult> ReadAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        _length = 0;
        while (true)
        {
            if (_length == _buffer.Length)
                Grow();
            var part = _buffer.AsMemory(_length, Math.Min(MaxPartBytes, _buffer.Length - _length));
            var received = await socket.ReceiveAsync(part, cancellationToken);
            onReceived?.Invoke();
            if (received.MessageType == WebSocketMessageType.Close)
                return MessageReadResult.Closed;
            if (received.MessageType != WebSocketMessageType.Binary)
                return MessageReadResult.NotBinary;
            _length += received.Count;
            IsInMessage = !received.EndOfMessage;
            if (_length > maxMessageBytes)
                return MessageReadResult.TooLarge;
            if (!received.EndOfMessage)
                continue;
            Interlocked.Increment(ref _messages);
            return MessageReadResult.Message;
        }
    }

    /// <summary>
    /// Discards messages until the peer completes the close handshake. Returns false after more than
    /// <paramref name="maxBytes"/> bytes, because a peer that keeps sending does not intend to close.
    /// </summary>
    /// <exception cref="WebSocketException">The connection is lost.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled. The socket cannot be used any more.</exception>
    public async ValueTask<bool> TryDrainAsync(WebSocket socket, long maxBytes, CancellationToken cancellationToken)
    {
        var bytes = 0L;
        while (
            socket.State is WebSocketState.Open or WebSocketState.CloseSent
            && await ReadAsync(socket, cancellationToken) != MessageReadResult.Closed
        )
        {
            bytes += _length;
            if (bytes > maxBytes)
                return false;
        }

        return true;
    }

    /// <summary>Returns the buffer to its pool. No read may be running.</summary>
    public void Dispose()
    {
        ArrayPool<byte>.Shared.Return(_buffer);
        _buffer = [];
        _length = 0;
    }

    private void Grow()
    {
        var larger = ArrayPool<byte>.Shared.Rent((int)Math.Min(2L * _buffer.Length, maxMessageBytes + 1L));
        _buffer.AsSpan(0, _length).CopyTo(larger);
        ArrayPool<byte>.Shared.Return(_buffer);
        _buffer = larger;
        onGrown?.Invoke(larger.Length);
    }
}

/// <summary>How an attempt to read a message ended.</summary>
internal enum MessageReadResult
{
    /// <summary>A message was read.</summary>
    Message,

    /// <summary>The other side closed the link.</summary>
    Closed,

    /// <summary>The message was text.</summary>
    NotBinary,

    /// <summary>The message was too long.</summary>
    TooLarge,
}
