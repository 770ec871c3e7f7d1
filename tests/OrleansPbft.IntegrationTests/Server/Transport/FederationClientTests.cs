using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// A client of a federation connects to each replica's own silo over TLS, and authenticates the silo by its key. The
/// client trusts no single replica.
/// </summary>
public sealed class FederationClientTests : IAsyncDisposable
{
    private readonly LinkedCluster _cluster = new();
    private readonly KeyPair _keys = KeyPair.Create();
    private readonly List<FederatedPort> _ports = [];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>
    /// A request goes only to the primary. The other replicas answer over connections that the client opened for their
    /// replies.
    /// </summary>
    [Fact]
    public async Task Every_replica_answers_over_its_own_connection()
    {
        for (var i = 0; i < 4; i++)
            await StartAsync(i);
        await using var connection = Connect();
        await using var client = connection.CreateClient(_keys);

        var outcome = await client.SubmitAsync("op"u8.ToArray(), Cancelled).InTime();
        var read = await client.QueryAsync("get"u8.ToArray(), Cancelled).InTime();

        Assert.Equal(2, outcome.Replicas.Count);
        Assert.True(read.Replicas.Count >= 2);
        foreach (var port in _ports)
        {
            await port.Counted.Reach("connections", 1);
            Assert.Contains(client.Id, port.Node.Clients);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_call_outlasts_a_firewall_that_forgets_all_connections()
    {
        var firewalls = new List<TcpProxy>();
        try
        {
            for (var i = 0; i < 4; i++)
            {
                _ports.Add(await FederatedPort.StartAsync(_cluster, i, port: 0));
                firewalls.Add(new(_ports[i].Port));
                firewalls[i].Listen(_cluster.Addresses[i].Port);
            }

            await using var connection = Connect();
            await using var client = connection.CreateClient(_keys);
            await client.SubmitAsync("op"u8.ToArray(), Cancelled).InTime();

            firewalls.ForEach(static firewall => firewall.Forget());

            var outcome = await client.SubmitAsync("op"u8.ToArray(), Cancelled).InTime();
            Assert.Equal("done"u8, outcome.Result.Data.Span);
        }
        finally
        {
            foreach (var firewall in firewalls)
                await firewall.DisposeAsync();
        }
    }

    /// <summary>
    /// It does not matter if f silos are down or have a wrong key. With fewer than f + 1 good silos, the client says
    /// which are missing, and why.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_client_does_not_use_a_silo_with_the_wrong_key()
    {
        using var other = KeyPair.Create();
        await StartAsync(0);
        await StartAsync(1);
        await StartAsync(2, keys: other);
        await using var connection = Connect();
        await using var client = connection.CreateClient(_keys);

        var outcome = await client.SubmitAsync("op"u8.ToArray(), Cancelled).InTime();
        await _ports[0].DisposeAsync();
        var failure = await SafetyNet.TimeOutAsync(
            seconds =>
                Assert.ThrowsAnyAsync<PbftException>(() =>
                    client.SubmitAsync("op"u8.ToArray(), TimeSpan.FromSeconds(seconds), Cancelled)
                ),
            wasTooShort: attempt =>
                _cluster
                    .Addresses[2..]
                    .Any(address => !attempt.Message.Contains($"{address}", StringComparison.Ordinal))
        );

        Assert.IsType<PbftConnectionException>(failure);
        Assert.Equal("{0,1}", outcome.Replicas.ToString());
        Assert.Contains(
            "1 of 4 replicas can be reached from here, and 2 are needed",
            failure.Message,
            StringComparison.Ordinal
        );
        Assert.Contains(
            $"The certificate of replica 2 at {_cluster.Addresses[2]} has the key {other.PublicKey.Fingerprint}",
            failure.Message,
            StringComparison.Ordinal
        );
        Assert.Contains(
            $"replica 3 at {_cluster.Addresses[3]} cannot be reached",
            failure.Message,
            StringComparison.Ordinal
        );
        Assert.Equal(0, _ports[2].Counted["connections"]);
    }

    /// <summary>
    /// A faulty replica may falsely claim that a client is not listed, and lagging replicas may not have executed the
    /// client's addition yet. So the client believes the refusal only from a quorum.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public async Task A_client_concludes_that_it_is_unlisted_when_a_quorum_refuses_it(int refusing, bool isServed)
    {
        for (var i = 0; i < 4; i++)
            await StartAsync(i, access: i >= 4 - refusing ? ClientAccess.Listed([]) : null);
        await using var connection = Connect();
        await using var client = connection.CreateClient(_keys);
        foreach (var port in _ports)
            port.Node.Answers = false;

        var task = client.SubmitAsync("op"u8.ToArray(), Cancelled);
        foreach (var port in _ports.TakeLast(refusing))
            await port.Counted.Reach("envelopes.rejected/ClientNotAllowed", 1);

        if (isServed)
        {
            foreach (var port in _ports)
                port.Node.Answers = true;
            Assert.Equal("done", System.Text.Encoding.UTF8.GetString((await task.InTime()).Result.Data.Span));
        }
        else
        {
            await Assert.ThrowsAsync<PbftNotListedException>(() => task.InTime());
        }
    }

    /// <summary>
    /// A replica refused a client as not listed, but serves it now. Its old refusal must not be added to a later lie of
    /// another.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_refusal_no_longer_counts_once_its_replica_has_served_the_client()
    {
        for (var i = 0; i < 3; i++)
            await StartAsync(i, access: i == 2 ? ClientAccess.Listed([]) : null);
        await using var connection = Connect();
        await using var client = connection.CreateClient(_keys);
        await client.QueryAsync("get"u8.ToArray(), Cancelled).InTime();
        await _ports[2].Counted.Reach("envelopes.rejected/ClientNotAllowed", 1);
        await _ports[2].DisposeAsync(); // sends what is still queued first
        await StartAsync(2);
        while ((await client.QueryAsync("get"u8.ToArray(), Cancelled).InTime()).Path != AnswerPath.Quorum)
        {
            // Until replica 2 answers: a quorum read needs three.
        }

        await StartAsync(3, access: ClientAccess.Listed([]));
        foreach (var port in _ports)
            port.Node.Answers = false;
        var task = client.SubmitAsync("op"u8.ToArray(), Cancelled);
        await _ports[^1].Counted.Reach("envelopes.rejected/ClientNotAllowed", 1);
        foreach (var port in _ports)
            port.Node.Answers = true;

        await task.InTime();
    }

    [Fact]
    public async Task A_connection_accepts_only_clients_with_its_own_key()
    {
        await using var connection = Connect();
        using var other = KeyPair.Create();

        Assert.Contains(
            "one connection for each key",
            Assert.Throws<ArgumentException>(() => connection.CreateClient(other)).Message,
            StringComparison.Ordinal
        );
    }

    /// <summary>
    /// A faulty replica has every client's signed messages. Replaying them at the client port must neither get it the
    /// client's replies, nor bypass the lower limits on forwarded requests.
    /// </summary>
    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task A_clients_messages_are_refused_on_a_connection_without_its_key(
        bool hasCertificate,
        bool isRequest
    )
    {
        await StartAsync(0);
        var signer = new ClientSigner(_cluster.Membership.Id, _keys, new(_cluster.Replicas.Options));

        using var thief = await LinkedSilo.OpenWebSocketAsync(
            _cluster.IdentityOf(0),
            hasCertificate ? _cluster.IdentityOf(3).Certificate : null
        );
        await PortUnderTest.SendAsync(
            thief,
            PortUnderTest.Frame(
                isRequest ? signer.SignSmall(7).Envelope : signer.SignRead(7, ["get"u8.ToArray()]).Envelope
            )
        );
        await _ports[0].Counted.Reach("envelopes.rejected/WrongSender", 1);

        Assert.Equal(0, _ports[0].Counted["requests"]);
        Assert.DoesNotContain(_keys.PublicKey.ClientId, _ports[0].Node.Clients);
    }

    [Fact]
    public async Task An_idle_connection_names_a_replica_that_has_failed_until_a_retry_reaches_it()
    {
        for (var i = 0; i < 3; i++)
            await StartAsync(i);
        await using var connection = Connect();
        await using (var client = connection.CreateClient(_keys))
            await client.SubmitAsync("op"u8.ToArray(), Cancelled).InTime();
        var (transport, last) = ((FederationTransport)connection.Transport, ReplicaSet.Empty.With(new(3)));

        await Poll.UntilNoneAsync(() => Task.FromResult(transport.Retry(last) is [] ? "It has not failed." : null));
        Assert.Contains("replica 3 at", Assert.Single(transport.Retry(last)), StringComparison.Ordinal);
        Assert.Empty(transport.Retry(ReplicaSet.Empty));

        await StartAsync(3);
        await Poll.UntilNoneAsync(() => Task.FromResult(transport.Retry(last).FirstOrDefault()));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var port in _ports)
            await port.DisposeAsync();
        _keys.Dispose();
        _cluster.Dispose();
    }

    private async Task StartAsync(int replica, ClientAccess? access = null, KeyPair? keys = null) =>
        _ports.Add(await FederatedPort.StartAsync(_cluster, replica, access, keys));

    private EpochFollower Connect() => FederationTransport.Connect(_cluster.File, _keys, new());
}
