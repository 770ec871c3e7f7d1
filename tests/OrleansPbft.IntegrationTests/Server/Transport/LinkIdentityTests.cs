using System.Net;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// A peer is refused if it has a wrong key, another cluster, another epoch or another version. Both sides say why.
/// </summary>
public sealed class LinkIdentityTests : IDisposable
{
    private readonly LinkedCluster _cluster = new();

    /// <summary>Another party is at replica 1's address. Replica 0 neither sends to it nor listens to it.</summary>
    [Fact]
    public async Task A_peer_with_another_key_is_refused_on_both_sides()
    {
        using var other = KeyPair.Create();
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var impostor = await LinkedSilo.StartAsync(_cluster.IdentityOf(1, keys: other));

        var dialled = await zero.Log.LineAsync("The certificate of replica 1 at");
        Assert.Contains(other.PublicKey.Fingerprint, dialled, StringComparison.Ordinal);
        Assert.Contains(
            $"the cluster file has {_cluster.Keys[1].PublicKey.Fingerprint}",
            dialled,
            StringComparison.Ordinal
        );
        await impostor.Log.LineAsync("may expect another key");

        Assert.Contains("(Key)", await zero.Log.LineAsync("Refused a link from replica 1"), StringComparison.Ordinal);
        await impostor.Log.LineAsync("does not accept this silo's key: its cluster.json has another one for replica 1");
        Assert.Equal((0, 0), (zero.Links.Linked.Count, impostor.Links.Linked.Count));
        zero.Links.Send(new(1), new byte[] { 1 });
        Assert.False(impostor.TryNext(out _));
    }

    [Fact]
    public async Task A_peer_of_another_cluster_is_refused_on_both_sides()
    {
        var other = TestMembers.Found(service: "Counter").Current.Membership;
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var stranger = await LinkedSilo.StartAsync(_cluster.IdentityOf(1, membership: other));

        foreach (var silo in new[] { zero, stranger })
        {
            Assert.Contains("(Cluster)", await silo.Log.LineAsync("Refused a link"), StringComparison.Ordinal);
            await silo.Log.LineAsync("belongs to another cluster: it has another founding document");
        }

        Assert.Contains(
            "another cluster",
            zero.Links.GetStatus().Single(static link => link.Peer == 1).Problem,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(-10)]
    [InlineData(10)]
    public async Task Peers_connect_when_a_certificate_is_ten_years_out_of_date(int years)
    {
        var made = DateTimeOffset.UtcNow.AddYears(years);
        using var certificate = TlsCertificate.Create(_cluster.Keys[1], made, made.AddDays(1));
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1) with { Certificate = certificate });

