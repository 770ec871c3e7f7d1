using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Threading.Tasks.Sources;
using OrleansPbft.Security;

namespace OrleansPbft.Client;

/// <summary>A TCP connection that a <see cref="SocketPoller"/> waits for. One reader and one writer at a time.</summary>
/// <remarks>
/// It never blocks. Its reader and writer continue on the thread pool, as those of a <see cref="NetworkStream"/> do,
/// until <see cref="ContinueOn"/> gives them a share of a poller's own thread.
/// </remarks>
internal sealed class PolledStream : Stream
{
    /// <summary>After this many bytes the reader waits for the next poll, so that other sockets get their turn.</summary>
    private const int MaxBytesPerPoll = 256 << 10;

    /// <summary>The same after this time on the poller's thread. A few bytes may cost much, as those of a ping do.</summary>
    private static readonly long MaxTicksPerPoll = Stopwatch.Frequency / 1000;

    private readonly Socket _socket;
    private readonly int _descriptor;
    private readonly Waiter _reader;
    private readonly Waiter _writer;
    private readonly Lock _gate = new(); // guards the next five fields
    private SocketPoller _poller = SocketPoller.Shared;
    private TokenBucket? _share;
    private SocketEvents _awaited;
    private SocketEvents _watched; // a superset: most readers come back before the next poll
    private bool _isDisposed;
    private int _bytesLeft; // until the reader must wait again
    private long _turnEndsAt; // a timestamp

    /// <summary>Takes over a socket. It must never have had an asynchronous call, or .NET would wait for it too.</summary>
    public PolledStream(Socket socket)
    {
        (socket.Blocking, socket.NoDelay) = (false, true);
        (_socket, _descriptor) = (socket, (int)socket.Handle);
        (_reader, _writer) = (new(this, SocketEvents.Readable), new(this, SocketEvents.Writable));
        _poller.TryAdd(_descriptor, this);
    }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>True if bytes have arrived that nobody has read yet.</summary>
    public bool HasUnreadBytes
    {
        get
        {
            lock (_gate)
                return !_isDisposed && _socket.Available > 0;
        }
    }

    /// <summary>Makes a share of a polling thread's time, in microseconds, for <see cref="ContinueOn"/>.</summary>
    /// <param name="fraction">How much of that time, in the long run. After a pause there are 10 ms at once.</param>
    public static TokenBucket CreateShare(double fraction) => new(10_000, fraction * 1e6, Stopwatch.Frequency);

    /// <summary>Connects to the first address of a host that accepts.</summary>
    /// <returns>A <see cref="PolledStream"/>; a <see cref="NetworkStream"/> on systems that have none.</returns>
    /// <exception cref="SocketException">None does, or the name is unknown.</exception>
    public static async ValueTask<Stream> ConnectAsync(DnsEndPoint host, CancellationToken cancellationToken)
    {
        if (!SocketPoller.IsSupported)
            return await ConnectUnpolledAsync(host, cancellationToken);
        var error = SocketError.HostNotFound;
        foreach (var address in await Dns.GetHostAddressesAsync(host.Host, cancellationToken))
        {
            if (address.AddressFamily == AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6)
                continue;
            var stream = new PolledStream(new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp));
            try
            {
                error = await stream.TryConnectAsync(new(address, host.Port), cancellationToken);
            }
            catch
            {
                await stream.DisposeAsync();
                throw;
            }

            if (error == SocketError.Success)
                return stream;
            await stream.DisposeAsync();
        }

        throw new SocketException((int)error);
    }

    /// <summary>Has reader and writer continue on a poller's thread, until the result is disposed of.</summary>
    /// <param name="share">
    /// Pays for the time that they take there. While it is used up, they continue on the thread pool. So a connection
    /// with much work uses other cores, and a hostile one cannot keep the thread.
    /// </param>
    public IAsyncDisposable ContinueOn(SocketPoller poller, TokenBucket share)
    {
        lock (_gate)
            MoveTo(poller, share);
        return new Visit(this, poller);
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
                return 0; // SslStream waits for data in this way, before it rents a buffer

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

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Flush() { }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Continues whoever waits for these events. Called on the thread of <paramref name="poller"/>.</summary>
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
        _turnEndsAt = isInline ? began + MaxTicksPerPoll : long.MaxValue; // the writer may continue the reader too
        if ((ready & SocketEvents.Writable) != 0)
            _writer.Continue(isInline);
        if ((ready & SocketEvents.Readable) != 0)
            _reader.Continue(isInline);
        if (isInline)
            share!.Take(began, tokens: (long)Stopwatch.GetElapsedTime(began).TotalMicroseconds);
    }

    /// <summary>Goes back to the shared poller and the thread pool, if it is still at this poller.</summary>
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
                _poller.Remove(_descriptor); // before another socket can get this number
                _socket.Dispose();
            }
        }

        Fail(_reader, new IOException("The connection was closed by this side."));
        Fail(_writer, new IOException("The connection was closed by this side."));
        base.Dispose(disposing);
    }

    private static async Task<Stream> ConnectUnpolledAsync(DnsEndPoint host, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(host, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static void RequireWouldBlock(SocketError error)
    {
        if (error == SocketError.WouldBlock)
            return;
        var cause = new SocketException((int)error);
        throw new IOException(cause.Message, cause);
    }

    // Under the gate, so that a socket that another thread closes gives an IOException, as any other loss does.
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

    /// <summary>The wait of the reader or of the writer. Whoever clears its bit in <c>_awaited</c> completes it.</summary>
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

    /// <summary>Ends on the thread pool, so that no code of the caller stays on the poller's thread.</summary>
    private sealed class Visit(PolledStream stream, SocketPoller poller) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync()
        {
            stream.Leave(poller);
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
    }
}
