using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace OrleansPbft.Tests;

/// <summary>
/// Forwards TCP connections to a port of loopback, and can cut, hold up, discard or delay both directions.
/// </summary>
/// <remarks>It needs no privileges. But TCP does not see the delay, so its slow start costs nothing.</remarks>
/// <param name="target">The port on which the server really listens.</param>
internal sealed class TcpProxy(int target) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _gate = new();
    private readonly HashSet<TcpClient> _open = []; // guarded by _gate
    private readonly List<Task> _connections = []; // guarded by _gate
    private volatile bool _isCut;
    private volatile bool _isDiscardingForth;
    private volatile bool _isDiscardingBack;
    private volatile TaskCompletionSource? _held;
    private Task _accepting = Task.CompletedTask;
    private long _delayTicks;
    private volatile int _generation; // a connection of an earlier generation is forgotten

    /// <summary>How long each byte takes, in both directions.</summary>
    public TimeSpan Delay
    {
        get => new(Interlocked.Read(ref _delayTicks));
        set => Interlocked.Exchange(ref _delayTicks, value.Ticks);
    }

    /// <summary>How many connections were accepted so far.</summary>
    public int Accepted
    {
        get
        {
            lock (_gate)
                return _connections.Count;
        }
    }

    /// <summary>Accepts connections on a port of loopback, by default a free one. Returns that port.</summary>
    public int Listen(int port = 0)
    {
        var listener = new TcpListener(IPAddress.Loopback, port);
        listener.Start();
        _accepting = AcceptAsync(listener);
        return ((IPEndPoint)listener.LocalEndpoint).Port;
    }

    /// <summary>Ends all connections, and every new one at once.</summary>
    public void Cut()
    {
        _isCut = true;
        lock (_gate)
        {
            foreach (var socket in _open)
                Reset(socket);
        }
    }

    /// <summary>
    /// Lets nothing through any more, in either direction, but ends no connection. Both ends must notice by themselves.
    /// </summary>
    public void Hold() => _held ??= new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Like <see cref="Hold"/>, but the bytes never arrive.</summary>
    /// <param name="forth">Whether to discard what goes to the server.</param>
    /// <param name="back">Whether to discard what comes from it.</param>
    public void Discard(bool forth = true, bool back = true) => (_isDiscardingForth, _isDiscardingBack) = (forth, back);

    /// <summary>Discards all bytes of the open connections for good, as a restarted firewall does. New ones work.</summary>
    public void Forget() => _generation++;

    /// <summary>Works normally again. Bytes that were held up arrive now.</summary>
    public void Heal()
    {
        _isCut = _isDiscardingForth = _isDiscardingBack = false;
        Interlocked.Exchange(ref _held, null)?.SetResult();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // it ends by being cancelled
        Cut();
        Heal();
        Task[] connections;
        lock (_gate)
            connections = [.. _connections];
        await Task.WhenAll(connections);
        _stop.Dispose();
    }

    /// <summary>Forwards a connection that the caller has accepted.</summary>
    public void Forward(TcpClient from)
    {
        lock (_gate)
            _connections.Add(ServeAsync(from));
    }

    private async Task AcceptAsync(TcpListener listener)
    {
        using (listener)
        {
            while (true)
                Forward(await listener.AcceptTcpClientAsync(_stop.Token));
        }
    }

    private async Task ServeAsync(TcpClient from)
    {
        using var to = new TcpClient();
        try
        {
            Add(from);
            Add(to);
            if (_isCut)
                return;
            await to.ConnectAsync(IPAddress.Loopback, target, _stop.Token);
            from.NoDelay = to.NoDelay = true;
            var forth = PumpAsync(from, to, isForth: true);
            var back = PumpAsync(to, from, isForth: false);
            var first = await Task.WhenAny(forth, back);
            await first; // throws if it failed, which ends both directions
            await (first == forth ? back : forth);
        }
        catch (Exception e)
            when (e
                    is IOException
                        or SocketException
                        or ObjectDisposedException
                        or OperationCanceledException
                        or InvalidOperationException
            )
        {
            // One side has closed, so the other is closed too.
        }
        finally
        {
            lock (_gate)
            {
                _open.Remove(from);
                _open.Remove(to);
            }

            Reset(from);
            Reset(to);
        }
    }

    private void Add(TcpClient connection)
    {
        lock (_gate)
            _open.Add(connection);
    }

    /// <summary>Reads and writes run separately, so that a delay does not reduce throughput.</summary>
    private async Task PumpAsync(TcpClient from, TcpClient to, bool isForth)
    {
        var underWay = Channel.CreateBounded<(byte[] Bytes, long Received)>(1024);
        var writing = WriteAsync(to.GetStream(), underWay.Reader);
        var (buffer, generation) = (new byte[64 << 10], _generation);
        try
        {
            int read;
            while (!writing.IsCompleted && (read = await from.GetStream().ReadAsync(buffer, _stop.Token)) > 0)
            {
                if (generation == _generation && !(isForth ? _isDiscardingForth : _isDiscardingBack))
                    await underWay.Writer.WriteAsync((buffer[..read], Stopwatch.GetTimestamp()), _stop.Token);
            }
        }
        finally
        {
            underWay.Writer.Complete();
        }

        await writing;
        to.Client?.Shutdown(SocketShutdown.Send); // there is no client if the connection was cut meanwhile
    }

    private async Task WriteAsync(NetworkStream to, ChannelReader<(byte[] Bytes, long Received)> underWay)
    {
        await foreach (var (bytes, received) in underWay.ReadAllAsync(_stop.Token))
        {
            // Timers count whole milliseconds, and may be early.
            while (Delay - Stopwatch.GetElapsedTime(received) is { Ticks: > 0 } left)
                await Task.Delay((int)Math.Ceiling(left.TotalMilliseconds), _stop.Token);
            if (_held is { } held)
                await held.Task;
            await to.WriteAsync(bytes, _stop.Token);
        }
    }

    /// <summary>Closes the connection with a TCP reset, and drops what is not sent yet.</summary>
    private static void Reset(TcpClient connection)
    {
        try
        {
            if (connection.Client is { } socket)
                socket.LingerState = new(enable: true, seconds: 0);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection was closed already.
        }

        connection.Dispose();
    }
}
