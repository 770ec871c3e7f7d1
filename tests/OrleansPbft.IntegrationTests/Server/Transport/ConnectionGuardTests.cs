using System.Net.Security;
using System.Net.WebSockets;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// Unauthenticated callers ("strangers") can exhaust their own connection limit, but not that of peers.
/// </summary>
public sealed class ConnectionGuardTests : IDisposable
{
    private readonly LinkedCluster _cluster = new();
    private readonly List<IDisposable> _open = [];

    /// <summary>At the strangers' connection limit, a new stranger displaces another stranger, never a peer.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Strangers_cannot_displace_a_peer()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self, maxStrangers: 3);
        var strangers = new List<SslStream>();
        for (var i = 0; i < 4; i++)
        {
            strangers.Add(await StrangerAsync(self));
            Assert.False(await IsDisconnectedAsync(strangers[i]));
        }

        Assert.True(await IsDisconnectedAsync(strangers[0]));
        Assert.False(await IsDisconnectedAsync(strangers[1]));
        using var link = await RawLink.DialAsync(self, _cluster.IdentityOf(1).Certificate);

        await link.SendAsync(PortUnderTest.Frame(new byte[] { 5 }));
        Assert.Equal([5], (await zero.NextAsync()).Envelope);
    }

    /// <summary>
    /// Unfinished handshakes keep nobody out. In a flood of them, each displaces another one of the flood, not a slow
    /// handshake from another address.
    /// </summary>
    [Fact]
    public async Task Unfinished_handshakes_do_not_block_other_connections()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        var slow = await ConnectAsync(self);
        var flood = new List<Stream>();
        for (var i = 0; i <= ConnectionGuard.MaxHandshakes; i++)
            flood.Add(await ConnectAsync(self, from: 2));

        Assert.True(await await Task.WhenAny(flood.Select(IsDisconnectedAsync)));
        Assert.False(await IsDisconnectedAsync(await AuthenticateAsync(slow, certificateOf: null)));
        using var link = await RawLink.DialAsync(self, _cluster.IdentityOf(1).Certificate);

        await link.SendAsync(PortUnderTest.Frame(new byte[] { 5 }));
        Assert.Equal([5], (await zero.NextAsync()).Envelope);
    }

    /// <summary>
    /// A peer may be faulty, or share its address with strangers. A flood of handshakes from its address keeps nobody
    /// out either.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Handshakes_from_the_address_of_a_peer_do_not_block_other_connections()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        Assert.False(await IsDisconnectedAsync(await StrangerAsync(self, certificateOf: 1)));
        var flood = new List<Stream>();
        for (var i = 0; i < ConnectionGuard.MaxHandshakes; i++)
            flood.Add(await ConnectAsync(self));

        Assert.False(
            await IsDisconnectedAsync(await AuthenticateAsync(await ConnectAsync(self, from: 2), certificateOf: null))
        );
        Assert.True(await await Task.WhenAny(flood.Select(IsDisconnectedAsync)));
    }

    /// <summary>
    /// Each peer has a small connection limit of its own. Connections that were lost unnoticed do not keep the peer
    /// out.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_peer_has_no_more_than_a_few_connections()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        var peers = new List<SslStream>();
        for (var i = 0; i <= ConnectionGuard.MaxPerPeer; i++)
        {
            peers.Add(await StrangerAsync(self, certificateOf: 1));
            Assert.False(await IsDisconnectedAsync(peers[i]));
        }

        Assert.True(await IsDisconnectedAsync(peers[0]));
        Assert.False(await IsDisconnectedAsync(peers[1]));
    }

    /// <summary>
    /// A stranger without a peer's key can claim the peer's name and is refused. But the operator does not see that as
    /// a refusal of the peer.
    /// </summary>
    [Fact]
    public async Task A_refusal_is_reported_for_a_peer_only_if_it_proved_its_key()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);

        Assert.Equal("NoCertificate", await RawLink.RefusalAsync(self, certificate: null, from: 2));
        Assert.Null(RefusalOf(2));
        await RawLink.RefusalAsync(self, _cluster.IdentityOf(2).Certificate, query: "cluster=another&from=2&to=0");
        Assert.Contains("belongs to another cluster", RefusalOf(2), StringComparison.Ordinal);

        string? RefusalOf(int peer) => zero.Links.GetStatus().Single(link => link.Peer == peer).Refusal;
    }

    /// <summary>
    /// Backups in a federation mostly just send replies. A connection that receives replies is not idle, even if its
    /// client sends its requests to another silo.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_stranger_cannot_displace_clients_that_receive_replies()
    {
        var self = _cluster.IdentityOf(0);
        var time = new ManualTime();
        await using var port = await FederatedPort.StartAsync(
            _cluster,
            replica: 0,
            ClientAccess.Listed([.. new[] { 2, 3 }.Select(key => _cluster.Keys[key].PublicKey.ClientId)]),
            time: time,
            maxConnections: 2
        );
        using var one = await ClientAsync(self, keyOf: 2);
        using var two = await ClientAsync(self, keyOf: 3);
        await port.Counted.Reach("connections", 2);
        time.Advance(ConnectionLimiter.BusyTime);
        await HearAsync(one, keyOf: 2);
        await HearAsync(two, keyOf: 3);

        Assert.True(await IsDisconnectedAsync(await StrangerAsync(self)));

        await HearAsync(one, keyOf: 2);
        await HearAsync(two, keyOf: 3);

        async Task HearAsync(WebSocket client, int keyOf)
        {
            port.Node.Send(_cluster.Keys[keyOf].PublicKey.ClientId, from: 0, new byte[] { 42 });
            var bytes = new byte[100];
            while (!bytes.Contains((byte)42)) // skips keep-alives
            {
                Assert.Equal(
                    WebSocketMessageType.Binary,
                    (await client.ReceiveAsync(bytes, TestContext.Current.CancellationToken).InTime()).MessageType
                );
            }
        }
    }

    /// <summary>
    /// If anybody may be a client, having a key proves nothing. A client with many connections keeps nobody out, with a
    /// key or without.
    /// </summary>
    [Fact]
    public async Task A_client_with_many_connections_does_not_block_other_clients()
    {
        var self = _cluster.IdentityOf(0);
        await using var port = await FederatedPort.StartAsync(_cluster, replica: 0, maxConnections: 3);
        for (var i = 0; i < 3; i++)
            _open.Add(await ClientAsync(self, keyOf: 3));

        Assert.False(
            await IsDisconnectedAsync(await AuthenticateAsync(await ConnectAsync(self, from: 2), certificateOf: null))
        );
    }

    /// <summary>A listed client does not wait because of strangers behind the same address.</summary>
    [Fact]
    public async Task A_listed_client_does_not_wait_because_of_strangers_at_its_address()
    {
        var self = _cluster.IdentityOf(0);
        await using var port = await FederatedPort.StartAsync(
            _cluster,
            replica: 0,
            ClientAccess.Listed([_cluster.Keys[3].PublicKey.ClientId]),
            time: new ManualTime()
        );
        for (var i = 0; i < new ClientPortOptions().MaxOffencesPerSecond + 1; i++)
        {
            using var stranger = await ClientAsync(self, keyOf: null);
            await PortUnderTest.SendAsync(stranger, new byte[7]);
            await PortUnderTest.ReadToCloseAsync(stranger);
            await port.Counted.Reach("connections.closed/BadFrame", i + 1);
        }

        var client = ClientAsync(self, keyOf: 3);
        await Task.WhenAny(client, port.Counted.Reach("connections.delayed", 1));
        Assert.Equal(0, port.Counted["connections.delayed"]);
        (await client).Dispose();
    }

    public void Dispose()
    {
        foreach (var connection in _open)
            connection.Dispose();
        _cluster.Dispose();
    }

    private Task<ClientWebSocket> ClientAsync(LinkIdentity silo, int? keyOf) =>
        LinkedSilo.OpenWebSocketAsync(silo, keyOf is { } key ? _cluster.IdentityOf(key).Certificate : null);

    private async Task<Stream> ConnectAsync(LinkIdentity silo, int from = 1)
    {
        var stream = await PortUnderTest.DialAsync(
            silo.Addresses[silo.Replica.Index].Port,
            from,
            TestContext.Current.CancellationToken
        );
        _open.Add(stream);
        return stream;
    }

    /// <summary>A TLS connection on which nothing has been sent yet.</summary>
    private async Task<SslStream> StrangerAsync(LinkIdentity silo, int? certificateOf = null) =>
        await AuthenticateAsync(await ConnectAsync(silo), certificateOf);

    private async Task<SslStream> AuthenticateAsync(Stream connection, int? certificateOf)
    {
        var stream = new SslStream(connection, leaveInnerStreamOpen: false);
        _open.Add(stream);
        var certificate = certificateOf is { } peer ? _cluster.IdentityOf(peer).Certificate : null;
        await stream.AuthenticateAsClientAsync(
            new PinnedTls(pin: null, "the silo", certificate).CreateOptions("silo"),
            TestContext.Current.CancellationToken
        );
        return stream;
    }

    /// <summary>
    /// Whether the silo ends the connection. If not, it answers a request on it, perhaps with a refusal.
    /// </summary>
    private static async Task<bool> IsDisconnectedAsync(Stream stream)
    {
        try
        {
            if (stream is SslStream)
                await stream.WriteAsync(
                    "GET /nothing HTTP/1.1\r\nHost: silo\r\n\r\n"u8.ToArray(),
                    TestContext.Current.CancellationToken
                );
            return await stream.ReadAsync(new byte[1], TestContext.Current.CancellationToken) == 0;
        }
        catch (IOException)
        {
            return true;
        }
    }
}
