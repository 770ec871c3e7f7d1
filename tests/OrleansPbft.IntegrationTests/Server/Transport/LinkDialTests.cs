using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>Either side may dial, and a pair ends up with one connection.</summary>
public sealed class LinkDialTests : IDisposable
{
    private readonly LinkedCluster _cluster = new();

    [Fact]
    public async Task Silos_that_dial_at_once_open_one_connection_for_each_pair()
    {
        var all = Enumerable.Range(0, 4).Select(i => _cluster.IdentityOf(i)).ToArray();
        var silos = await Task.WhenAll(all.Select(static self => LinkedSilo.StartAsync(self, isEntered: false)));
        try
        {
            Parallel.For(0, 4, i => silos[i].Enter(all[i]));

            foreach (var silo in silos)
                await silo.UntilAsync(static links => links.Linked.Count == 3);
            await await Task.WhenAny(
                silos.Select(static silo => silo.Counted.Reach("pbft.link.connections.refused/Duplicate", 1))
            );
            Assert.All(silos, static silo => Assert.Equal(0, silo.Log.CountOf("ended")));
        }
        finally
        {
            foreach (var silo in silos)
                await silo.DisposeAsync();
        }
    }

    [Fact]
    public async Task If_both_replicas_dial_at_once_the_lower_refuses_the_incoming_link()
    {
        var (self, peer) = (_cluster.IdentityOf(0), _cluster.IdentityOf(1));
        await using var zero = await LinkedSilo.StartAsync(self, Patient);
        using var dialed = await RawLink.AcceptAsync(peer);

        Assert.Equal("Duplicate", await RawLink.RefusalAsync(self, peer.Certificate));

        await dialed.AnswerAsync("HTTP/1.1 101 Switching Protocols");
        await dialed.SendAsync(PortUnderTest.Frame(new byte[] { 1 }));
        Assert.Equal([1], (await zero.NextAsync()).Envelope);
        Assert.Null(zero.Links.GetStatus()[0].Refusal);
    }

    [Fact]
    public async Task If_both_replicas_dial_at_once_the_higher_accepts_the_incoming_link()
    {
        var (self, peer) = (_cluster.IdentityOf(1), _cluster.IdentityOf(0));
        await using var one = await LinkedSilo.StartAsync(self, Patient);
        using var dialed = await RawLink.AcceptAsync(peer);

        var dialing = RawLink.DialAsync(self, peer.Certificate, from: 0);
        await dialed.AnswerAsync($"HTTP/1.1 409 Conflict\r\n{ReplicaProtocol.RefusedHeader}: Duplicate");

        using var link = await dialing;
        await link.SendAsync(PortUnderTest.Frame(new byte[] { 1 }, to: 1));
        Assert.Equal([1], (await one.NextAsync()).Envelope);
        Assert.Equal(0, one.Log.CountOf("answers 409"));
    }

    [Fact]
    public async Task A_restarted_peer_replaces_the_connection_that_this_silo_dialed()
    {
        var peer = _cluster.IdentityOf(1);
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0), Patient);
        using var halfDead = await RawLink.AcceptAsync(peer);
        await halfDead.AnswerAsync("HTTP/1.1 101 Switching Protocols");
        await zero.Log.LineAsync("The link to replica 1 at");

        await using var one = await LinkedSilo.StartAsync(peer);

        Assert.Equal(LinkEnd.Replaced, await halfDead.ReadToCloseAsync());
        zero.Links.Send(new(1), new byte[] { 1 });
        Assert.Equal([1], (await one.NextAsync()).Envelope);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    public async Task A_link_works_if_only_one_side_can_dial(int dialer, int other)
    {
        await using var behindFirewall = await LinkedSilo.StartAsync(_cluster.IdentityOf(other).Without(dialer));
        await behindFirewall.Log.LineAsync("cannot be reached");
        await using var silo = await LinkedSilo.StartAsync(_cluster.IdentityOf(dialer));

        silo.Links.Send(new(other), new byte[] { 1 });
        behindFirewall.Links.Send(new(dialer), new byte[] { 2 });

        Assert.Equal((1, 2), ((await behindFirewall.NextAsync()).Envelope[0], (await silo.NextAsync()).Envelope[0]));
        Assert.True(behindFirewall.Links.GetStatus()[0] is { IsOpen: true, Problem: null, Refusal: null });
        Assert.False(behindFirewall.IsAnyGone);
    }

    [Theory]
    [InlineData("SSH-2.0-OpenSSH", 0, "Its response is not HTTP/1.1")]
    [InlineData("HTTP/1.1 101 ", 5000, "The header of its response is longer than 4096 bytes")]
    public async Task An_invalid_answer_opens_no_link(string head, int padding, string expected)
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0), Patient);
        using var dialed = await RawLink.AcceptAsync(_cluster.IdentityOf(1));

        await dialed.AnswerAsync(head + new string('x', padding));

        await zero.Log.LineAsync(expected);
        Assert.Empty(zero.Links.Linked);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_greeting_that_is_not_answered_times_out()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        using var dialed = await RawLink.AcceptAsync(_cluster.IdentityOf(1));

        await zero.Log.LineAsync("did not answer within 5 s");
    }

    public void Dispose() => _cluster.Dispose();

    private static void Patient(ReplicaLinkOptions options) =>
        options.ConnectTimeout = options.MaxSilence = SafetyNet.Limit;
}
