using OrleansPbft.Core;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// A peer can only make a replica keep a limited amount, and a flood of one peer takes nothing from the others.
/// </summary>
public sealed class InboundPipelineTests : IDisposable
{
    private const int MaxLane = 10;
    private const int MaxVerified = 4096;

    private readonly KeyPair[] _keys = [.. Enumerable.Range(0, 4).Select(static _ => KeyPair.Create())];
    private readonly Watch _watch = new();
    private readonly Membership _membership;
    private readonly EnvelopeVerifier _verifier;

    public InboundPipelineTests()
    {
        _membership = new([.. _keys.Select(static key => key.PublicKey)]);
        _verifier = new(_membership, new() { Cluster = new(4) }, new(new()));
    }

    [Fact]
    public void A_flood_of_one_peer_is_dropped_and_the_others_are_heard_next()
    {
        var pipeline = Make(new(MaxLane, 100_000));
        var flood = VoteOf(replica: 1, sequence: 1);

        // Nobody takes the verified messages. So in the end no more are verified, and lane 1 is full.
        var accepted = Enumerable.Range(0, 2 * MaxVerified).Count(_ => pipeline.TryEnqueue(1, flood));
        Assert.Equal(MaxVerified + MaxLane, accepted);
        Assert.Equal(MaxVerified - MaxLane, _watch.Dropped[DropReason.NoRoom]);
        Assert.True(pipeline.TryEnqueue(2, VoteOf(replica: 2, sequence: 7)));

        for (var i = 0; i < MaxVerified; i++)
            Assert.Equal(1, Take(pipeline).Sender.Index);
        Assert.Contains(new[] { Take(pipeline), Take(pipeline) }, static vote => vote.Sender.Index == 2);
    }

    [Fact]
    public void A_lane_is_bounded_in_bytes_too()
    {
        var pipeline = Make(new(MaxLane, 100_000));

        Assert.False(pipeline.TryEnqueue(1, new(new byte[100_001], 1)));
        Assert.True(pipeline.TryEnqueue(2, new(new byte[60_000], 1)));
    }

    [Fact]
    public void Messages_of_one_peer_arrive_in_order()
    {
        var pipeline = Make(new(MaxLane, 100_000));
        for (var n = 1; n <= 200; n++)
            Assert.True(pipeline.TryEnqueue(3, VoteOf(replica: 3, sequence: n)));
        for (var n = 1; n <= 200; n++)
            Assert.Equal(n, Take(pipeline).Sequence.Value);
    }

    /// <summary>
    /// Verifying a signature costs more than a MAC. If a peer signs without need, fewer of its messages are verified.
    /// The primary has to sign.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    // Its key is imported once.
    [InlineData(-1, 1 + ((PeerLane.Burst - PeerLane.Verification) / (1 + PeerLane.Verification)))]
    [InlineData(1, PeerLane.Burst)]
    public void A_peer_that_signs_without_need_has_fewer_messages_verified(int primary, int expected)
    {
        var pipeline = Make(new(2 * PeerLane.Burst, 1 << 30, LaneOrigin.Peer));
        pipeline.Primary = primary;
        var bytes = VoteOf(replica: 1, sequence: 1).Bytes.ToArray();
        bytes[^1] ^= 1;

        for (var i = 0; i < 2 * PeerLane.Burst; i++)
            Assert.True(pipeline.TryEnqueue(1, new(bytes, 1)));

        Assert.Equal(expected, _watch.Rejected[RejectReason.BadSignature]);
        Assert.Equal((2 * PeerLane.Burst) - expected, pipeline.Waiting); // the clock does not move in this test
    }

    [Fact]
    public void Waiting_messages_of_one_peer_can_be_dropped()
    {
        var pipeline = Make(new(2 * PeerLane.Burst, 1 << 30, LaneOrigin.Peer));
        var vote = VoteOf(replica: 1, sequence: 1);
        for (var i = 0; i < 2 * PeerLane.Burst; i++)
            Assert.True(pipeline.TryEnqueue(1, vote));
        Assert.Equal(MaxVerified, pipeline.Backlog); // nobody takes the verified messages

        pipeline.Forget(1);

        Assert.Equal(0, pipeline.Waiting);
        Assert.Equal((2 * PeerLane.Burst) - MaxVerified, _watch.Dropped[DropReason.Forgotten]);
        Assert.True(pipeline.TryEnqueue(0, VoteOf(replica: 0, sequence: 1)));
        pipeline.Taken(MaxVerified);
        Assert.Equal(0, pipeline.Waiting);
    }

