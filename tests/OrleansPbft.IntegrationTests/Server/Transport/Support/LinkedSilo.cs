using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Threading.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>The links of one replica on a real Kestrel with TLS. It keeps what it receives for the test.</summary>
internal sealed class LinkedSilo : IPeerInbox, IAsyncDisposable
{
    private readonly Channel<(ReplicaId From, byte[] Envelope, string? Trace)> _received = Channel.CreateUnbounded<(
        ReplicaId,
        byte[],
        string?
    )>();
    private readonly WebApplication _app;
    private readonly TaskCompletionSource<ReplicaId> _gone = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly PollingThread? _thread;
    private volatile bool _isFull;

    private LinkedSilo(LinkIdentity self, Action<ReplicaLinkOptions>? configure, int maxStrangers, bool isPolled)
    {
        _thread = isPolled ? new() : null;
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.Logging.AddProvider(Log);
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, self.Addresses[self.Replica.Index].Port, listen =>
                listen.UsePbftTls(() => self.Certificate, maxStrangers)
            )
        );
        builder.Services.AddPbftTlsTransport();
        builder.Services.AddPbftReplicaLinks().Configure<ReplicaLinkOptions>(options => configure?.Invoke(options));
        _app = builder.Build();
        _app.MapPbftReplicaLinks();
        _app.MapPost("/echo", EchoAsync);
        Counted = new(_app.Services.GetRequiredService<IMeterFactory>());
    }

    public CapturedLog Log { get; } = new();

    public CountedMeasurements Counted { get; }

    public ReplicaLinks Links => _app.Services.GetRequiredService<ReplicaLinks>();

    public ReverseConnections Reverse => _app.Services.GetRequiredService<ReverseConnections>();

    public SocketPoller? Poller => _thread?.Poller;

    /// <summary>True once an envelope was delivered on the thread of <see cref="Poller"/>.</summary>
    public bool HasPolled { get; private set; }

    public bool IsAnyGone => _gone.Task.IsCompleted;

    public Task<ReplicaId> GoneAsync() => _gone.Task.InTime();

    /// <summary>The peers whose waiting envelopes were to be dropped.</summary>
    public System.Collections.Concurrent.ConcurrentQueue<ReplicaId> Forgotten { get; } = [];

    /// <summary>Whether the replica has no room for more envelopes of its peers.</summary>
    public bool IsFull
    {
        get => _isFull;
        set => _isFull = value;
    }

    public static async Task<LinkedSilo> StartAsync(
        LinkIdentity self,
        Action<ReplicaLinkOptions>? configure = null,
        int maxStrangers = 2048,
        bool isPolled = true,
        bool isEntered = true
    )
    {
        var silo = new LinkedSilo(
            self,
            options =>
            {
                options.ReconnectAfter = TimeSpan.FromMilliseconds(20);
                options.MaxReconnectAfter = TimeSpan.FromMilliseconds(100);
                configure?.Invoke(options);
            },
            maxStrangers,
            isPolled
        );
        if (isEntered)
            silo.Enter(self);
        await silo._app.StartAsync(TestContext.Current.CancellationToken).InTime();
        return silo;
    }

    /// <summary>Opens a WebSocket at a silo's TLS port, by default as a client.</summary>
    public static async Task<ClientWebSocket> OpenWebSocketAsync(
        LinkIdentity silo,
        X509Certificate2? certificate,
        string subprotocol = LinkFrame.Subprotocol,
        string path = LinkFrame.ClientPath
    )
    {
        var socket = new ClientWebSocket();
        socket.Options.CollectHttpResponseDetails = true;
        socket.Options.AddSubProtocol(subprotocol);
        var pin = silo.Membership.Identities[silo.Replica.Index];
        using var handler = new PinnedTls(pin, "the silo", certificate).CreateHandler(SafetyNet.Limit);
        using var invoker = new HttpMessageInvoker(handler);
        var address = $"wss://{silo.Addresses[silo.Replica.Index]}{path}";
        await socket.ConnectAsync(new(address), invoker, TestContext.Current.CancellationToken).InTime();
        return socket;
    }

    /// <summary>Creates the dialer of this silo, as the silo of a member.</summary>
    public MemberDialer DialerOf(string member) =>
        ActivatorUtilities.CreateInstance<MemberDialer>(_app.Services, member);

    public void Enter(LinkIdentity self) => Links.Connect(Links.Create(self, this));

    /// <summary>Waits for a state that no event reports.</summary>
    public async Task UntilAsync(Func<ReplicaLinks, bool> condition)
    {
        using var limit = new CancellationTokenSource(SafetyNet.Limit);
        while (!condition(Links))
            await Task.Delay(1, limit.Token);
    }

    public bool HasRoom(ReplicaId from) => !_isFull;

    public void OnGone(ReplicaId peer) => _gone.TrySetResult(peer);

    public void Forget(ReplicaId from) => Forgotten.Enqueue(from);

    public void Deliver(ReplicaId from, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        if (_thread?.IsCurrent == true)
            HasPolled = true;
        _received.Writer.TryWrite((from, envelope.ToArray(), trace.ToTraceParent()));
    }

    public Task<(ReplicaId From, byte[] Envelope, string? Trace)> NextAsync() =>
        _received.Reader.ReadAsync(TestContext.Current.CancellationToken).AsTask().InTime();

    public bool TryNext(out byte[] envelope)
    {
        var any = _received.Reader.TryRead(out var next);
        envelope = next.Envelope;
        return any;
    }

    public Task StopAsync() => _app.StopAsync(CancellationToken.None).InTime();

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        _thread?.Dispose();
        Counted.Dispose();
    }

    /// <summary>Answers with the request's body, and names the client whose key the connection has proven.</summary>
    private static async Task EchoAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body, context.RequestAborted);
        context.Response.Headers["Caller"] = $"{Caller.Of(context).Client}";
        await context.Response.Body.WriteAsync(body.ToArray(), context.RequestAborted);
    }
}
