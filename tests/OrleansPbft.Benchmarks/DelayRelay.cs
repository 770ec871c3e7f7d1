using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace OrleansPbft.Benchmarks;

/// <summary>Passes TCP connections on to another port of loopback, and delays all bytes in both directions.</summary>
/// <remarks>It needs no rights and no kernel module. But TCP does not see the delay, so its slow start costs nothing.</remarks>
internal sealed class DelayRelay : IDisposable
{
    private readonly TcpListener _listener;
    private readonly int _target;
    private readonly TimeSpan _delay;

    public DelayRelay(int port, int target, TimeSpan delay)
    {
        (_listener, _target, _delay) = (new(IPAddress.Loopback, port), target, delay);
        _listener.Start();
        _ = AcceptAllAsync(); // ends with an exception when the listener is closed
    }

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAllAsync()
    {
        while (true)
            _ = RelayAsync(await _listener.AcceptSocketAsync()); // a failure closes the connection, which both sides see
    }

    private async Task RelayAsync(Socket accepted)
    {
        using var near = accepted;
        using var far = new Socket(SocketType.Stream, ProtocolType.Tcp);
        near.NoDelay = far.NoDelay = true;
        await far.ConnectAsync(IPAddress.Loopback, _target);
        await Task.WhenAny(CopyAsync(near, far), CopyAsync(far, near));
    }

    private async Task CopyAsync(Socket from, Socket to)
    {
        var underWay = Channel.CreateUnbounded<(long Sent, byte[] Bytes)>();
        _ = ReceiveAllAsync().ContinueWith(task => underWay.Writer.Complete(task.Exception), TaskScheduler.Default);
        await foreach (var (sent, bytes) in underWay.Reader.ReadAllAsync())
        {
            // Timers count whole milliseconds, and may be early.
            while (_delay - Stopwatch.GetElapsedTime(sent) is { Ticks: > 0 } rest)
                await Task.Delay((int)Math.Ceiling(rest.TotalMilliseconds));
            await to.SendAsync(bytes);
        }

        async Task ReceiveAllAsync()
        {
            var buffer = new byte[64 << 10];
            while (await from.ReceiveAsync(buffer) is > 0 and var length)
                underWay.Writer.TryWrite((Stopwatch.GetTimestamp(), buffer[..length]));
        }
    }
}
