using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Services;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// A client or a peer that floods with what no correct one sends. It prepares all messages before it begins, so that
/// its own work is not measured.
/// </summary>
internal sealed class Attacker(ClusterInfo cluster, Uri clientPort, X509Certificate2? certificate)
{
    private const int Prepared = 20_000;
    private const int PerMessage = 64;

    private static readonly byte[] Put = KeyValueOperation.Put("flood", new byte[16]);

    private readonly WireLimits _limits = new(cluster.Options);

    /// <summary>Random bytes.</summary>
    public Func<CancellationToken, Task> Garbage()
    {
        var bytes = new byte[64 << 10];
        new Random(1).NextBytes(bytes);
        return stop => AgainAsync([bytes], stop);
    }

    /// <summary>Requests with invalid signatures.</summary>
    public Func<CancellationToken, Task> Signatures(KeyPair key)
    {
        var signer = new ClientSigner(cluster.Id, key, _limits);
        var session = NewSession();
        var envelopes = Enumerable
            .Range(1, 512)
            .Select(i =>
            {
                var envelope = signer.SignRequest(session, i, [Put]).Envelope.ToArray();
                envelope[^1] ^= 1;
                return (ReadOnlyMemory<byte>)envelope;
            });
        var messages = Pack(envelopes, to: 0);
        return stop => AgainAsync(messages, stop);
    }

    /// <summary>Different valid requests at full speed, and then all of them again.</summary>
    public Func<CancellationToken, Task> Requests(KeyPair key)
    {
        var signer = new ClientSigner(cluster.Id, key, _limits);
        var session = NewSession();
        var messages = Pack(
            Enumerable.Range(1, Prepared).Select(i => signer.SignRequest(session, i, [Put]).Envelope),
            to: 0
        );
        return stop => AgainAsync(messages, stop);
    }

    /// <summary>
    /// Valid requests that are beyond their session's window, over many connections. There are so many that each has to
    /// be verified.
    /// </summary>
    public Func<CancellationToken, Task> Verifications(KeyPair key)
    {
        var signer = new ClientSigner(cluster.Id, key, _limits);
        var session = NewSession();
        var messages = Pack(
            Enumerable.Range(1, 10 * Prepared).Select(i => signer.SignRequest(session, Prepared + i, [Put]).Envelope),
            to: 0
        );
        return stop => Task.WhenAll(messages.Chunk(4).Select(own => AgainAsync(own, stop)));
    }

    /// <summary>Valid requests, each of which begins a new session.</summary>
    public Func<CancellationToken, Task> Sessions(KeyPair key)
    {
        var signer = new ClientSigner(cluster.Id, key, _limits);
        var messages = Pack(
            Enumerable.Range(1, Prepared).Select(i => signer.SignRequest(NewSession(), 1, [Put]).Envelope),
            to: 0
        );
        return stop => AgainAsync(messages, stop);
    }

    /// <summary>
    /// Opens one silent connection after another, and keeps the last few thousand. All come from one address, which
    /// differs from that of the honest clients.
    /// </summary>
    public Func<CancellationToken, Task> Connections() =>
        stop =>
            Task.Run(
                async () =>
                {
                    const int MaxOpen = 4000;
                    var open = new Queue<Socket>();
                    while (!stop.IsCancellationRequested)
                    {
                        try
                        {
                            open.Enqueue(await DialAsync(clientPort, stop));
                        }
                        catch (Exception e) when (e is SocketException or OperationCanceledException)
                        {
                            await Task.Delay(1, CancellationToken.None); // no port is free, or the attack is over
                        }

                        if (open.Count > MaxOpen)
                            open.Dequeue().Dispose();
                    }

                    foreach (var socket in open)
                        socket.Dispose();
                },
                CancellationToken.None
            );

    /// <summary>Large messages over many connections. None of the messages ever ends.</summary>
    public Func<CancellationToken, Task> Messages() =>
        stop =>
            Task.WhenAll(
                Enumerable
                    .Range(0, 512)
                    .Select(async _ =>
                    {
                        while (!stop.IsCancellationRequested)
                        {
                            try
                            {
                                using var socket = await ConnectAsync(stop);
                                await socket.SendAsync(
                                    new byte[(1 << 20) - 1],
                                    WebSocketMessageType.Binary,
                                    endOfMessage: false,
                                    stop
                                );
                                await DrainAsync(socket, stop);
                            }
                            catch (Exception e)
                                when (e is WebSocketException or OperationCanceledException or IOException)
                            {
                                await Task.Delay(1, CancellationToken.None);
                            }
                        }
                    })
            );

