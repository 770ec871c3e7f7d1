using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>A link outlives an epoch if its keys and address stay. No envelope crosses into another epoch.</summary>
public sealed class LinkEpochTests : IDisposable
{
    private readonly LinkedCluster _cluster = new();

    private Membership Next => _cluster.File.After(1).Current.Membership;

    [Fact]
    public async Task A_link_stays_open_but_carries_envelopes_only_while_both_peers_are_in_the_same_epoch()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await zero.Log.LineAsync("The link to replica 1 at");

        zero.Links.Send(new(1), new byte[] { 1 });
        zero.Enter(_cluster.IdentityOf(0, membership: Next));
        zero.Links.Send(new(1), new byte[] { 2 });
        one.Links.Send(new(0), new byte[] { 3 }); // sent in the epoch that the receiver has left

        Assert.Equal([1], (await one.NextAsync()).Envelope);
        await one.UntilAsync(static links => links.Linked.Count == 0);
        Assert.Empty(zero.Links.Linked);
        Assert.Contains("is in epoch 1, but this silo is in epoch 0", one.Links.GetStatus()[0].Problem);
        Assert.False(one.TryNext(out _));

        one.Enter(_cluster.IdentityOf(1, membership: Next));
        one.Links.Send(new(0), new byte[] { 4 });

        Assert.Equal((2, 4), ((await one.NextAsync()).Envelope[0], (await zero.NextAsync()).Envelope[0]));
        Assert.Equal((1, 1), (zero.Log.CountOf("is open"), one.Log.CountOf("is open")));
    }

    [Fact]
    public async Task Links_survive_a_change_of_replica_ids_and_a_removed_member_is_disconnected()
    {
        await using var a = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var b = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await using var c = await LinkedSilo.StartAsync(_cluster.IdentityOf(2));
        await b.UntilAsync(static links => links.Linked.Count == 2);
        await c.UntilAsync(static links => links.Linked.Count == 2);
        var next = _cluster.File.Then(_cluster.File.Current.ToMembers("b", "c", "d", "e")).Current.Membership;
        _cluster.Addresses = [.. _cluster.Addresses[1..], .. LinkedCluster.FreeAddresses(1)];

        b.Enter(_cluster.IdentityOf(0, _cluster.Keys[1], next));
        c.Enter(_cluster.IdentityOf(1, _cluster.Keys[2], next));
        c.Links.Send(new(0), new byte[] { 1 });

        Assert.Equal(1, (await b.NextAsync()).From.Index);
        await a.Log.LineAsync("ended: the peer has left this epoch");
        Assert.Equal(1, b.Counted["pbft.link.connections.closed/EpochEnded"]);
        Assert.Equal(2, b.Log.CountOf("is open"));
    }

    [Fact]
    public async Task A_replaced_key_loses_its_connection()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        using var old = await RawLink.DialAsync(self, _cluster.IdentityOf(1).Certificate);
        var next = _cluster.File.Then(_cluster.File.Current.ToMembers("a", "e", "c", "d")).Current.Membership;

        zero.Enter(self with { Membership = next });

        Assert.Equal(LinkEnd.EpochEnded, await old.ReadToCloseAsync());
        Assert.Equal("Key", await RawLink.RefusalAsync(zero.Links.Identity!, _cluster.IdentityOf(1).Certificate));
    }

    [Fact]
    public async Task Envelopes_of_an_earlier_epoch_are_not_delivered()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        using var peer = await RawLink.DialAsync(self, _cluster.IdentityOf(1).Certificate);
        zero.Enter(self with { Membership = Next });

        await peer.SendAsync(PortUnderTest.Frame(new byte[] { 1 }));
        await peer.SendAsync(RawLink.Notice(ReplicaProtocol.NoticeOf(1)));
        await peer.SendAsync(PortUnderTest.Frame(new byte[] { 2 }));

        Assert.Equal([2], (await zero.NextAsync()).Envelope);
    }

    /// <summary>
    /// A silo holds back a link handshake for an epoch that it has not entered yet, so the dialing peer may give up
    /// meanwhile.
    /// </summary>
    [Fact]
    public async Task A_greeting_that_its_dialer_has_given_up_does_not_replace_the_link()
    {
        var (self, certificate) = (_cluster.IdentityOf(0), _cluster.IdentityOf(1).Certificate);
        var next = self with { Membership = Next };
        await using var zero = await LinkedSilo.StartAsync(self);
        using var peer = await RawLink.DialAsync(self, certificate);

        await RawLink.GiveUpAsync(next, certificate);
        zero.Enter(next);

        await zero.Counted.Reach("pbft.link.connections.refused/Duplicate", 1);
        await peer.SendAsync([
            .. RawLink.Notice(ReplicaProtocol.NoticeOf(1)),
            .. PortUnderTest.Frame(new byte[] { 2 }),
        ]);
        Assert.Equal([2], (await zero.NextAsync()).Envelope);
    }

    [Fact]
    public async Task An_address_that_cannot_be_dialed_is_logged_and_does_not_fail_the_shutdown()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(
            self with
            {
                Addresses = self.Addresses.SetItem(1, new("0.0.0.0", 7001)),
            }
        );

        await zero.Log.LineAsync("replica 1 at 0.0.0.0:7001 cannot be reached");

        await zero.StopAsync();
    }

    [Fact]
    public async Task A_silo_whose_replica_has_ended_closes_its_links_with_that_reason()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await zero.Log.LineAsync("The link to replica 1 at");

        zero.Links.Disconnect();

        await one.Log.LineAsync("ended: the peer has left this epoch");
        await one.Log.LineAsync("or runs no replica");
    }

    public void Dispose() => _cluster.Dispose();
}
