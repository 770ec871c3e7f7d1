using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Security;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// A peer can only make a replica keep a limited amount, and a flood of one peer takes nothing from the others.
/// </summary>
/// <remarks>The replica is 3, and the primary 0. The clock does not move, so no allowance grows by itself.</remarks>
public sealed class InboxTests
{
    private readonly LoopUnderTest _backup = new(static context => context with { Replica = new(3) });

    private Inbox Inbox => _backup.Loop.Inbox;

    [Fact]
    public void A_flood_of_one_peer_is_dropped_and_the_others_are_heard_next()
    {
        var options = _backup.Context.Options;

        Assert.Equal((8 * options.LogWindow) + options.MaxPendingRequests, Fill(new(new byte[1], 1)));
        Assert.Null(Inbox.TryAdd(new(new byte[1], 2), out _));

        Assert.Equal([1, 2, 1], [Take().Origin, Take().Origin, Take().Origin]);
    }

    [Fact]
    public void A_lane_is_bounded_in_bytes_too()
    {
        var bytes = (8L * _backup.Context.Verifier.Limits.MaxEnvelopeBytes) + _backup.Context.Options.MaxPendingBytes;
        var large = new byte[1 << 20];

        Assert.Equal(bytes / large.Length, Fill(new(large, 1)));
        Assert.Null(Inbox.TryAdd(new(large, 2), out _));
    }

    [Fact]
    public void Messages_of_one_peer_arrive_in_order()
    {
        for (var n = 1; n <= 200; n++)
            Assert.Null(Inbox.TryAdd(new(new byte[n], 1), out _));
        for (var n = 1; n <= 200; n++)
            Assert.Equal(n, Take().Bytes.Length);
    }

    /// <summary>
    /// A link is not read while its peer has no room. Its votes would then wait for what clients made it forward.
    /// </summary>
    [Fact]
    public void Requests_that_a_peer_forwards_do_not_hold_up_its_link()
    {
        var request = new byte[100];
        request[1] = (byte)MessageKind.Request;

        Fill(new(request, 1));
        Assert.True(Inbox.HasRoom(new(1)));

        Fill(new(new byte[100], 1));
        Assert.False(Inbox.HasRoom(new(1)));
    }

    [Fact]
    public void Waiting_messages_of_one_peer_can_be_dropped()
    {
        var waiting = Fill(new(new byte[100], 1)) + Fill(new(new byte[] { 0, (byte)MessageKind.Request }, 1));
        _backup.Loop.Deliver(new(new byte[1], 2));

        _backup.Loop.Forget(new(1));

        Assert.Equal((1, waiting), (Inbox.Count, _backup.Watch.Dropped[DropReason.Forgotten]));
        Assert.Equal(2, Take().Origin);
    }

    /// <summary>
    /// A peer was held back when its link broke, and its waiting messages were dropped. The loop must not keep waking
    /// for those. When the peer is back, new ones are verified, even if all others are silent.
    /// </summary>
    [Fact]
    public void A_peer_is_heard_again_after_its_waiting_messages_were_dropped()
    {
        _backup.Flood(LoopUnderTest.HealthOf(1));
        _backup.Loop.Forget(new(1));
        _backup.Time.Advance(_backup.Loop.WakeAt.Since(Make.Noon));
        Assert.True(_backup.Run().Loop.WakeAt > _backup.Context.Clock.Now);

        _backup.Loop.Deliver(LoopUnderTest.HealthOf(1));

        Assert.Equal(0, _backup.Run().Loop.Inbox.Count);
    }

    /// <summary>
    /// Verifying a signature costs more than a MAC. If a peer signs without need, fewer of its messages are verified.
    /// The primary has to sign.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    // Its key is imported once.
    [InlineData(1, 1 + ((PeerLane.Burst - PeerLane.Verification) / (1 + PeerLane.Verification)))]
    [InlineData(0, PeerLane.Burst)]
    public void A_peer_that_signs_without_need_has_fewer_messages_verified(int peer, int expected)
    {
        var bytes = VoteOf(peer, sequence: 1).Bytes.ToArray();
        bytes[^1] ^= 1;

        Assert.Equal(expected, _backup.Flood(new(bytes, peer)));
        Assert.Equal(expected, _backup.Watch.Rejected[RejectReason.BadSignature]);
    }

    /// <summary>
    /// A faulty peer repeats a batch of many short requests. Their signatures are known, but to read them kept a backup
    /// behind the others.
    /// </summary>
    [Fact]
    public void A_peer_pays_for_each_request_in_a_batch()
    {
        var batch = BatchEncoding.Encode(default, [.. Enumerable.Repeat(new Request(default, [], new byte[1]), 511)]);

        var verified = _backup.Flood(new(new byte[1], 1, Verified: new FetchedBatch(new(1), batch, new(1))));

        Assert.Equal(PeerLane.Burst / 512, verified);
    }

    /// <summary>
    /// A faulty backup tells this replica nothing. The other backup's votes were held up, because the primary's counted
    /// for little.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_peer_may_sign_as_much_as_the_primary()
    {
        for (var i = 1; i <= 1500; i++) // more than a peer may sign at once
        {
            _backup.Loop.Deliver(VoteOf(replica: 0, sequence: i));
            _backup.Loop.Deliver(VoteOf(replica: 1, sequence: i));
            Assert.Equal(0, _backup.Run().Loop.Inbox.Count);
        }
    }

    /// <summary>A thousand useless votes under one MAC cost as little as seven.</summary>
    [Fact]
    public void A_peer_pays_for_each_message_in_a_pack()
    {
        var primary = new LoopUnderTest(static context =>
            context with
            {
                Verifier = new PackVerifier(context.Verifier.Limits),
            }
        );

        Assert.Equal(PeerLane.Burst / 1024, primary.Flood(VoteOf(replica: 1, sequence: 1)));
    }

    /// <summary>The primary must never fall behind with verifying what a correct backup forwards.</summary>
    [Fact]
    public void The_requests_that_a_correct_backup_forwards_are_verified_as_fast_as_they_come()
    {
        var units = RequestPool.ForwardBurst * (1 + PeerLane.Verification); // small requests cost most

        Assert.InRange(units / RequestPool.ForwardPeriod.TotalSeconds, 0, PeerLane.PerSecond);
        Assert.InRange(4 * units, 0, PeerLane.Burst - PeerLane.Reserve);
    }

    private static IncomingEnvelope VoteOf(int replica, long sequence)
    {
        var vote = new Vote(VotePhase.Commit, View.Initial, new(sequence), Digest.Zero, new(replica));
        return new(LoopUnderTest.SignerOf(replica).Sign(vote), replica);
    }

    /// <summary>Delivers an envelope until there is no room, and returns how often there was.</summary>
    private int Fill(IncomingEnvelope envelope)
    {
        var before = Inbox.Count;
        while (!_backup.Watch.Dropped.Remove(DropReason.NoRoom))
            _backup.Loop.Deliver(envelope);
        return Inbox.Count - before;
    }

    private IncomingEnvelope Take()
    {
        Assert.True(Inbox.TryTake(Make.Noon, out var envelope));
        return envelope;
    }

    private sealed class PackVerifier(WireLimits limits) : IEnvelopeVerifier
    {
        public WireLimits Limits => limits;

        public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
        {
            for (var i = 0; i < 1024; i++)
                inputs.Add(Input.Of(new Vote(VotePhase.Prepare, View.Initial, new(1), Digest.Zero, new(1))));
            return RejectReason.None;
        }
    }
}
