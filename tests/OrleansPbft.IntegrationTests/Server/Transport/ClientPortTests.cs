using System.Net;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>Real clients on a real port.</summary>
public sealed class ClientPortTests
{
    [Fact]
    public async Task A_clients_first_call_takes_one_request()
    {
        await using var port = await PortUnderTest.StartAsync();

        await port.AssertServesAsync();

        Assert.Equal(1, port.Counted["requests"]);
        await port.Counted.Reach("connections.closed/ByClient", 1);
        Assert.Empty(port.Node.Clients);
    }

    /// <summary>
    /// Many clients share one connection. A benchmark with 64 clients in one process does not need 64 sockets.
    /// </summary>
    [Fact]
    public async Task Many_clients_share_one_connection()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var connection = await port.Target.ConnectAsync(TestContext.Current.CancellationToken);
        var keys = Enumerable.Range(0, 16).Select(static _ => KeyPair.Create()).ToArray();
        var clients = keys.Select(key => connection.CreateClient(key, new() { SharesRequests = false })).ToArray();

        var outcomes = await Task.WhenAll(
                clients.SelectMany(client =>
                    Enumerable
                        .Range(0, 8)
                        .Select(_ => client.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken))
                )
            )
            .InTime();

        Assert.Equal(16 * 8, outcomes.Select(static outcome => outcome.Sequence).Distinct().Count());
        Assert.Equal(1, port.Counted["connections"]);
        foreach (var client in clients)
            await client.DisposeAsync();
        foreach (var key in keys)
            key.Dispose();
    }

    /// <summary>Two clients with one key. Each has its own session and gets its own answers.</summary>
    [Fact]
    public async Task Two_clients_with_one_key_do_not_disturb_each_other()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var connection = await port.Target.ConnectAsync(TestContext.Current.CancellationToken);
        using var key = KeyPair.Create();
        await using var one = connection.CreateClient(key, new() { SharesRequests = false });
        await using var other = connection.CreateClient(key, new() { SharesRequests = false });

        var outcomes = await Task.WhenAll(
                Enumerable
                    .Range(0, 10)
                    .Select(i =>
                        (i % 2 == 0 ? one : other).SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken)
                    )
            )
            .InTime();

        Assert.Equal(10, outcomes.Select(static outcome => outcome.Sequence).Distinct().Count());
    }

    /// <summary>
    /// The silo restarts with other keys, so it belongs to another cluster. The client reports that at once.
    /// </summary>
    [Fact]
    public async Task A_silo_that_serves_another_cluster_is_not_mistaken_for_the_old_one()
    {
        await using var port = await PortUnderTest.StartAsync();
        using var others = new SignedReplicas(firstSecret: 11);
        await using var connection = port.Target.Connect(others.Cluster);
        using var key = KeyPair.Create();
        await using var client = connection.CreateClient(key);

        var failure = await Assert.ThrowsAsync<PbftConnectionException>(() =>
            client.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken).InTime()
        );

        Assert.Contains("another cluster", failure.Message, StringComparison.Ordinal);
        Assert.False(failure.MayHaveExecuted);
        Assert.Equal(1, port.Counted["connections.refused/OtherCluster"]);
    }

    /// <summary>
    /// In access mode Listed, a client that is not listed is told so at once, not by a time-out. It does not disturb
    /// the others.
    /// </summary>
    [Fact]
    public async Task An_unlisted_client_is_refused_with_the_reason()
    {
        using var listed = KeyPair.Create();
        using var stranger = KeyPair.Create();
        await using var port = await PortUnderTest.StartAsync(access: ClientAccess.Listed([listed.PublicKey.ClientId]));
        await using var connection = await port.Target.ConnectAsync(TestContext.Current.CancellationToken);
        await using var known = connection.CreateClient(listed, PortUnderTest.Patient);
        await using var unknown = connection.CreateClient(stranger);

        var write = await Assert.ThrowsAsync<PbftNotListedException>(() =>
            unknown.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken).InTime()
        );
        var read = await Assert.ThrowsAsync<PbftNotListedException>(() =>
            unknown.QueryAsync("get"u8.ToArray(), TestContext.Current.CancellationToken).InTime()
        );

        Assert.Contains(stranger.PublicKey.ClientId.ToString(), write.Message, StringComparison.Ordinal);
        Assert.Contains("keys allow", read.Message, StringComparison.Ordinal);
        await port.Counted.Reach("envelopes.rejected/ClientNotAllowed", 2); // counted after the reply is sent
        var written = await known.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken).InTime();
        var answer = await known.QueryAsync("get"u8.ToArray(), TestContext.Current.CancellationToken).InTime();
        Assert.Equal("done"u8, written.Result.Data.Span);
        Assert.Equal("read"u8, answer.Result.Data.Span);
    }

    /// <summary>
    /// Each replica has its own session keys. So the port's verification of a message counts only for the replica whose
    /// keys it used.
    /// </summary>
    [Fact]
    public async Task The_port_verifies_a_read_for_all_replicas_only_for_the_first_replica()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var connection = await port.Target.ConnectAsync(TestContext.Current.CancellationToken);
        using var key = KeyPair.Create();
        await using var client = connection.CreateClient(key, PortUnderTest.Patient);

        await client.QueryAsync("get"u8.ToArray(), TestContext.Current.CancellationToken).InTime();

        var (to, message) = Assert.Single(port.Node.Opened);
        Assert.Equal(new ReplicaId(0), to);
        Assert.Equal(client.Id, Assert.IsType<Read>(message).Client);
    }

    /// <summary>A client reopens a lost connection, and sends the requests in flight again.</summary>
    [Fact]
    public async Task A_client_reconnects_and_sends_its_request_again()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var connection = await port.Target.ConnectAsync(TestContext.Current.CancellationToken);
        using var key = KeyPair.Create();
        await using var client = connection.CreateClient(key, PortUnderTest.Patient);
        await client.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken).InTime();
        while (port.Node.Delivered.Reader.TryRead(out _)) { }

        port.Node.Answers = false;
        var task = client.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken);
        var (_, first) = await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        port.Node.Answers = true;
        port.Time.Advance(TimeSpan.FromMinutes(6)); // idle for too long, so the port closes the connection

        await task.InTime();
        var (_, again) = await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        Assert.Equal(first.Id, again.Id);
        Assert.True(first.Envelope.Span.SequenceEqual(again.Envelope.Span));
        await port.Counted.Reach("connections.closed/Idle", 1);
        Assert.Equal(1, port.Counted["connections.closed/Idle"]);
    }

    /// <summary>
    /// Clients share a connection. If the observer of one client throws, neither the connection nor the calls of the
    /// other clients end.
    /// </summary>
    [Fact]
    public async Task An_observer_that_throws_does_not_end_a_shared_connection()
    {
        await using var port = await PortUnderTest.StartAsync();
        var time = new ManualTime();
        await using var connection = port.Target.Connect(port.Replicas.Cluster, time: time);
        using KeyPair key = KeyPair.Create(),
            otherKey = KeyPair.Create();
        var thrower = new Thrower();
        var timeout = TimeSpan.FromSeconds(10);
        await using var client = connection.CreateClient(key, new() { Observer = thrower, RequestTimeout = timeout });
        await using var other = connection.CreateClient(otherKey);

        var call = client.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken);
        await thrower.HasThrown.Task.InTime();
        time.Advance(timeout);

        var failure = await Assert.ThrowsAsync<PbftTimeoutException>(() => call.InTime());
        Assert.IsType<NotSupportedException>(failure.InnerException); // the caller learns the reason
        await other.SubmitAsync("op"u8.ToArray(), TestContext.Current.CancellationToken).InTime();
        Assert.Equal(1, port.Counted["connections"]);
    }

    /// <summary>A silo that stops says good-bye to all clients, and does not wait for them.</summary>
    [Fact]
    public async Task A_stopping_silo_closes_its_connections_gracefully()
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();
        await PortUnderTest.SendAsync(socket, port.RequestFrame(1));
        await port.Counted.Reach("requests", 1);

        var stop = port.StopAsync();
        var status = await PortUnderTest.ReadToCloseAsync(socket);

        await stop;
        Assert.Equal(WebSocketCloseStatus.EndpointUnavailable, status);
        Assert.Equal(1, port.Counted["connections.closed/Shutdown"]);
    }

    [Theory]
    [InlineData(
        "cluster=00000000000000000000000000000000",
        null,
        null,
        HttpStatusCode.MisdirectedRequest,
        "OtherCluster"
    )]
    [InlineData("", "other.protocol", null, HttpStatusCode.BadRequest, "OtherProtocol")]
    [InlineData("", "orleans-pbft.client.v2", null, HttpStatusCode.BadRequest, "OtherProtocol")]
    [InlineData("", null, "http://evil.example", HttpStatusCode.Forbidden, "OtherOrigin")]
    public async Task A_handshake_that_is_not_meant_for_this_port_is_refused(
        string query,
        string? protocol,
        string? origin,
        HttpStatusCode expected,
        string reason
    )
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = new ClientWebSocket();
        socket.Options.CollectHttpResponseDetails = true;
        socket.Options.AddSubProtocol(protocol ?? LinkFrame.Subprotocol);
        if (origin is not null)
            socket.Options.SetRequestHeader("Origin", origin);
        var address = new UriBuilder(new Uri(port.Endpoint, LinkFrame.ClientPath)) { Scheme = "ws", Query = query }.Uri;

        await Assert.ThrowsAsync<WebSocketException>(() =>
            socket.ConnectAsync(address, TestContext.Current.CancellationToken).InTime()
        );

        Assert.Equal(expected, socket.HttpStatusCode);
        Assert.Equal(1, port.Counted[$"connections.refused/{reason}"]);
        await port.AssertServesAsync();
    }

    [Fact]
    public async Task A_client_explains_that_a_silo_refuses_its_subprotocol()
    {
        using var replicas = new SignedReplicas();
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var silo = builder.Build();
        silo.Run(TypedResults.BadRequest().ExecuteAsync);
        await silo.StartAsync(TestContext.Current.CancellationToken);
        await using var transport = new WebSocketClientTransport(
            new(silo.Urls.Single()),
            replicas.Cluster,
            new() { ConnectTimeout = SafetyNet.Limit }
        );

        transport.Connect();

        await Poll.UntilAsync(() => transport.Problem is not null);
        Assert.Contains("incompatible release", transport.Problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_plain_HTTP_request_is_refused_with_an_explanation()
    {
        await using var port = await PortUnderTest.StartAsync();
        using var http = new HttpClient();

        using var response = await http.GetAsync(
                new Uri(port.Endpoint, LinkFrame.ClientPath),
                TestContext.Current.CancellationToken
            )
            .InTime();

        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        Assert.Equal("application/problem+json", response.Content.Headers.ContentType?.MediaType);
    }

    private sealed class Thrower : IClientObserver
    {
        private int _replies;

        /// <summary>
        /// Completes at the second reply. By then the client has handled the exception from the first one.
        /// </summary>
        public TaskCompletionSource HasThrown { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void OnSent(RequestId request, ReplicaSet to) { }

        public void OnReply(Reply reply)
        {
            if (++_replies == 2)
                HasThrown.SetResult();
            throw new NotSupportedException();
        }

        public void OnRejected(RequestId request, RejectReason reason) { }
    }
}