        zero.Links.Send(new(1), new byte[] { 1 });
        one.Links.Send(new(0), new byte[] { 2 });
        Assert.Equal((1, 2), ((await one.NextAsync()).Envelope[0], (await zero.NextAsync()).Envelope[0]));
    }

    /// <summary>A voting key only signs protocol messages. A link needs the member's identity key.</summary>
    [Fact]
    public async Task A_peer_that_shows_its_voting_key_is_refused()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);

        await RawLink.RefusalAsync(self, _cluster.IdentityOf(1, TestMembers.Key("b/voting")).Certificate);

        Assert.Equal(1, zero.Counted["pbft.link.connections.refused/Key"]);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Peers_in_different_epochs_connect_once_their_epochs_are_equal()
    {
        var next = _cluster.File.After(1).Current.Membership;
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0, membership: next));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await one.Log.LineAsync("is in a different epoch than this silo");
        await zero.Log.LineAsync("is in a different epoch than this silo");
        Assert.Equal((0, 0), (zero.Links.Linked.Count, one.Links.Linked.Count));

        one.Enter(_cluster.IdentityOf(1, membership: next));

        zero.Links.Send(new(1), new byte[] { 1 });
        one.Links.Send(new(0), new byte[] { 2 });
        Assert.Equal((1, 2), ((await one.NextAsync()).Envelope[0], (await zero.NextAsync()).Envelope[0]));
    }

    /// <summary>
    /// Each letter is the id of a peer's process. After a restart the old id never returns, so a returning id shows
    /// that two processes run at once.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData("x x y y z", 0, false)]
    [InlineData("x y x y x", 1, true)]
    [InlineData("x y x z", 1, false)]
    public async Task Two_processes_of_one_peer_are_reported_once(string processes, int reports, bool isInStatus)
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);

        foreach (var process in processes.Split(' '))
        {
            using var link = await RawLink.DialAsync(
                self,
                _cluster.IdentityOf(1).Certificate,
                query: $"cluster={self.Membership.ClusterId}&epoch=0&from=1&to=0&process={process}"
            );
            await link.SendAsync(PortUnderTest.Frame(new byte[] { 1 }));
            await zero.NextAsync();
        }

        Assert.Equal(reports, zero.Log.CountOf("Two processes run as replica 1"));
        Assert.Equal(
            isInStatus,
            zero.Links.GetStatus()[0].Refusal?.Contains("Two processes", StringComparison.Ordinal) == true
        );
    }

    [Fact]
    public async Task A_late_greeting_of_another_epoch_leaves_no_warning_beside_an_open_link()
    {
        var (self, certificate) = (_cluster.IdentityOf(0), _cluster.IdentityOf(1).Certificate);
        await using var zero = await LinkedSilo.StartAsync(self);
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        one.Links.Send(new(0), new byte[] { 1 });
        await zero.NextAsync();

        var query = $"cluster={self.Membership.ClusterId}&epoch=7&from=1&to=0";
        Assert.Equal("Epoch", await RawLink.RefusalAsync(self, certificate, query: query));

        Assert.Null(zero.Links.GetStatus()[0].Refusal);
    }

    [Fact]
    public async Task A_refusal_and_a_second_process_are_forgotten_unless_they_recur()
    {
        var (self, certificate) = (_cluster.IdentityOf(0), _cluster.IdentityOf(1).Certificate);
        ReplicaLinkOptions? limits = null;
        await using var zero = await LinkedSilo.StartAsync(self, options =>
            (limits = options).WarningLifetime = TimeSpan.MaxValue
        );
        foreach (var process in "xyx")
        {
            var query = $"cluster={self.Membership.ClusterId}&epoch=0&from=1&to=0&process={process}";
            using var link = await RawLink.DialAsync(self, certificate, query: query);
            await link.SendAsync(PortUnderTest.Frame(new byte[] { 1 }));
            await zero.NextAsync();
        }

        Assert.Contains("Two processes", zero.Links.GetStatus()[0].Refusal);
        await RawLink.RefusalAsync(self, certificate, query: "cluster=another&from=1&to=0");
        Assert.Contains("another cluster", zero.Links.GetStatus()[0].Refusal);

        limits!.WarningLifetime = TimeSpan.Zero;

        Assert.Null(zero.Links.GetStatus()[0].Refusal);
    }

    /// <summary>However often a peer is refused, the log mentions it once. The counter counts every time.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Refusals_do_not_flood_the_log()
    {
        var other = TestMembers.Found(service: "Counter").Current.Membership;
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var stranger = await LinkedSilo.StartAsync(_cluster.IdentityOf(1, membership: other));

        await zero.Counted.Reach("pbft.link.connections.refused/Cluster", 10);

        Assert.Equal(1, zero.Log.CountOf("Refused a link"));
        Assert.Equal(1, stranger.Log.CountOf($"{_cluster.Addresses[0]} belongs to another cluster"));
    }

    [Fact]
    public async Task A_peer_of_an_old_version_is_refused_with_a_reason()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        await Assert.ThrowsAsync<WebSocketException>(() =>
            LinkedSilo.OpenWebSocketAsync(
                self,
                _cluster.IdentityOf(1).Certificate,
                "orleans-pbft.replica.v3",
                $"{ReplicaProtocol.Path}?from=1"
            )
        );

        Assert.Contains(
            "(Version): It asks for the protocol 'websocket', but this silo supports only 'orleans-pbft.replica.v9'",
            await zero.Log.LineAsync("Refused a link from replica 1"),
            StringComparison.Ordinal
        );
        Assert.Equal(1, zero.Counted["pbft.link.connections.refused/Version"]);
    }

    /// <summary>
    /// A silo that does not know this version's path, or says so, is reported as an old one, not as one that is down.
    /// </summary>
    [Theory]
    [InlineData(null, "answers 404 to GET /pbft/v1/replica: it is not an OrleansPbft silo, or has another version")]
    [InlineData("Version", "speaks no version of the protocol that this silo supports (orleans-pbft.replica.v9)")]
    [InlineData("<script>\n", "answers 400 to GET /pbft/v1/replica")]
    public async Task A_silo_with_an_old_version_is_not_reported_as_down(string? reason, string expected)
    {
        var self = _cluster.IdentityOf(1);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, self.Addresses[1].Port, listen =>
                listen.UsePbftTls(() => self.Certificate)
            )
        );
        builder.Services.AddSingleton<TlsListenerFactory>().AddPbftTlsTransport();
        await using var old = builder.Build();
        old.Run(context =>
        {
            context.Response.StatusCode = reason is null ? 404 : 400;
            if (reason is not null)
                context.Response.Headers[ReplicaProtocol.RefusedHeader] = Uri.EscapeDataString(reason);
            return Task.CompletedTask;
        });
        await old.StartAsync(TestContext.Current.CancellationToken);

        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));

        await zero.Log.LineAsync(expected);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("cluster=CLUSTER&epoch=0&from=2&to=0", true, "Key")] // the certificate of replica 1 with another replica's name
    [InlineData("cluster=CLUSTER&epoch=0&from=1&to=0", false, "NoCertificate")]
    [InlineData("cluster=CLUSTER&epoch=0&from=1&to=3", true, "Replica")]
    [InlineData("cluster=CLUSTER&epoch=0&from=0&to=0", true, "Replica")] // this silo's own replica
    [InlineData("cluster=CLUSTER&epoch=0&from=4&to=0", true, "Replica")]
    [InlineData("cluster=CLUSTER&epoch=0&from=+1&to=0", true, "Replica")]
    [InlineData("cluster=CLUSTER&epoch=0", true, "Replica")]
    [InlineData("from=1&to=0", true, "Cluster")]
    [InlineData("cluster=00000000000000000000000000000000&from=1&to=0", true, "Cluster")]
    public async Task An_invalid_greeting_is_refused_with_the_reason(string query, bool showsCertificate, string reason)
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        var certificate = showsCertificate ? _cluster.IdentityOf(1).Certificate : null;
        query = query.Replace("CLUSTER", _cluster.Membership.Id.ToString(), StringComparison.Ordinal);

        Assert.Equal(reason, await RawLink.RefusalAsync(self, certificate, query: query));

        Assert.Equal(1, zero.Counted[$"pbft.link.connections.refused/{reason}"]);
        Assert.Contains($"({reason})", await zero.Log.LineAsync("Refused a link"), StringComparison.Ordinal);
    }

    public void Dispose() => _cluster.Dispose();
}
