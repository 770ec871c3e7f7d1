using System.Threading.Tasks.Sources;

namespace OrleansPbft.Client;

/// <summary>
/// A non-blocking TCP stream whose socket is watched by a <see cref="SocketPoller"/>. The stream supports one reader
/// and one writer at a time.
/// </summary>
/// <remarks>
/// By default, reads and writes complete on the thread pool, as with a <see cref="NetworkStream"/>. After
/// <see cref="ContinueOn"/>, they complete directly on the poller's thread, within a time budget.
/// </remarks>
internal sealed class PolledStream : AsyncOnlyStream
{
    /// <summary>After this many bytes the reader waits for the next poll, so that other sockets get their turn.</summary>
    private const int MaxBytesPerPoll = 256 << 10;

    /// <summary>
    /// The reader also waits for the next poll after 1 ms on the poller's thread. A byte limit is not enough, because
    /// small messages such as pings can be expensive to handle.
    /// </summary>
    private static readonly long MaxTicksPerPoll = Stopwatch.Frequency / 1000;

    private readonly Socket _socket;
    private readonly int _descriptor;
    private readonly Waiter _reader;
    private readonly Waiter _writer;
    private readonly Lock _gate = new(); // guards the next five fields
    private SocketPoller _poller = SocketPoller.Shared;
    private TokenBucket? _share;
    private SocketEvents _awaited;
    private SocketEvents _watched; // registered with epoll; a superset of _awaited, to save system calls
    private bool _isDisposed;
    private int _bytesLeft; // how much the reader may read before it waits for the next poll
    private long _turnEndsAt; // the Stopwatch timestamp at which the reader must wait for the next poll

    /// <summary>
    /// Takes ownership of a socket. No asynchronous method may ever have been called on the socket, or .NET's own event
    /// loop would watch the socket too.
    /// </summary>
    public PolledStream(Socket socket)
    {
        (socket.Blocking, socket.NoDelay) = (false, true);
        (_socket, _descriptor) = (socket, (int)socket.Handle);
        (_reader, _writer) = (new(this, SocketEvents.Readable), new(this, SocketEvents.Writable));
        _poller.TryAdd(_descriptor, this);
    }

    public EndPoint? RemoteEndPoint => _socket.RemoteEndPoint;

    /// <summary>True if bytes have arrived that nobody has read yet.</summary>
    public bool HasUnreadBytes
    {
        get
        {
            lock (_gate)
                return !_isDisposed && _socket.Available > 0;
        }
    }

    /// <summary>Creates a time budget for <see cref="ContinueOn"/>: a token bucket of microseconds, with a burst of 10 ms.</summary>
    /// <param name="fraction">The fraction of the polling thread's time that the budget allows on average.</param>
    public static TokenBucket CreateShare(double fraction) => new(10_000, fraction * 1e6, Stopwatch.Frequency);

