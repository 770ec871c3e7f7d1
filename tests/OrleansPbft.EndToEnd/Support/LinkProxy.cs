using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A proxy between two processes. Everything that one sends to an address of the other passes through it, and can be
/// cut, held up or delayed.
/// </summary>
/// <param name="target">The port on which the other process really listens, on loopback.</param>
internal sealed class LinkProxy(int target) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _gate = new();
    private readonly HashSet<TcpClient> _open = []; // guarded by _gate
    private readonly List<Task> _connections = []; // guarded by _gate
    private volatile bool _isCut;
    private volatile TaskCompletionSource? _held;
    private long _delayTicks;

    /// <summary>How long each byte takes, in both directions.</summary>
    public TimeSpan Delay
    {
        get => new(Interlocked.Read(ref _delayTicks));
        set => Interlocked.Exchange(ref _delayTicks, value.Ticks);
    }

    /// <summary>Ends all connections, and every new one at once.</summary>
    public void Cut()
    {
        _isCut = true;
        lock (_gate)
        {
            foreach (var one in _open)
                Reset(one);
        }
    }

    /// <summary>
    /// Lets nothing through any more, in either direction, but ends no connection. Both ends must notice by themselves.
    /// </summary>
    public void Hold() => _held ??= new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Works normally again. Bytes that were held up arrive now.</summary>
    public void Heal()
    {
        _isCut = false;
        Interlocked.Exchange(ref _held, null)?.SetResult();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        Cut();
        Heal();
        Task[] connections;
        lock (_gate)
            connections = [.. _connections];
        await Task.WhenAll(connections);
        _stop.Dispose();
    }

    /// <summary>Forwards a connection of the first process.</summary>
    public void Forward(TcpClient from)
    {
        lock (_gate)
            _connections.Add(ServeAsync(from));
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
            var forth = PumpAsync(from, to);
            var back = PumpAsync(to, from);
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

    private void Add(TcpClient one)
    {
        lock (_gate)
            _open.Add(one);
    }

    /// <summary>Reads and writes run separately, so that a delay does not reduce throughput.</summary>
    private async Task PumpAsync(TcpClient from, TcpClient to)
    {
        var underWay = Channel.CreateBounded<(byte[] Bytes, DateTime Due)>(1024);
        var writing = WriteAsync(to.GetStream(), underWay.Reader);
        var buffer = new byte[64 << 10];
        try
        {
            int read;
            while (!writing.IsCompleted && (read = await from.GetStream().ReadAsync(buffer, _stop.Token)) > 0)
            {
                await underWay.Writer.WriteAsync((buffer[..read], DateTime.UtcNow + Delay), _stop.Token);
            }
        }
        finally
        {
            underWay.Writer.Complete();
        }

        await writing;
        to.Client?.Shutdown(SocketShutdown.Send); // there is no client if the connection was cut meanwhile
    }

    private async Task WriteAsync(NetworkStream to, ChannelReader<(byte[] Bytes, DateTime Due)> underWay)
    {
        await foreach (var (bytes, due) in underWay.ReadAllAsync(_stop.Token))
        {
            if (due - DateTime.UtcNow is var left && left > TimeSpan.Zero)
                await Task.Delay(left, _stop.Token);
            if (_held is { } held)
                await held.Task;
            await to.WriteAsync(bytes, _stop.Token);
        }
    }

    /// <summary>Closes the connection without a good-bye, and drops what is not sent yet.</summary>
    private static void Reset(TcpClient one)
    {
        try
        {
            if (one.Client is { } socket)
                socket.LingerState = new(enable: true, seconds: 0);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection was closed already.
        }

        one.Dispose();
    }
}
