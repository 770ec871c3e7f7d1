using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Gateway;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>A client gives up a connection on which nothing arrives, and keeps one that is only slow or busy.</summary>
public sealed class DeadConnectionTests : IDisposable
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly ManualTime _time = new(); // the client's clock
    private readonly KeyPair _key = KeyPair.Create();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_waiting_call_succeeds_6_s_after_a_firewall_has_forgotten_its_connection(int endpoints)
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var firewall = new TcpProxy(port.Endpoint.Port);
        await using var connection = await ConnectAsync(firewall.Listen(), port.Replicas.Cluster, endpoints);
        await using var client = connection.CreateClient(_key);

        firewall.Forget();
        var call = client.SubmitAsync("op"u8.ToArray(), Cancelled);
        _time.Advance(6 * Second);

        var outcome = await call.InTime();
        Assert.Equal("done"u8, outcome.Result.Data.Span);
        Assert.Equal(1, port.Node.Executed);
    }

    [Fact]
    public async Task A_subscriber_does_not_wait_for_the_time_out_of_its_long_poll()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var firewall = new TcpProxy(port.Endpoint.Port);
        await using var connection = await ConnectAsync(firewall.Listen(), port.Replicas.Cluster);
        await using var client = connection.CreateClient(_key);

        firewall.Forget();
        var poll = client.For(port.Replicas.Cluster.Services[0]).WaitAsync("get"u8.ToArray(), Cancelled);
        _time.Advance(6 * Second);

        await poll.InTime();
        Assert.NotEqual(0, port.Node.Reads);
    }

    /// <summary>The port reads nothing for a minute, so the client's socket fills up, and no ping would get through.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_client_keeps_its_connection_to_a_silo_that_applies_backpressure()
    {
        await using var port = await PortUnderTest.StartAsync(static options =>
            options.MessageTimeout = options.IdleTimeout
        );
        port.Node.Answers = false;
        port.Node.OnCharged = static _ => TimeSpan.FromHours(1);
        await using var connection = await ConnectAsync(port.Endpoint.Port, port.Replicas.Cluster);
        var transport = (WebSocketClientTransport)connection.Transport;
        var primary = ReplicaSet.Empty.With(new(0));
        transport.Send(primary, port.Signer.SignSmall(1).Envelope, trace: default);
        await port.Counted.Reach("throttled", 1);
        var pump = transport.Connect()!;
        for (var filler = new byte[64 << 10]; pump.TryAdd(primary, filler); )
            await Task.Yield();

        for (var i = 0; i < 15; i++)
        {
            _time.Advance(4 * Second);
            await Poll.UntilAsync(() =>
            {
                port.Time.Advance(Second);
                return !transport.IsSilent;
            });
        }

        Assert.Same(pump, transport.Connect());
        Assert.NotEqual(0, pump.Bytes);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_client_keeps_a_connection_on_which_one_frame_takes_a_minute()
    {
        const int Parts = 15;
        const int PartBytes = 16 << 10;
        var accepted = new TaskCompletionSource<Socket>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var silo = await StartRawSiloAsync(accepted);
        using var replicas = new SignedReplicas();
        await using var connection = await ConnectAsync(new Uri(silo.Urls.Single()).Port, replicas.Cluster);
        var transport = (WebSocketClientTransport)connection.Transport;
        var pump = transport.Connect();
        var link = await accepted.Task.InTime();

        await link.SendAsync(new byte[] { 0x82, 127, 0, 0, 0, 0, 0, 0x10, 0, 0 }, Cancelled); // a binary frame of 1 MiB
        for (var i = 0; i < Parts; i++)
        {
            _time.Advance(4 * Second);
            await link.SendAsync(new byte[PartBytes], Cancelled);
            await Poll.UntilAsync(() => !transport.IsSilent);
        }

        Assert.Same(pump, transport.Connect());
    }

    /// <summary>The kernel of a paused silo accepts connections, and nothing else happens.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_paused_silo_gets_at_most_one_new_connection_in_5_s()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var pause = new TcpProxy(port.Endpoint.Port);
        await using var connection = await ConnectAsync(pause.Listen(), port.Replicas.Cluster);
        await using var client = connection.CreateClient(_key, new() { RequestTimeout = Timeout.InfiniteTimeSpan });
        var began = _time.GetTimestamp();

        pause.Hold();
        var call = client.SubmitAsync("op"u8.ToArray(), Cancelled);
        await Poll.UntilAsync(() =>
        {
            _time.Advance(Second);
            return pause.Accepted > 4;
        });
        pause.Heal();

        await call.InTime();
        Assert.True(_time.GetElapsedTime(began) >= 4 * 5 * Second);
        Assert.Equal(1, port.Node.Executed);
    }

    /// <summary>Also fails if a new version of Orleans keeps its socket in another field.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true, true, 3000)]
    [InlineData(true, false, 0)]
    [InlineData(false, false, 0)]
    public async Task Only_a_client_that_sends_through_Orleans_has_the_kernel_give_up_its_dead_connections(
        bool hasPbftClient,
        bool usesOrleans,
        int userTimeout
    )
    {
        Requires.Linux("TCP_USER_TIMEOUT");
        using var gateway = new TcpListener(IPAddress.Loopback, 0);
        gateway.Start();
        using var replicas = new SignedReplicas();
        var limits = new TaskCompletionSource<(int, object?)>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var host = new HostBuilder()
            .UseOrleansClient(orleans =>
            {
                orleans.UseStaticClustering((IPEndPoint)gateway.LocalEndpoint);
                orleans.Services.AddPbftSerializer();
                if (hasPbftClient)
                    orleans.Services.AddPbftClient(client =>
                    {
                        (client.Key, client.Cluster) = (_key, replicas.Cluster);
                        if (usesOrleans)
                            client.UseOrleans();
                        else
                            client.Endpoints = [new($"http://{gateway.LocalEndpoint}")];
                    });
                orleans.Configure<ClientConnectionOptions>(options =>
                    options.ConfigureConnection(connections =>
                        connections.Use(next =>
                            connection =>
                            {
                                limits.TrySetResult(LimitsOf(OrleansClientSockets.FindSocket(connection)!));
                                return next(connection);
                            }
                        )
                    )
                );
            })
            .Build();
        using var stop = new CancellationTokenSource();
        var starting = host.StartAsync(stop.Token);

        var (timeout, keepAliveSeconds) = await limits.Task.InTime();
        Assert.Equal((userTimeout, usesOrleans), (timeout, keepAliveSeconds is 1));

        await stop.CancelAsync();
        gateway.Stop();
        await Assert.ThrowsAnyAsync<Exception>(() => starting); // this gateway never answers

        static (int, object?) LimitsOf(Socket socket)
        {
            var userTimeout = new byte[sizeof(int)];
            socket.GetRawSocketOption((int)SocketOptionLevel.Tcp, 18, userTimeout);
            return (
                BitConverter.ToInt32(userTimeout),
                socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime)
            );
        }
    }

    public void Dispose() => _key.Dispose();

    /// <summary>Accepts one WebSocket, and hands over the socket below it.</summary>
    private static async Task<WebApplication> StartRawSiloAsync(TaskCompletionSource<Socket> accepted)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var silo = builder.Build();
        silo.UseWebSockets();
        silo.Run(async context =>
        {
            using var socket = await context.WebSockets.AcceptWebSocketAsync(LinkFrame.Subprotocol);
            accepted.SetResult(context.Features.Get<IConnectionSocketFeature>()!.Socket);
            await Task.Delay(Timeout.Infinite, context.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        });
        await silo.StartAsync(Cancelled);
        return silo;
    }

    /// <summary>Returns when the connection is open, and has been silent for one tick of its timer.</summary>
    private async Task<EpochFollower> ConnectAsync(int port, ClusterInfo cluster, int endpoints = 1)
    {
        var options = new PbftClientOptions
        {
            Endpoints = [.. Enumerable.Repeat(new Uri($"http://127.0.0.1:{port}"), endpoints)],
            Transport = new() { ReconnectAfter = TimeSpan.Zero },
        };
        var connection = new ClusterTarget(options).Connect(cluster, time: _time);
        var transport = (WebSocketClientTransport)connection.Transport;
        await Poll.UntilAsync(() => transport.Connect() is not null);
        await Poll.UntilAsync(() =>
        {
            _time.Advance(Second / 2);
            return transport.IsSilent;
        });
        return connection;
    }
}
