using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// A peer can only make a replica keep a limited amount, and a flood of one peer takes nothing from the others.
/// </summary>
/// <remarks>
/// The inbox belongs to replica 3, and replica 0 is the primary. The clock stands still, so no rate limit refills.
/// </remarks>
public sealed class InboxTests
{
    private readonly LoopUnderTest _backup = new(static context => context with { Replica = new(3) });

    private Inbox Inbox => _backup.Loop.Inbox;

    [Fact]
    public void A_flood_from_one_peer_is_dropped_and_other_peers_are_served_next()
    {
        var options = _backup.Context.Options;

        Assert.Equal((8 * options.LogWindow) + options.MaxPendingRequests, Fill(new(new byte[1], 1)));
        Assert.Null(Inbox.TryAdd(new(new byte[1], 2), out _));

        Assert.Equal([1, 2, 1], [Take().Origin, Take().Origin, Take().Origin]);
    }

    [Fact]
    public void A_queue_is_bounded_in_bytes_too()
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
    /// A link is not read while its peer's queue is full. If forwarded requests filled that queue, clients could delay
    /// the peer's votes.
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

        Assert.Equal((1, waiting), (Inbox.Count, _backup.Observed.Dropped[DropReason.Forgotten]));
        Assert.Equal(2, Take().Origin);
    }

    /// <summary>
    /// A peer was being throttled when its link broke, and its queued messages were dropped. The loop must not keep
    /// waking for them. When the peer returns, its new messages are verified even if all other peers are silent.
    /// </summary>
    [Fact]
    public void Messages_of_a_peer_are_accepted_again_after_its_waiting_messages_were_dropped()
    {
        _backup.Flood(LoopUnderTest.HealthOf(1) with { Bytes = new byte[1 << 20] });
        _backup.Loop.Forget(new(1));
        _backup.Time.Advance(Inbox.ThrottledUntil.Since(Make.Noon));
        Assert.True(_backup.Run().Loop.WakeAt > _backup.Context.Clock.Now);

        _backup.Loop.Deliver(LoopUnderTest.HealthOf(1));

        Assert.Equal(0, _backup.Run().Loop.Inbox.Count);
    }

    /// <summary>Delivers an envelope until the inbox refuses it, and returns how many copies were accepted.</summary>
    private int Fill(IncomingEnvelope envelope)
    {
        var before = Inbox.Count;
        while (!_backup.Observed.Dropped.Remove(DropReason.NoRoom))
            _backup.Loop.Deliver(envelope);
        return Inbox.Count - before;
    }

    private IncomingEnvelope Take()
    {
        Assert.True(Inbox.TryTake(Make.Noon, out var envelope, out _));
        return envelope;
    }
}
