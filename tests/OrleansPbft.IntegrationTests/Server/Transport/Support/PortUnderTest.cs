using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// A real client port on a real Kestrel, on its own loopback port. The test controls its clock, and its node is a
/// <see cref="FakeNode"/>.
/// </summary>
internal sealed class PortUnderTest : IAsyncDisposable
{
    private readonly WebApplication _app;
    private readonly KeyPair _key = SignedReplicas.KeyOf(101);

    private PortUnderTest(WebApplication app, SignedReplicas replicas, FakeNode node, ManualTime time)
    {
        _app = app;
        Replicas = replicas;
        Node = node;
        Time = time;
        Counted = new(app.Services.GetRequiredService<IMeterFactory>());
        Endpoint = new(app.Urls.First());
        Signer = new(replicas.Cluster.Id, _key, new WireLimits(replicas.Options));
    }

    public Uri Endpoint { get; }

    /// <summary>For a client that keeps its connection, although this port sends no keep-alives while its clock stands.</summary>
    public ClusterTarget Target =>
        new(
            new()
            {
                Endpoints = [new(Endpoint.AbsoluteUri)],
                Transport = new() { MaxSilence = TimeSpan.FromHours(1) },
            }
        );

    public SignedReplicas Replicas { get; }

    public FakeNode Node { get; }

    public ManualTime Time { get; }

    public CountedMeasurements Counted { get; }

    /// <summary>Authenticates requests of the client whose secret is 101.</summary>
    public ClientSigner Signer { get; }

    public ClientPort Port => _app.Services.GetRequiredService<ClientPort>();

    public static async Task<PortUnderTest> StartAsync(
        Action<ClientPortOptions>? configure = null,
        ClientAccess? access = null,
        int? only = null,
        int maxConnections = 2048,
        long? maxBytes = null
    )
    {
        var replicas = new SignedReplicas();
        var node = new FakeNode(replicas, access, only);
        var time = new ManualTime();
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.ConfigureEndpointDefaults(endpoint =>
                endpoint.Use(new ConnectionGuard(endpoint.ApplicationServices, maxConnections, maxBytes).AroundPlain)
            )
        );
        builder.Services.AddSingleton<TimeProvider>(time);
        builder.Services.AddSingleton<IClientGateway>(node);
        builder.Services.AddPbftClientPort().Configure<ClientPortOptions>(options => configure?.Invoke(options));
        var app = builder.Build();
        app.MapPbftClientPort();
        app.MapGet(ClusterInfo.Path, () => Results.Text(replicas.Cluster.ToJson(), "application/json"));
        await app.StartAsync(TestContext.Current.CancellationToken);
        return new(app, replicas, node, time);
    }

    /// <summary>A raw connection, for things that a real client never does.</summary>
    /// <param name="configure">Sets options that a real client does not have.</param>
    /// <param name="query">The query of the address.</param>
    /// <param name="from">The last part of the address 127.0.0.x from which it connects.</param>
    public async Task<ClientWebSocket> ConnectAsync(
        Action<ClientWebSocketOptions>? configure = null,
        string query = "",
        int from = 1
    )
    {
        Requires.LoopbackAddress(from); // in the callback below, the skip would become a connection error
        var socket = new ClientWebSocket();
        socket.Options.CollectHttpResponseDetails = true;
        socket.Options.AddSubProtocol(LinkFrame.Subprotocol);
        configure?.Invoke(socket.Options);
        var address = new UriBuilder(new Uri(Endpoint, LinkFrame.ClientPath)) { Scheme = "ws", Query = query }.Uri;
        using var handler = new SocketsHttpHandler
        {
            ConnectCallback = (_, cancelled) => DialAsync(Endpoint.Port, from, cancelled),
        };
        using var invoker = new HttpMessageInvoker(handler);
        await socket.ConnectAsync(address, invoker, TestContext.Current.CancellationToken).InTime();
        return socket;
    }

    /// <summary>Opens a TCP connection to a port of this machine, from one of its many loopback addresses.</summary>
    public static async ValueTask<Stream> DialAsync(int port, int from, CancellationToken cancelled)
    {
        Requires.LoopbackAddress(from);
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(new IPAddress([127, 0, 0, (byte)from]), 0));
        await socket.ConnectAsync(IPAddress.Loopback, port, cancelled);
        return new NetworkStream(socket, ownsSocket: true);
    }

    /// <summary>The frame that carries an envelope to a replica.</summary>
    public static byte[] Frame(ReadOnlyMemory<byte> envelope, int to = 0)
    {
        var frame = new byte[LinkFrame.BytesOf(envelope.Length)];
        var writer = new WireWriter(frame);
        LinkFrame.Write(ref writer, new(to), envelope.Span);
        return frame;
    }

    public static Task SendAsync(
        WebSocket socket,
        ReadOnlyMemory<byte> message,
        WebSocketMessageType type = WebSocketMessageType.Binary,
        bool end = true
    ) => socket.SendAsync(message, type, end, TestContext.Current.CancellationToken).AsTask().InTime();

    /// <summary>A frame with a new authentic request.</summary>
    public byte[] RequestFrame(long number) => Frame(Signer.SignSmall(number).Envelope);

    /// <summary>Reads until the silo's good-bye, answers it, and returns its status.</summary>
    public static async Task<WebSocketCloseStatus?> ReadToCloseAsync(WebSocket socket)
    {
        var buffer = new byte[1 << 16];
        while (
            (await socket.ReceiveAsync(buffer, TestContext.Current.CancellationToken).InTime()).MessageType
            != WebSocketMessageType.Close
        ) { }

        await socket
            .CloseOutputAsync(WebSocketCloseStatus.NormalClosure, "", TestContext.Current.CancellationToken)
            .InTime();
        return socket.CloseStatus;
    }

    /// <summary>Checks that the port still serves others: an operation of a real client is executed.</summary>
    public async Task AssertServesAsync()
    {
        using var key = KeyPair.Create();
        await using var connection = await Target.ConnectAsync(TestContext.Current.CancellationToken);
        await using var client = connection.CreateClient(key, Patient);
        var outcome = await client.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken).InTime();
        Assert.Equal("done"u8, outcome.Result.Data.Span);
    }

    /// <summary>Options with which a slow machine does not make a client order its read.</summary>
    public static PbftClientOptions Patient =>
        new()
        {
            RequestTimeout = SafetyNet.Limit,
            RetransmitAfter = SafetyNet.Limit / 4,
            MaxRetransmitAfter = SafetyNet.Limit / 4,
        };

    /// <summary>Checks that a real client can read.</summary>
    public async Task AssertServesReadsAsync()
    {
        using var key = KeyPair.Create();
        await using var connection = await Target.ConnectAsync(TestContext.Current.CancellationToken);
        await using var client = connection.CreateClient(key, Patient);
        var read = await client.QueryAsync("get"u8.ToArray(), TestContext.Current.CancellationToken).InTime();
        Assert.Equal("read"u8, read.Result.Data.Span);
    }

    public Task StopAsync() => _app.StopAsync(CancellationToken.None).InTime();

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        Counted.Dispose();
        Replicas.Dispose();
        _key.Dispose();
    }
}
