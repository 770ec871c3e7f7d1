using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>Before anything is verified: which messages wait, and whose turn it is (ADR 0015).</summary>
public sealed class LaneTests : IDisposable
{
    private static readonly Instant Noon = new(1_700_000_000_000_000);
    private static readonly ProtocolOptions Options = new() { Cluster = new(4) };

    private readonly KeyPair[] _clients = [.. Enumerable.Range(0, 3).Select(static _ => KeyPair.Create())];

    /// <summary>A flooding client gets half of the lane, and the next client still finds room.</summary>
    [Fact]
    public void A_flooding_client_leaves_room_in_the_lane()
    {
        var lane = new ClientLane(new(100, 1 << 20), new(Options));

        Assert.Equal(50, Fill(lane, client: 0, count: 1000));
        Assert.Equal(25, Fill(lane, client: 1, count: 1000));
        Assert.Equal(1, Fill(lane, client: 2, count: 1));
    }

    /// <summary>The same for bytes.</summary>
    [Fact]
    public void A_flooding_client_leaves_room_for_the_bytes_of_others()
    {
        var envelope = RequestOf(0, 1);
        var lane = new ClientLane(new(100_000, 10L * envelope.Bytes.Length), new(Options));

        Assert.Equal(5, Fill(lane, client: 0, count: 1000));
        Assert.Equal(1, Fill(lane, client: 1, count: 1));
    }

    /// <summary>
    /// Clients take turns, and each client's messages stay in order. A client without waiting messages is skipped.
    /// </summary>
    [Fact]
    public void Clients_take_turns_in_the_lane()
    {
        var lane = new ClientLane(new(100, 1 << 20), new(Options));
        Fill(lane, client: 0, count: 4);
        Fill(lane, client: 1, count: 2);

        var taken = new List<string>();
        while (lane.TryTake(out var envelope))
            taken.Add(Name(envelope));

        Assert.Equal(["0/1", "1/1", "0/2", "1/2", "0/3", "0/4"], taken);
        Assert.Equal(0, lane.Count);
        Assert.True(lane.IsBelowHalf);
    }

    /// <summary>Bytes that are not a request count as one more client, and do no harm.</summary>
    [Fact]
    public void Bytes_that_are_not_a_request_count_as_one_more_client()
    {
        var lane = new ClientLane(new(100, 1 << 20), new(Options));
        for (var i = 0; i < 10; i++)
            Assert.True(lane.TryAdd(new(new byte[i], IncomingEnvelope.FromClients)));
        Fill(lane, client: 0, count: 1);

        Assert.True(lane.TryTake(out _));
        Assert.True(lane.TryTake(out var second));
        Assert.Equal("0/1", Name(second));
    }

    /// <summary>
    /// The messages of a flooding peer are verified at a limited rate, which is higher if the others send more.
    /// </summary>
    [Theory]
    [InlineData(4, 500)]
    [InlineData(10, 100)]
    public void A_flooding_peer_is_heard_at_a_limited_rate(int replicas, int forOthers)
    {
        var lane = new PeerLane(new(10, 1000), new(replicas));
        long verified = 0;

        Assert.Equal(PeerLane.Burst, Drain(Noon));
        Assert.True(lane.IsHeld);
        Assert.Equal(PeerLane.PerSecond, Drain(Noon.Plus(TimeSpan.FromSeconds(1))));
        verified += 500; // messages of others
        Assert.Equal(forOthers, Drain(Noon.Plus(TimeSpan.FromSeconds(1))));
        Assert.Equal(PeerLane.Burst, Drain(Noon.Plus(TimeSpan.FromHours(1))));

        int Drain(Instant now)
        {
            var count = 0;
            while (lane.MayVerify(now, verified))
            {
                lane.OnVerified(1);
                verified++;
                count++;
            }

            return count;
        }
    }

    /// <summary>
    /// A faulty backup could send as much as all requests in the proposals cost. That doubled the work of the one
    /// backup that it chose.
    /// </summary>
    [Theory]
    [InlineData(1, 1)]
    [InlineData(100, 25)]
    public void A_quarter_of_the_signatures_from_the_primary_count_for_the_others(int verifications, int counted) =>
        Assert.Equal(
            counted * PeerLane.Verification,
            PeerLane.SurchargeOf(bytes: 100, verifications, [], isOfPrimary: true)
        );

    /// <summary>
    /// A peer pays for the work that it causes. If this replica must verify more for a peer, it verifies fewer of its
    /// envelopes.
    /// </summary>
    [Fact]
    public void A_peer_that_causes_more_work_has_fewer_messages_verified()
    {
        var lane = new PeerLane(new(10, 1000), new(4));
        var verified = 0;
        for (; lane.MayVerify(Noon, PeerLane.Verification * verified); verified++)
            lane.OnVerified(PeerLane.Verification);

        Assert.Equal(1 + (PeerLane.Burst / PeerLane.Verification), verified); // the last one on credit
        Assert.False(lane.MayVerify(Noon.Plus(TimeSpan.FromMilliseconds(1)), PeerLane.Verification * verified));
        Assert.True(lane.MayVerify(Noon.Plus(TimeSpan.FromMilliseconds(2)), PeerLane.Verification * verified));
    }

    /// <summary>
    /// Clients can have a peer forward as much as they like. What it says itself is verified all the same.
    /// </summary>
    [Fact]
    public void Requests_that_a_peer_forwards_leave_room_for_its_votes()
    {
        var votes = new PeerLane(new(10, 1000), new(4));
        var requests = new PeerLane(new(10, 1000), new(4), votes);
        var verified = 0;
        for (; requests.MayVerify(Noon, verified); verified++)
            requests.OnVerified(1);

        Assert.Equal((true, false), (requests.IsHeld, votes.IsHeld));
        var before = verified;
        for (; votes.MayVerify(Noon, verified); verified++)
            votes.OnVerified(1);
        Assert.Equal(PeerLane.Reserve - 1, verified - before);
        Assert.Equal(PeerLane.Burst, verified); // together as much as any peer
    }

    /// <summary>No peer loses anything when the clock goes back.</summary>
    [Fact]
    public void A_peer_is_not_held_back_when_the_clock_goes_back()
    {
        var lane = new PeerLane(new(10, 1000), new(4));
        Assert.True(lane.MayVerify(Noon, 0));
        Assert.True(lane.MayVerify(Noon.Plus(TimeSpan.FromHours(-1)), 0));
        Assert.False(lane.IsHeld);
    }

    public void Dispose()
    {
        foreach (var key in _clients)
            key.Dispose();
    }

    private int Fill(ClientLane lane, int client, int count) =>
        Enumerable.Range(1, count).Count(i => lane.TryAdd(RequestOf(client, i)));

    private IncomingEnvelope RequestOf(int client, long number) =>
        new(
            new ClientSigner(new(7), _clients[client], new(Options))
                .SignRequest(new(1), number, [new byte[1]])
                .Envelope,
            IncomingEnvelope.FromClients
        );

    private string Name(in IncomingEnvelope envelope)
    {
        Assert.Equal(RejectReason.None, EnvelopeFrame.TryRead(envelope.Bytes, new(Options), out var frame));
        var client = ClientId.Of(frame.ClientKey.Span);
        Assert.Equal(RejectReason.None, MessageEncoding.TryReadRequest(frame, new(Options), client, out var request));
        return $"{Array.FindIndex(_clients, key => key.PublicKey.ClientId == client)}/{request!.Id.Number}";
    }
}