    /// <summary>
    /// A peer was held back when its link broke, and its waiting messages were dropped. When it is back, new ones are
    /// verified, even if all others are silent.
    /// </summary>
    [Fact]
    public void A_peer_is_heard_again_after_its_waiting_messages_were_dropped()
    {
        var time = new ManualTime();
        var pipeline = Make(new(MaxLane, 100_000, LaneOrigin.Peer), time);
        var vote = VoteOf(replica: 1, sequence: 1);
        while (pipeline.Waiting == 0)
        {
            Assert.True(pipeline.TryEnqueue(1, vote));
            if (pipeline.Backlog > 0)
                Take(pipeline);
        }

        pipeline.Forget(1);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(pipeline.TryEnqueue(1, vote));

        Assert.Equal((0, 1), (pipeline.Waiting, pipeline.Backlog));
    }

    /// <summary>Thousands of the largest requests would otherwise wait for a machine that is held up.</summary>
    [Fact]
    public void Verified_inputs_are_bounded_in_bytes()
    {
        var pipeline = Make(new(1000, 1L << 30));
        var large = new IncomingEnvelope(new byte[1 << 20], 1, Verified: new Request(default, [], default));

        for (var i = 0; i < 100; i++)
            Assert.True(pipeline.TryEnqueue(1, large));
        Assert.Equal((32, 68), (pipeline.Backlog, pipeline.Waiting));
        Take(pipeline);

        Assert.Equal((32, 67), (pipeline.Backlog, pipeline.Waiting));
    }

    /// <summary>
    /// A faulty peer repeats a batch of many short requests. Their signatures are known, but to read them kept a backup
    /// behind the others.
    /// </summary>
    [Fact]
    public void A_peer_pays_for_each_request_in_a_batch()
    {
        var pipeline = Make(new(1000, 1L << 30, LaneOrigin.Peer));
        var batch = BatchEncoding.Encode(default, [.. Enumerable.Repeat(new Request(default, [], new byte[1]), 511)]);

        for (var i = 0; i < 100; i++)
            Assert.True(pipeline.TryEnqueue(1, new(new byte[1], 1, Verified: new FetchedBatch(new(1), batch, new(1)))));

        Assert.Equal(PeerLane.Burst / 512, pipeline.Backlog);
    }

    /// <summary>
    /// A faulty backup tells this replica nothing. The other backup's votes were held up, because the primary's counted
    /// for little.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_peer_may_sign_as_much_as_the_primary()
    {
        var pipeline = Make(new(MaxLane, 100_000, LaneOrigin.Peer));
        pipeline.Primary = 0;

        for (var i = 1; i <= 1500; i++) // more than a peer may sign at once
        {
            for (var from = 0; from <= 1; from++)
                Assert.True(pipeline.TryEnqueue(from, VoteOf(from, sequence: i)));
        }

        Assert.Equal(0, pipeline.Waiting);
    }

    /// <summary>A thousand useless votes under one MAC cost as little as seven.</summary>
    [Fact]
    public void A_peer_pays_for_each_message_in_a_pack()
    {
        var context = Loops.MakeContext(_watch, new PackVerifier(_verifier.Limits), new ManualTime());
        var pipeline = new InboundPipeline([default, new(1000, 100_000, LaneOrigin.Peer)], context, static failure =>
            throw failure
        );

        for (var i = 0; i < 100; i++)
        {
            Assert.True(pipeline.TryEnqueue(1, VoteOf(replica: 1, sequence: 1)));
            while (pipeline.Backlog > 0)
                Take(pipeline);
        }

        Assert.Equal(100 - (PeerLane.Burst / 1024), pipeline.Waiting);
    }

    /// <summary>The primary must never fall behind with verifying what a correct backup forwards.</summary>
    [Fact]
    public void The_requests_that_a_correct_backup_forwards_are_verified_as_fast_as_they_come()
    {
        var units = RequestPool.ForwardBurst * (1 + PeerLane.Verification); // small requests cost most

        Assert.InRange(units / RequestPool.ForwardPeriod.TotalSeconds, 0, PeerLane.PerSecond);
        Assert.InRange(4 * units, 0, PeerLane.Burst - PeerLane.Reserve);
    }

    public void Dispose()
    {
        foreach (var key in _keys)
            key.Dispose();
    }

    private static Vote Take(InboundPipeline pipeline)
    {
        Assert.True(pipeline.TryTake(out var arrival));
        pipeline.Taken(1);
        return arrival.Input.Vote;
    }

    private InboundPipeline Make(LaneBounds bounds, ManualTime? time = null) =>
        new(
            [bounds, bounds, bounds, bounds],
            Loops.MakeContext(_watch, _verifier, time ?? new ManualTime()),
            static failure => Assert.Fail(failure.ToString())
        );

    private IncomingEnvelope VoteOf(int replica, long sequence)
    {
        var signer = new ReplicaSigner(_membership.Id, new(replica), _keys[replica]);
        return new(
            signer.Sign(new Vote(VotePhase.Prepare, View.Initial, new(sequence), Digest.Zero, new(replica))),
            replica
        );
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
