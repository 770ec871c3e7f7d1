using System.Buffers.Binary;

namespace OrleansPbft.Server;

/// <summary>
/// One TLS connection of the <see cref="ReplicaLink"/> with a peer. After an HTTP upgrade, it carries frames in both
/// directions. A frame holds an envelope or a notice (<see cref="ReplicaProtocol"/>).
/// </summary>
/// <remarks>
/// The link calls <see cref="Send"/>, <see cref="Notify"/> and <see cref="Close"/> under its lock, so these methods
/// never block. Reads and writes have no cancellation token. Instead, a periodic timer closes the socket if they take
/// too long.
/// </remarks>
internal sealed class LinkConnection
{
    /// <summary>How long the peer has to read what was queued before the link was closed.</summary>
    public static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);

    private const string WasLost = "the connection was lost";
    private const int MaxNoticeBytes = 64;
    private const int TicksBeforeKeepAlive = 2;

    // Reading pauses while the replica's inbox is full, but notices and discarded frames never reach the inbox. To
    // limit floods of those too, the reader pauses after each 64 KiB of such frames in a row. Every frame counts as at
    // least 1 KiB.
    private const int IgnoredBytesPerPause = 64 << 10;
    private const int MinIgnoredBytes = 1 << 10;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(2);

    private readonly ReplicaLink _link;
    private readonly Stream _tcp;
    private readonly SslStream _tls;
    private readonly TimeSpan _maxSilence;
    private readonly TimeSpan _tick;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private volatile FramePump? _pump;
    private volatile Task _writing = Task.CompletedTask;
    private volatile bool _isWriting;
    private volatile bool _isClosed;
    private int _ticksSinceRead;
    private int _ticksSinceWrite;
    private int _ignoredBytes;

    public LinkConnection(ReplicaLink link, Stream tcp, SslStream tls, TimeSpan maxSilence, TimeProvider time)
    {
        _link = link;
        _tcp = tcp;
        _tls = tls;
        _maxSilence = maxSilence;
        _time = time;
        _tick = TimeSpans.Min(TimeSpan.FromSeconds(1), maxSilence / 5); // short, in case the peer's limit is lower
        _timer = time.CreateTimer(static self => ((LinkConnection)self!).OnTick(), this, _tick, _tick);
    }

    /// <summary>True for the exceptions that a connection throws when it breaks, is closed, or the other side violates TLS.</summary>
    public static bool IsFailure(Exception exception) =>
        exception
            is IOException
                or Win32Exception // from a socket, or from shutting down TLS on Windows
                or AuthenticationException
                or CryptographicException
                or InvalidOperationException;

    /// <summary>Switches to another send queue. The frames in the current queue are sent first.</summary>
    public void Send(FramePump next, bool isLast = false)
    {
        _pump?.Complete();
        _pump = next;
        _writing = WriteAllAsync(_writing, next, isLast);
    }

    /// <summary>
    /// Sends a notice after the frames that are already queued. The notice gets its own queue, so it is never dropped.
    /// </summary>
    public void Notify(byte[] notice, bool isLast = false)
    {
        var pump = new FramePump(maxBytes: 4 << 10, MaxNoticeBytes);
        pump.AddDroppingOldest(new(LinkNotice.Replica), notice);
        Send(pump, isLast);
    }

    /// <summary>
    /// Stops delivering incoming envelopes. If the connection still works, the peer first gets the queued frames and
    /// the reason for closing.
    /// </summary>
    public void Close(LinkEnd end)
    {
        _timer.Change(CloseTimeout, Timeout.InfiniteTimeSpan);
        _isClosed = true;
        if (end.IsTold())
            Notify([ReplicaProtocol.Close, (byte)end], isLast: true);
        else
            _tcp.Dispose();
        _pump?.Complete();
    }

    /// <summary>Reads until the connection has ended. The task completes on the thread pool, never on the replica's thread.</summary>
    /// <param name="peerEpoch">
    /// The peer's epoch when the connection was opened. Envelopes are discarded while the two sides' epochs differ.
    /// </param>
    public async Task RunAsync(long peerEpoch)
    {
        try
        {
            if (await ReadAllAsync(peerEpoch) is var (end, why))
                _link.Close(this, end, why);

            // A socket that is closed with unread bytes resets the connection, and the peer may miss the last notice.
            var rest = new byte[16 << 10];
            for (int read; (read = await _tls.ReadAsync(rest)) > 0; )
                await IgnoreAsync(read);
        }
        catch (Exception failure) when (IsFailure(failure))
        {
            // The finally block reports the connection as lost, unless the link has already closed it for another
            // reason.
        }
        finally
        {
            _link.Close(this, LinkEnd.Lost, WasLost);
            await _tcp.DisposeAsync();
            await _writing;
            await _timer.DisposeAsync();
        }
    }

    /// <returns>Why the connection must be closed; null if it is closed already.</returns>
    private async Task<(LinkEnd End, string Why)?> ReadAllAsync(long peerEpoch)
    {
        await using var onReplicaThread = _link.Route.Inbox.Poller is { } poller
            ? (_tcp as PolledStream)?.ContinueOn(poller, _link.ThreadShare)
            : null;
        var frame = new byte[LinkFrame.BytesOf(MaxNoticeBytes)];
        ActivityContext trace = default;
        while (!_isClosed)
        {
            await ReadAsync(frame.AsMemory(0, LinkFrame.HeaderBytes));
            var (length, to) = (BinaryPrimitives.ReadUInt32LittleEndian(frame), frame[sizeof(uint)]);
            var maxLength = to == LinkNotice.Replica ? MaxNoticeBytes : _link.MaxEnvelopeBytes;
            if (length > maxLength)
                return (LinkEnd.FrameTooLarge, $"it sent a frame of {length} bytes, but the limit is {maxLength}");
            if (to == LinkNotice.Replica)
            {
                await ReadAsync(frame.AsMemory(LinkFrame.HeaderBytes, (int)length));
                var notice = frame.AsMemory(0, LinkFrame.BytesOf((int)length));
                if (OnNotice(notice, ref peerEpoch, out trace) is { } end)
                    return end;
                await IgnoreAsync(notice.Length);
                continue;
            }

            var envelope = GC.AllocateUninitializedArray<byte>((int)length);
            await ReadAsync(envelope);
            var route = _link.Route;
            if (route.Epoch != peerEpoch || _isClosed)
            {
                await IgnoreAsync(envelope.Length);
                continue;
            }

            if (to != route.Self.Replica.Index)
                return (LinkEnd.BadFrame, $"it sent a frame for replica {to} to replica {route.Self.Replica.Index}");
            _link.Deliver(route, envelope, trace);
            (trace, _ignoredBytes) = (default, 0);
            while (!route.Inbox.HasRoom(route.Peer) && route == _link.Route && !_isClosed)
            {
                Volatile.Write(ref _ticksSinceRead, 0); // pausing our reads must not make the peer seem silent
                await Task.Delay(Pause, _time);
            }
        }

        return null;
    }

    private (LinkEnd End, string Why)? OnNotice(
        ReadOnlyMemory<byte> frame,
        ref long peerEpoch,
        out ActivityContext trace
    )
    {
        var reader = new WireReader(frame);
        if (LinkNotice.TryReadTrace(ref reader, out trace))
            return null;
        var notice = frame.Span[LinkFrame.HeaderBytes..];
        switch (notice)
        {
            case [ReplicaProtocol.KeepAlive]:
                return null;
            case [ReplicaProtocol.Dial]:
                _link.OnAskedToDial();
                return null;
            case [ReplicaProtocol.Close, var cause]:
                return (LinkEnd.ByPeer, ((LinkEnd)cause).DescribeAsTold());
            case [ReplicaProtocol.Epoch, .. { Length: sizeof(long) } number]:
                var epoch = BinaryPrimitives.ReadInt64LittleEndian(number);
                if (epoch <= peerEpoch)
                    return (LinkEnd.BadFrame, $"it announced epoch {epoch} after epoch {peerEpoch}");
                _link.OnPeerEpoch(this, peerEpoch = epoch);
                return null;
            default:
                return (LinkEnd.BadFrame, $"it sent the unknown notice '{Convert.ToHexString(notice)}'");
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ReadAsync(Memory<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            var read = await _tls.ReadAsync(buffer);
            buffer = read > 0 ? buffer[read..] : throw new EndOfStreamException();
            Volatile.Write(ref _ticksSinceRead, 0);
        }
    }

    private Task IgnoreAsync(int bytes)
    {
        _ignoredBytes += Math.Max(bytes, MinIgnoredBytes);
        (var pauses, _ignoredBytes) = Math.DivRem(_ignoredBytes, IgnoredBytesPerPause);
        return Task.Delay(pauses * Pause, _time);
    }

    private async Task WriteAllAsync(Task before, FramePump pump, bool isLast)
    {
        await before.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            await pump.RunAsync(WriteAsync, CancellationToken.None);
            if (isLast)
                await _tls.ShutdownAsync();
        }
        catch (Exception failure) when (IsFailure(failure))
        {
            _link.Close(this, LinkEnd.Lost, WasLost);
        }
    }

    private async Task WriteAsync(ReadOnlyMemory<byte> frames)
    {
        Volatile.Write(ref _ticksSinceWrite, 0);
        _isWriting = true;
        await _tls.WriteAsync(frames);
        _isWriting = false;
    }

    private void OnTick()
    {
        if (_tcp is PolledStream { HasUnreadBytes: true })
            Volatile.Write(ref _ticksSinceRead, 0); // the peer has sent data, but the replica's thread is busy
        var sinceRead = Interlocked.Increment(ref _ticksSinceRead);
        var sinceWrite = Interlocked.Increment(ref _ticksSinceWrite);
        if (_isClosed)
            _tcp.Dispose();
        else if (sinceRead * _tick > _maxSilence)
            _link.Close(this, LinkEnd.Silent, $"nothing arrived for {_maxSilence.TotalSeconds:0.#} s");
        else if (_isWriting && sinceWrite * _tick > _maxSilence)
            _link.Close(this, LinkEnd.NotReading, $"the peer left a write unread for {_maxSilence.TotalSeconds:0.#} s");
        else if (!_isWriting && sinceWrite >= TicksBeforeKeepAlive && _pump is { Bytes: 0 } idle)
            idle.AddDroppingOldest(new(LinkNotice.Replica), LinkNotice.KeepAlive);
    }
}
