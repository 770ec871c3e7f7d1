using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>Links between correct silos. What one sends, the other receives, and lost links are opened again.</summary>
public sealed class ReplicaLinkTests : IDisposable
{
    private static readonly ReplicaId R0 = new(0);
    private static readonly ReplicaId R1 = new(1);

    private readonly LinkedCluster _cluster = new();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Envelopes_arrive_in_order_with_their_origin_and_their_trace(bool isPolled)
    {
        const string Trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0), isPolled: isPolled);
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1), isPolled: isPolled);
        await zero.Log.LineAsync("The link to replica 1 at");
        await one.Log.LineAsync("The link to replica 0 at");

        for (var i = 0; i < 1000; i++)
            zero.Links.Send(R1, BitConverter.GetBytes(i), TraceContext.Parse(i == 500 ? Trace : null));
        one.Links.Send(R0, new byte[] { 7 });

        for (var i = 0; i < 1000; i++)
        {
            var (from, envelope, trace) = await one.NextAsync();
            Assert.Equal((R0, i, i == 500 ? Trace : null), (from, BitConverter.ToInt32(envelope), trace));
        }

        Assert.Equal(R1, (await zero.NextAsync()).From);
        Assert.Single(zero.Links.Linked);
        var status = zero.Links.GetStatus().Single(static link => link.Peer == 1);
        Assert.Equal((true, null), (status.IsOpen, status.Problem));
        Assert.Throws<ArgumentException>(() => zero.Links.Send(R0, new byte[1]));
    }

    [Fact]
    public async Task Both_sides_read_on_the_thread_of_their_replica()
    {
        Assert.SkipUnless(Client.SocketPoller.IsSupported, "Without epoll, sockets are read on the thread pool.");
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));

        await zero.UntilAsync(_ =>
        {
            zero.Links.Send(R1, new byte[1]);
            one.Links.Send(R0, new byte[1]);
            return zero.HasPolled && one.HasPolled;
        });
    }

    /// <summary>
    /// While a peer is down, the newest envelopes for it are kept, and are sent when it is back. The link redials it
    /// automatically.
    /// </summary>
    [Fact]
    public async Task A_link_reconnects_to_a_peer_that_restarted()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using (var before = await LinkedSilo.StartAsync(_cluster.IdentityOf(1)))
        {
            zero.Links.Send(R1, new byte[] { 1 });
            Assert.Equal([1], (await before.NextAsync()).Envelope);
            await before.Log.LineAsync("The link to replica 0 at");
            await before.StopAsync();
        }

        await zero.Log.LineAsync("ended: the peer is stopping");
        zero.Links.Send(R1, new byte[] { 2 });
        await using var after = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));

        Assert.Equal([2], (await after.NextAsync()).Envelope);
        after.Links.Send(R0, new byte[] { 3 });
        Assert.Equal([3], (await zero.NextAsync()).Envelope);
    }

    /// <summary>
    /// Replicas 2 and 3 refuse connections too, but are not reported as gone, because they never had a link.
    /// </summary>
    [Fact]
    public async Task A_peer_counts_as_gone_when_its_link_is_lost_and_redialing_is_refused()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await zero.Log.LineAsync("replica 2 at");
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await zero.Log.LineAsync("The link to replica 1 at");
        Assert.False(zero.IsAnyGone);

        await one.StopAsync();

        Assert.Equal(R1, await zero.GoneAsync());
    }

    /// <summary>
    /// The documented policy: if there is no room, the oldest envelopes are dropped and counted. No envelope is too
    /// large for an empty queue.
    /// </summary>
    [Fact]
    public async Task The_oldest_envelopes_are_dropped_when_the_queue_is_full()
    {
        const int Kept = 10;
        const int Bytes = 1000;
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0), static options =>
            options.MaxOfflineQueueBytes = Kept * (Bytes + LinkFrame.HeaderBytes)
        );

        for (byte i = 0; i < 100; i++)
            zero.Links.Send(R1, Enumerable.Repeat(i, Bytes).ToArray());

        var status = zero.Links.GetStatus().Single(static link => link.Peer == 1);
        Assert.Equal(
            (90L, Kept * (Bytes + LinkFrame.HeaderBytes), false),
            (status.Dropped, status.QueuedBytes, status.IsOpen)
        );
        Assert.Equal(90, zero.Counted["pbft.link.envelopes.dropped/1"]);
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        for (byte i = 90; i < 100; i++)
            Assert.Equal(i, (await one.NextAsync()).Envelope[0]);
    }

    /// <summary>
    /// A proxy discards everything in one direction, but no connection breaks. The silence time-out ends the link, and
    /// a new link opens.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_link_that_is_dead_in_one_direction_is_detected_and_reopened()
    {
        await using var proxy = new TcpProxy(_cluster.Addresses[1].Port);
        var address = new ReplicaAddress("127.0.0.1", proxy.Listen());
        var zero = _cluster.IdentityOf(0) with { Addresses = _cluster.Addresses.SetItem(1, address) };
        await using var oneSilo = await LinkedSilo.StartAsync(_cluster.IdentityOf(1).Without(0));
        await using var zeroSilo = await LinkedSilo.StartAsync(zero);
        zeroSilo.Links.Send(R1, new byte[] { 1 });
        Assert.Equal([1], (await oneSilo.NextAsync()).Envelope);

        proxy.Discard(back: false);
        zeroSilo.Links.Send(R1, new byte[] { 2 });
        oneSilo.Links.Send(R0, new byte[] { 3 });
        Assert.Equal([3], (await zeroSilo.NextAsync()).Envelope);
        await oneSilo.Log.LineAsync("ended: nothing arrived for 5 s");
        proxy.Heal();
        await zeroSilo.Log.LineAsync("ended: the connection was lost");
        zeroSilo.Links.Send(R1, new byte[] { 4 });

        Assert.Equal([4], (await oneSilo.NextAsync()).Envelope);
    }

    [Fact]
    public async Task The_queue_of_a_link_always_holds_the_largest_envelope()
    {
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self, static options => options.MaxQueueBytes = 1024);
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await zero.Log.LineAsync("The link to replica 1 at");

        zero.Links.Send(R1, new byte[self.Limits.MaxEnvelopeBytes]);

        Assert.Equal(self.Limits.MaxEnvelopeBytes, (await one.NextAsync()).Envelope.Length);
    }

    /// <summary>A replica without room makes its peers wait, and loses nothing that they send meanwhile.</summary>
    [Fact]
    public async Task A_full_replica_makes_its_peers_wait_and_loses_nothing()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await zero.Log.LineAsync("The link to replica 1 at");
        one.IsFull = true;
        zero.Links.Send(R1, new byte[] { 0 });
        Assert.Equal([0], (await one.NextAsync()).Envelope); // after this envelope, the link sees that there is no room

        for (byte i = 1; i < 200; i++)
            zero.Links.Send(R1, new[] { i });
        Assert.False(one.TryNext(out _));
        one.IsFull = false;

        for (byte i = 1; i < 200; i++)
            Assert.Equal([i], (await one.NextAsync()).Envelope);
    }

    /// <summary>
    /// One message can hold 200,000 tiny envelopes. A replica without room gets only the first of them.
    /// </summary>
    [Fact]
    public async Task A_full_replica_gets_only_the_first_envelope_of_a_message()
    {
        const int All = 1000;
        var self = _cluster.IdentityOf(0);
        await using var zero = await LinkedSilo.StartAsync(self);
        zero.IsFull = true;
        using var byzantine = await RawLink.DialAsync(self, _cluster.IdentityOf(1).Certificate);

        // Frames for replica 0 with nothing in them.
        await byzantine.SendAsync(new byte[All * LinkFrame.BytesOf(0)]);
        await zero.NextAsync();
        Assert.False(zero.TryNext(out _));
        zero.IsFull = false;

        for (var i = 1; i < All; i++)
            await zero.NextAsync();
    }

    /// <summary>A silo that stops tells its peers, and does not wait for those that are down.</summary>
    [Fact]
    public async Task A_stopping_silo_closes_its_connections_gracefully()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await one.Log.LineAsync("The link to replica 0 at");

        await one.StopAsync();

        await zero.Counted.Reach("pbft.link.connections.closed/ByPeer", 1);
        await zero.Log.LineAsync("ended: the peer is stopping");
        await one.Counted.Reach("pbft.link.connections.closed/Shutdown", 1);
    }

    public void Dispose() => _cluster.Dispose();
}
