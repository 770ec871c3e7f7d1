using OrleansPbft.Core;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// A peer has its correct key, but sends garbage or too much. It loses its link, and may not come back at once.
/// </summary>
public sealed class HostilePeerTests : IDisposable
{
    private readonly LinkedCluster _cluster = new();
    private readonly LinkIdentity _self;

    public HostilePeerTests() => _self = _cluster.IdentityOf(0);

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("garbage", "FrameTooLarge", "a frame of 1819043176 bytes")]
    [InlineData("too large an envelope", "FrameTooLarge", "bytes, but the limit is", Traits = ["Category", "Nightly"])]
    [InlineData(
        "too large a notice",
        "FrameTooLarge",
        "a frame of 65 bytes, but the limit is 64",
        Traits = ["Category", "Nightly"]
    )]
    [InlineData("for another", "BadFrame", "a frame for replica 2 to replica 0")]
    [InlineData("empty notice", "BadFrame", "the unknown notice ''", Traits = ["Category", "Nightly"])]
    [InlineData("notice cut short", "BadFrame", "the unknown notice '0401'", Traits = ["Category", "Nightly"])]
    [InlineData("the same epoch", "BadFrame", "epoch 0 after epoch 0", Traits = ["Category", "Nightly"])]
    public async Task An_invalid_frame_ends_the_link_and_the_peer_is_refused_for_a_while(
        string what,
        string reason,
        string detail
    )
    {
        await using var zero = await LinkedSilo.StartAsync(_self, static options =>
            options.Penalty = options.MaxPenalty
        );
        using var socket = await DialAsync();

        await socket.SendAsync(
            what switch
            {
                "garbage" => "hello"u8.ToArray(),
                "too large an envelope" => PortUnderTest.Frame(new byte[_self.Limits.MaxEnvelopeBytes + 1])[..100],
                "too large a notice" => RawLink.Notice(new byte[65]),
                "for another" => PortUnderTest.Frame(new byte[] { 1 }, to: 2),
                "empty notice" => RawLink.Notice(),
                "notice cut short" => RawLink.Notice(ReplicaProtocol.Epoch, 1),
                _ => RawLink.Notice(ReplicaProtocol.NoticeOf(0)),
            }
        );

        Assert.Equal(reason, $"{await socket.ReadToCloseAsync()}");
        Assert.Contains(detail, await zero.Log.LineAsync("Disconnected replica 1"), StringComparison.Ordinal);
        Assert.Equal(1, zero.Counted[$"pbft.link.connections.closed/{reason}"]);
        Assert.Equal("Penalty", await RawLink.RefusalAsync(_self, _cluster.IdentityOf(1).Certificate));
        Assert.Contains(
            "it is refused for",
            zero.Links.GetStatus().Single(static link => link.Peer == 1).Refusal,
            StringComparison.Ordinal
        );
        Assert.False(zero.TryNext(out _));
    }

    /// <summary>Frames before the garbage are delivered. Frames after it are not.</summary>
    [Fact]
    public async Task Frames_before_garbage_are_delivered()
    {
        await using var zero = await LinkedSilo.StartAsync(_self);
        using var socket = await DialAsync();

        static byte[] Frame(byte content, int to = 0) => PortUnderTest.Frame(new[] { content }, to);
        await socket.SendAsync([.. Frame(1), .. Frame(2), .. Frame(3, to: 9), .. Frame(4)]);

        Assert.Equal(LinkEnd.BadFrame, await socket.ReadToCloseAsync());
        Assert.Equal([1], (await zero.NextAsync()).Envelope);
        Assert.Equal([2], (await zero.NextAsync()).Envelope);
        Assert.False(zero.TryNext(out _));
    }

    /// <summary>
    /// The link does not check envelopes. Those that the replica rejects count against the peer, unless a correct peer
    /// could have sent them too.
    /// </summary>
    [Fact]
    public async Task Too_many_rejected_envelopes_end_the_link()
    {
        await using var zero = await LinkedSilo.StartAsync(_self, static options => options.MaxRejects = 3);
        using var socket = await DialAsync();
        await zero.Log.LineAsync("The link to replica 1 at");

        for (var i = 0; i < 100; i++)
            zero.Links.OnRejected(new(1), i % 2 == 0 ? RejectReason.ClientNotAllowed : RejectReason.OldSessionKey);
        for (var i = 0; i < 3; i++)
            zero.Links.OnRejected(new(1), RejectReason.BadSignature);
        zero.Links.OnRejected(new(2), RejectReason.BadSignature);
        await socket.SendAsync(PortUnderTest.Frame(new byte[] { 1 }));
        Assert.Equal([1], (await zero.NextAsync()).Envelope);

        zero.Links.OnRejected(new(1), RejectReason.BadSignature);

        Assert.Equal(LinkEnd.TooManyRejects, await socket.ReadToCloseAsync());
        await zero.Counted.Reach("pbft.link.connections.closed/TooManyRejects", 1);
        Assert.Equal([1], zero.Forgotten.Select(static peer => peer.Index)); // its waiting envelopes are dropped too
    }

    /// <summary>What a peer sends after the good-bye is not delivered.</summary>
    [Fact]
    public async Task Frames_from_a_disconnected_peer_are_not_delivered()
    {
        await using var zero = await LinkedSilo.StartAsync(_self, static options => options.MaxRejects = 0);
        using var socket = await DialAsync();
        await zero.Log.LineAsync("The link to replica 1 at");

        zero.Links.OnRejected(new(1), RejectReason.BadSignature);
        for (var i = 0; i < 10; i++)
            await socket.SendAsync(PortUnderTest.Frame(new byte[] { 1 }));
        Assert.Equal(LinkEnd.TooManyRejects, await socket.ReadToCloseAsync());

        await zero.Counted.Reach("pbft.link.connections.closed/TooManyRejects", 1);
        Assert.False(zero.TryNext(out _));
    }

    /// <summary>A peer has one link: its newest. An older link that hangs does not keep the peer out.</summary>
    [Fact]
    public async Task A_newer_link_replaces_the_older_one()
    {
        await using var zero = await LinkedSilo.StartAsync(_self);
        using var first = await DialAsync();
        using var second = await DialAsync();

        Assert.Equal(LinkEnd.Replaced, await first.ReadToCloseAsync());
        await zero.Counted.Reach("pbft.link.connections.closed/Replaced", 1);
        await second.SendAsync(PortUnderTest.Frame(new byte[] { 5 }));
        Assert.Equal([5], (await zero.NextAsync()).Envelope);
        Assert.Equal(0, zero.Counted["pbft.link.connections.refused/Penalty"]);
    }

    [Fact]
    public async Task A_flood_of_notices_is_not_delivered()
    {
        await using var zero = await LinkedSilo.StartAsync(_self);
        using var socket = await DialAsync();
        var flood = Enumerable
            .Repeat(RawLink.Notice(ReplicaProtocol.KeepAlive), 1000)
            .SelectMany(static bytes => bytes);

        await socket.SendAsync([.. flood, .. PortUnderTest.Frame(new byte[] { 5 })]);

        Assert.Equal([5], (await zero.NextAsync()).Envelope);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_peer_that_stalls_in_a_frame_gets_keep_alives_and_then_loses_its_link()
    {
        await using var zero = await LinkedSilo.StartAsync(_self, Impatient);
        using var socket = await DialAsync();

        await socket.SendAsync(PortUnderTest.Frame(new byte[] { 1, 2, 3 })[..^1]);

        Assert.Equal(ReplicaProtocol.KeepAlive, Assert.Single(await socket.ReadAsync()));
        await zero.Counted.Reach("pbft.link.connections.closed/Silent", 1);
        Assert.False(zero.TryNext(out _));
    }

    /// <summary>
    /// The peer also sends nothing. Its silence must not be the reported cause, because this silo's inbox is full and
    /// the link is not being read.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_peer_that_never_reads_loses_its_link()
    {
        await using var zero = await LinkedSilo.StartAsync(_self, Impatient);
        zero.IsFull = true;
        using var socket = await DialAsync();
        await socket.SendAsync(PortUnderTest.Frame(new byte[] { 1 }));
        await zero.NextAsync();
        await socket.ReadAsync(); // waits for a keep-alive, so that the silence is older than any blocked write

        var large = new byte[64 << 10];
        for (var i = 0; i < 1000; i++)
            zero.Links.Send(new(1), large);

        Assert.Contains("left a write unread for 2 s", await zero.Log.LineAsync("ended"), StringComparison.Ordinal);
    }

    public void Dispose() => _cluster.Dispose();

    private static void Impatient(ReplicaLinkOptions options) => options.MaxSilence = TimeSpan.FromSeconds(2);

    private Task<RawLink> DialAsync() => RawLink.DialAsync(_self, _cluster.IdentityOf(1).Certificate);
}