    /// <summary>
    /// Sends garbage, bad signatures, or valid but useless votes over a peer's link, in this replica's name.
    /// </summary>
    /// <param name="what"><c>garbage</c>, <c>signatures</c> or <c>votes</c>.</param>
    /// <param name="key">The replica's key.</param>
    /// <param name="self">The replica.</param>
    /// <param name="addresses">The addresses of all replicas.</param>
    public Func<CancellationToken, Task> Peer(
        string what,
        KeyPair key,
        ReplicaId self,
        IReadOnlyList<ReplicaAddress> addresses
    )
    {
        var signer = new ReplicaSigner(cluster.Id, self, key);
        var envelopes = Enumerable
            .Range(1, what == "votes" ? Prepared : 512)
            .Select(i =>
            {
                var envelope = signer.Sign(
                    new Vote(
                        VotePhase.Prepare,
                        View.Initial,
                        new(1 + (i % 100)),
                        Digest.Of(BitConverter.GetBytes(i)),
                        self
                    )
                );
                if (what == "signatures")
                    envelope[^1] ^= 1;
                return (ReadOnlyMemory<byte>)envelope;
            })
            .ToArray();
        return stop =>
            Task.WhenAll(
                addresses.Select(
                    (address, to) =>
                    {
                        if (to == self.Index)
                            return Task.CompletedTask;
                        var query = $"cluster={cluster.Id}&epoch={cluster.Epoch}&from={self.Index}&to={to}";
                        var messages = what == "garbage" ? [new byte[64 << 10]] : Pack(envelopes, to);
                        return AgainAsPeerAsync(address, query, messages, stop);
                    }
                )
            );
    }

    /// <summary>A session that lasts almost as long as replicas allow, so that it outlives the attack.</summary>
    private static SessionId NewSession() =>
        SessionId.Create(
            new(DateTimeOffset.UtcNow.AddMinutes(9).ToUnixTimeMilliseconds() * 1000),
            Random.Shared.Next()
        );

    private static byte[][] Pack(IEnumerable<ReadOnlyMemory<byte>> envelopes, int to) =>
        [
            .. envelopes
                .Chunk(PerMessage)
                .Select(chunk =>
                {
                    var message = new byte[chunk.Sum(static envelope => LinkFrame.BytesOf(envelope.Length))];
                    var writer = new WireWriter(message);
                    foreach (var envelope in chunk)
                        LinkFrame.Write(ref writer, new(to), envelope.Span);
                    return message;
                }),
        ];

    /// <summary>Sends messages again and again. If it is disconnected, it connects again at once.</summary>
    private async Task AgainAsync(byte[][] messages, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                using var socket = await ConnectAsync(stop);
                var reading = DrainAsync(socket, stop);
                for (var i = 0; !stop.IsCancellationRequested && socket.State == WebSocketState.Open; i++)
                {
                    await socket.SendAsync(
                        messages[i % messages.Length],
                        WebSocketMessageType.Binary,
                        endOfMessage: true,
                        stop
                    );
                }

                socket.Abort();
                await reading;
            }
            catch (Exception e) when (e is WebSocketException or OperationCanceledException or IOException)
            {
                await Task.Delay(1, CancellationToken.None); // disconnected or refused: it tries again at once
            }
        }
    }

    /// <summary>The same as <see cref="AgainAsync"/>, on a link between replicas.</summary>
    private async Task AgainAsPeerAsync(ReplicaAddress peer, string query, byte[][] messages, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await using var tcp = new NetworkStream(await DialAsync(new($"https://{peer}"), stop), true);
                await using var tls = new SslStream(tcp);
                await tls.AuthenticateAsClientAsync(TlsOptions(), stop);
                if ((await ReplicaProtocol.GreetAsync(tls, peer, query, stop)).Refusal is not null)
                    continue;
                var reading = tls.CopyToAsync(Stream.Null, stop); // ends when the peer closes the link
                for (var i = 0; !reading.IsCompleted; i++)
                    await tls.WriteAsync(messages[i % messages.Length], stop);
            }
            catch (Exception e) when (e is OperationCanceledException || LinkConnection.IsFailure(e))
            {
                await Task.Delay(1, CancellationToken.None); // disconnected: it tries again at once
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

    /// <summary>Connects from a separate address if the silo is on this machine.</summary>
    private static async Task<Socket> DialAsync(Uri address, CancellationToken stop)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (address.IsLoopback)
                socket.Bind(new IPEndPoint(new IPAddress([127, 0, 0, 2]), 0));
            await socket.ConnectAsync(address.Host, address.Port, stop);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private SslClientAuthenticationOptions TlsOptions() =>
        new()
        {
            // An attacker accepts any server.
            RemoteCertificateValidationCallback = static (_, shown, _, _) => shown is not null,
            ClientCertificateContext = certificate is null
                ? null
                : SslStreamCertificateContext.Create(certificate, null, offline: true),
        };

    private async Task<ClientWebSocket> ConnectAsync(CancellationToken stop)
    {
        var socket = new ClientWebSocket();
        socket.Options.AddSubProtocol(LinkFrame.Subprotocol);
        using var handler = new SocketsHttpHandler
        {
            SslOptions = TlsOptions(),
            ConnectCallback = async (_, cancelled) =>
                new NetworkStream(await DialAsync(clientPort, cancelled), ownsSocket: true),
        };
        using var invoker = new HttpMessageInvoker(handler);
        await socket.ConnectAsync(clientPort, invoker, stop);
        return socket;
    }
}