    /// <exception cref="SocketException">The address does not accept the connection.</exception>
    public static async Task<Stream> ConnectAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        var stream = new PolledStream(new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp));
        try
        {
            var error = await stream.TryConnectAsync(address, cancellationToken);
            return error == SocketError.Success ? stream : throw new SocketException((int)error);
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }

    /// <summary>Runs the continuations of reads and writes on a poller's thread, until the result is disposed of.</summary>
    /// <param name="share">
    /// The time budget for those continuations. While the budget is exhausted, they run on the thread pool. So a busy
    /// connection uses other cores, and a hostile connection cannot monopolize the poller's thread.
    /// </param>
    public Visit ContinueOn(SocketPoller poller, TokenBucket share)
    {
        lock (_gate)
            MoveTo(poller, share);
        return new(this, poller);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (true)
        {
            if (_bytesLeft <= 0 || (_bytesLeft < MaxBytesPerPoll && Stopwatch.GetTimestamp() > _turnEndsAt))
            {
                await WaitAsync(_reader, cancellationToken).ConfigureAwait(false);
                _bytesLeft = MaxBytesPerPoll;
            }

            if (buffer.IsEmpty)
                return 0; // SslStream uses an empty read to wait for data before it rents a buffer

            var read = Receive(buffer.Span, out var error);
            _bytesLeft = read == buffer.Length ? _bytesLeft - read : 0;
            if (error == SocketError.Success)
                return read;
            RequireWouldBlock(error);
        }
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var sent = Send(buffer.Span, out var error);
        return sent == buffer.Length ? default : WriteRestAsync(buffer[sent..], error, cancellationToken);
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>Resumes the reader or writer that awaits these events. Called on the thread of <paramref name="poller"/>.</summary>
    internal void OnReady(SocketPoller poller, SocketEvents events)
    {
        SocketEvents ready;
        TokenBucket? share;
        lock (_gate)
        {
            if (poller != _poller || _isDisposed)
                return;
            var hasFailed = (events & (SocketEvents.Error | SocketEvents.HungUp)) != 0;
            ready = hasFailed ? _awaited : _awaited & events;
            _awaited &= ~ready;
            Watch(_awaited | (hasFailed ? SocketEvents.None : _watched & (~events | ready) & SocketEvents.Readable));
            share = _share;
        }

        var began = Stopwatch.GetTimestamp();
        var isInline = share?.HasToken(began) == true;
        // The deadline is set before the writer resumes, because the writer's continuation may also resume the reader.
        _turnEndsAt = isInline ? began + MaxTicksPerPoll : long.MaxValue;
        if ((ready & SocketEvents.Writable) != 0)
            _writer.Continue(isInline);
        if ((ready & SocketEvents.Readable) != 0)
            _reader.Continue(isInline);
        if (isInline)
            share!.Take(began, tokens: (long)Stopwatch.GetElapsedTime(began).TotalMicroseconds);
    }

    /// <summary>
    /// Moves the stream back to the shared poller and the thread pool, unless the stream has already left
    /// <paramref name="poller"/>.
    /// </summary>
    internal void Leave(SocketPoller poller)
    {
        lock (_gate)
        {
            if (poller == _poller)
                MoveTo(SocketPoller.Shared, share: null);
        }
    }

    protected override void Dispose(bool disposing)
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                _isDisposed = true;
                Watch(SocketEvents.None);
                _poller.Remove(_descriptor); // before the system can reuse the descriptor for another socket
                _socket.Dispose();
            }
        }

        Fail(_reader, new IOException("The connection was closed by this side."));
        Fail(_writer, new IOException("The connection was closed by this side."));
        base.Dispose(disposing);
    }

    private static void RequireWouldBlock(SocketError error)
    {
        if (error == SocketError.WouldBlock)
            return;
        var cause = new SocketException((int)error);
        throw new IOException(cause.Message, cause);
    }

    // Receive and Send hold the lock, so that a concurrent Dispose causes an IOException like any other lost
    // connection, and not an ObjectDisposedException.
    private int Receive(Span<byte> buffer, out SocketError error)
    {
        error = SocketError.OperationAborted;
        lock (_gate)
            return _isDisposed ? 0 : _socket.Receive(buffer, SocketFlags.None, out error);
    }

    private int Send(ReadOnlySpan<byte> bytes, out SocketError error)
    {
        error = SocketError.OperationAborted;
        lock (_gate)
            return _isDisposed ? 0 : _socket.Send(bytes, SocketFlags.None, out error);
    }

    private async ValueTask<SocketError> TryConnectAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        try
        {
            _socket.Connect(address);
            return SocketError.Success;
        }
        catch (SocketException pending) when (pending.SocketErrorCode == SocketError.WouldBlock)
        {
            await WaitAsync(_writer, cancellationToken);
            return (SocketError)_socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error)!;
        }
        catch (SocketException failure)
        {
            return failure.SocketErrorCode;
        }
    }

    private async ValueTask WriteRestAsync(
        ReadOnlyMemory<byte> rest,
        SocketError error,
        CancellationToken cancellationToken
    )
    {
        while (!rest.IsEmpty)
        {
            if (error != SocketError.Success)
                RequireWouldBlock(error);
            await WaitAsync(_writer, cancellationToken).ConfigureAwait(false);
            rest = rest[Send(rest.Span, out error)..];
        }
    }

    private ValueTask WaitAsync(Waiter waiter, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_isDisposed)
                return ValueTask.FromException(new IOException("The connection was closed by this side."));
            Watch(_watched | waiter.Event);
            _awaited |= waiter.Event;
            return waiter.Begin(cancellationToken);
        }
    }

    private void Fail(Waiter waiter, Exception cause)
    {
        lock (_gate)
        {
            if ((_awaited & waiter.Event) == 0)
                return;
            _awaited &= ~waiter.Event;
        }

        waiter.Fail(cause);
    }

    private void Watch(SocketEvents events)
    {
        if (events != _watched)
            _poller.Watch(_descriptor, _watched, events);
        _watched = events;
    }

    private void MoveTo(SocketPoller poller, TokenBucket? share)
    {
        if (_isDisposed || (poller != _poller && !poller.TryAdd(_descriptor, this)))
            return;
        _share = share;
        if (poller == _poller)
            return;
        Watch(SocketEvents.None);
        _poller.Remove(_descriptor);
        _poller = poller;
        Watch(_awaited);
    }

    /// <summary>
    /// The reusable awaitable of the reader or the writer. Only the thread that clears the waiter's bit in
    /// <c>_awaited</c> may complete the wait.
    /// </summary>
    private sealed class Waiter(PolledStream stream, SocketEvents awaited) : IValueTaskSource
    {
        private ManualResetValueTaskSourceCore<bool> _source;
        private CancellationTokenRegistration _cancellation;

        public SocketEvents Event => awaited;

        public ValueTask Begin(CancellationToken cancellationToken)
        {
            _source.Reset();
            _cancellation = cancellationToken.UnsafeRegister(
                static (waiter, token) => ((Waiter)waiter!).Cancel(token),
                this
            );
            return new(this, _source.Version);
        }

        public void Continue(bool isInline)
        {
            _source.RunContinuationsAsynchronously = !isInline;
            _source.SetResult(true);
        }

        public void Fail(Exception cause)
        {
            _source.RunContinuationsAsynchronously = true;
            _source.SetException(cause);
        }

        public void GetResult(short token)
        {
            _cancellation.Dispose(); // waits for the callback, which must not cancel the next wait
            _source.GetResult(token);
        }

        public ValueTaskSourceStatus GetStatus(short token) => _source.GetStatus(token);

        public void OnCompleted(
            Action<object?> continuation,
            object? state,
            short token,
            ValueTaskSourceOnCompletedFlags flags
        ) => _source.OnCompleted(continuation, state, token, flags);

        private void Cancel(CancellationToken token) => stream.Fail(this, new OperationCanceledException(token));
    }

    /// <summary>Undoes <see cref="ContinueOn"/> at the end of an <c>await using</c>.</summary>
    internal sealed class Visit(PolledStream stream, SocketPoller poller)
    {
        /// <summary>Continues on the thread pool, so that the caller's remaining code cannot block the poller.</summary>
        /// <remarks>
        /// The result is not a task, because a task could complete before the caller awaits it. The caller would then
        /// stay on its thread.
        /// </remarks>
        public ConfiguredTaskAwaitable DisposeAsync()
        {
            stream.Leave(poller);
            return Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
    }
}
