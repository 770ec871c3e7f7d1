using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Net.WebSockets;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Attacks;

/// <summary>Floods the client port of one replica, without waiting for answers.</summary>
internal sealed class PortFlooder(ClusterInfo cluster, int replica, KeyPair key)
{
    private const int EnvelopesPerMessage = 64;
    private const int MaxSilentConnections = 1000;

    private readonly Uri _port = new(
        $"wss://{cluster.Configuration!.Members[replica].Address}{LinkFrame.ClientPath}?cluster={cluster.Id}&epoch={cluster.Epoch}"
    );
    private readonly SslClientAuthenticationOptions _tls = new()
    {
        // An attacker accepts any server.
        RemoteCertificateValidationCallback = static (_, shown, _, _) => shown is not null,
        ClientCertificateContext = SslStreamCertificateContext.Create(TlsCertificate.Create(key), null, offline: true),
    };

    /// <summary>How many silent connections the replica's port has accepted.</summary>
    public int Connections { get; private set; }

    /// <summary>Sends envelopes again and again. Each connection sends its own part of them.</summary>
    public Task SendAsync(ReadOnlyMemory<byte>[] envelopes, int connections, CancellationToken stop) =>
        Task.WhenAll(
            envelopes
                .Chunk(envelopes.Length / connections)
                .Select(part => SendAsync([.. part.Chunk(EnvelopesPerMessage).Select(Frame)], stop))
        );

    /// <summary>Sends WebSocket messages again and again.</summary>
    public Task SendAsync(byte[][] messages, CancellationToken stop) =>
        RepeatAsync(
            async () =>
            {
                using var socket = await ConnectAsync(stop);
                var reading = DrainAsync(socket, stop);
                for (var i = 0; !reading.IsCompleted; i++)
                    await socket.SendAsync(messages[i % messages.Length], WebSocketMessageType.Binary, true, stop);
            },
            stop
        );

    /// <summary>Opens a silent connection every millisecond, and keeps the newest ones open.</summary>
    public async Task OpenConnectionsAsync(CancellationToken stop)
    {
        var open = new Queue<Socket>();
        await RepeatAsync(
            async () =>
            {
                open.Enqueue(await DialAsync(stop));
                Connections++;
                if (open.Count > MaxSilentConnections)
                    open.Dequeue().Dispose();
            },
            stop
        );
        foreach (var socket in open)
            socket.Dispose();
    }

    /// <summary>Begins a message of the largest size on each of many connections, and never ends it.</summary>
    public Task BeginMessagesAsync(int connections, CancellationToken stop)
    {
        var beginning = new byte[(1 << 20) - 1];
        return Task.WhenAll(Enumerable.Range(0, connections).Select(_ => RepeatAsync(BeginAsync, stop)));

        async Task BeginAsync()
        {
            using var socket = await ConnectAsync(stop);
            await socket.SendAsync(beginning, WebSocketMessageType.Binary, endOfMessage: false, stop);
            await DrainAsync(socket, stop);
        }
    }

    private static async Task RepeatAsync(Func<Task> attempt, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await Task.Delay(1, CancellationToken.None);
            try
            {
                await attempt();
            }
            catch (Exception e)
                when (e is WebSocketException or SocketException or IOException or OperationCanceledException)
            {
                // The replica has refused or closed the connection, as it should. The attacker tries again.
            }
        }
    }

    private static async Task DrainAsync(ClientWebSocket socket, CancellationToken stop)
    {
        var buffer = new byte[64 << 10];
        try
        {
            while ((await socket.ReceiveAsync(buffer.AsMemory(), stop)).MessageType != WebSocketMessageType.Close)
            {
                // The answers are ignored.
            }

            socket.Abort();
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException)
        {
            // The sender notices this too.
        }
    }

    private byte[] Frame(ReadOnlyMemory<byte>[] envelopes)
    {
        var message = new byte[envelopes.Sum(static envelope => LinkFrame.BytesOf(envelope.Length))];
        var writer = new WireWriter(message);
        foreach (var envelope in envelopes)
            LinkFrame.Write(ref writer, new(replica), envelope.Span);
        return message;
    }

    /// <summary>Connects from another loopback address than the honest callers.</summary>
    private async Task<Socket> DialAsync(CancellationToken stop)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(new IPAddress([127, 0, 0, 2]), 0));
            await socket.ConnectAsync(_port.Host, _port.Port, stop);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private async Task<ClientWebSocket> ConnectAsync(CancellationToken stop)
    {
        var socket = new ClientWebSocket();
        socket.Options.AddSubProtocol(LinkFrame.Subprotocol);
        using var handler = new SocketsHttpHandler
        {
            SslOptions = _tls,
            ConnectCallback = async (_, cancelled) => new NetworkStream(await DialAsync(cancelled), ownsSocket: true),
        };
        using var invoker = new HttpMessageInvoker(handler);
        await socket.ConnectAsync(_port, invoker, stop);
        return socket;
    }
}
