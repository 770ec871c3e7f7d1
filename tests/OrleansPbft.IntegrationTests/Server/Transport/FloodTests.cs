using System.Net;
using System.Net.WebSockets;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>At the client port: a client that floods is slowed down, and only it pays for that.</summary>
public sealed class FloodTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    /// <summary>
    /// All connections share one budget for rejected envelopes: one second's worth at once, then the permitted rate.
    /// </summary>
    [Fact]
    public void Rejected_envelopes_beyond_the_permitted_rate_cause_a_wait()
    {
        var time = new ManualTime();
        var budget = new TokenBucket(burst: 100, perSecond: 100, time.TimestampFrequency);

        for (var i = 0; i < 100; i++)
            Assert.Equal(TimeSpan.Zero, budget.Take(time.GetTimestamp()));
        Assert.Equal(Second / 100, budget.Take(time.GetTimestamp()));
        Assert.Equal(2 * Second / 100, budget.Take(time.GetTimestamp()));
        time.Advance(Second / 2);
        Assert.Equal(TimeSpan.Zero, budget.Take(time.GetTimestamp()));
        time.Advance(TimeSpan.FromHours(1));
        for (var i = 0; i < 100; i++)
            Assert.Equal(TimeSpan.Zero, budget.Take(time.GetTimestamp()));
        Assert.NotEqual(TimeSpan.Zero, budget.Take(time.GetTimestamp()));
    }

    /// <summary>
    /// If too many connections from an address had to be ended, its next one waits. Others do not. The memory for
    /// addresses is bounded.
    /// </summary>
    [Fact]
    public void An_address_that_was_disconnected_too_often_has_to_wait()
    {
        var time = new ManualTime();
        const int MaxAddresses = 4096;
        var pace = new TokenBuckets<object>(perSecond: 10, MaxAddresses, time);
        IPAddress bad = new([10, 0, 0, 1]),
            good = new([10, 0, 0, 2]);

        for (var i = 0; i < 10; i++)
        {
            Assert.Equal(TimeSpan.Zero, pace.WaitOf(bad));
            pace.Take(bad);
        }

        pace.Take(bad);
        Assert.Equal(Second / 10, pace.WaitOf(bad));
        Assert.Equal(TimeSpan.Zero, pace.WaitOf(good));
        time.Advance(Second / 10);
        Assert.Equal(TimeSpan.Zero, pace.WaitOf(bad));

        for (var i = 0; i < 1000; i++)
            pace.Take(bad);
        Assert.Equal(TokenBucket.MaxWait, pace.WaitOf(bad));
        for (var i = 0; i < MaxAddresses; i++)
            pace.Take(0x0B00_0000 + i);
        Assert.Equal(TokenBucket.MaxWait, pace.WaitOf(bad)); // addresses without a wait are evicted first
        for (var i = 0; i < 20 * MaxAddresses; i++)
            pace.Take(0x0C00_0000 + (i / 20));
        Assert.Equal(TimeSpan.Zero, pace.WaitOf(bad)); // if too many addresses must wait, those are evicted too
    }

    /// <summary>A client that connects again and again and sends garbage has to wait before it is served.</summary>
    [Fact]
    public async Task Garbage_on_several_connections_delays_the_next_connection()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxOffencesPerSecond = 1);
        for (var i = 0; i < 2; i++)
        {
            using var socket = await port.ConnectAsync();
            await PortUnderTest.SendAsync(socket, new byte[7]);
            Assert.Equal(WebSocketCloseStatus.InvalidPayloadData, await PortUnderTest.ReadToCloseAsync(socket));
            await port.Counted.Reach("connections.closed/BadFrame", i + 1);
        }

        var third = port.ConnectAsync();
        await port.Counted.Reach("connections.delayed", 1);
        Assert.False(third.IsCompleted);
        port.Time.Advance(Second);

        using var served = await third;
        Assert.Equal(WebSocketState.Open, served.State);
    }

    /// <summary>
    /// Several connections send envelopes that do not verify. Once the budget is used up, none of them is read until
    /// there is room again.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Bad_signatures_are_verified_only_as_fast_as_the_budget_allows()
    {
        await using var port = await PortUnderTest.StartAsync(static options =>
            (options.MaxRejectsPerSecond, options.MaxRejects) = (10, 1000)
        );
        var sockets = new List<ClientWebSocket>();
        for (var i = 0; i < 3; i++)
            sockets.Add(await port.ConnectAsync());
        foreach (var socket in sockets)
            await PortUnderTest.SendAsync(socket, Forged(port, count: 8));

        // The budget allows ten rejections, and each connection that then finds it used up adds one more before it
        // waits.
        await port.Counted.Reach("envelopes.rejected/BadSignature", 11);
        await port.AssertServesAsync();
        Assert.InRange(port.Counted["envelopes.rejected/BadSignature"], 11, 13);
        port.Time.Advance(Second / 2);

        await port.Counted.Reach("envelopes.rejected/BadSignature", 14);
        foreach (var socket in sockets)
            socket.Dispose();
    }

    /// <summary>A connection is closed if it would have to wait too long for room in the budget.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_connection_that_would_have_to_wait_too_long_is_closed()
    {
        await using var port = await PortUnderTest.StartAsync(static options =>
            (options.MaxRejectsPerSecond, options.MaxRejects) = (1, 1000)
        );
        var sockets = new List<ClientWebSocket>();
        for (var i = 0; i < 4; i++)
            sockets.Add(await port.ConnectAsync());
        for (var i = 0; i < 4; i++)
        {
            await PortUnderTest.SendAsync(sockets[i], Forged(port, count: 2));
            await port.Counted.Reach("envelopes.rejected/BadSignature", i + 1);
        }

        Assert.Equal(WebSocketCloseStatus.PolicyViolation, await PortUnderTest.ReadToCloseAsync(sockets[3]));
        await port.Counted.Reach("connections.closed/TooManyRejects", 1);
        foreach (var socket in sockets)
            socket.Dispose();
    }

    /// <summary>
    /// A disconnected client that goes on sending instead of answering the good-bye is cut off before its time for the
    /// answer is over.
    /// </summary>
    [Fact]
    public async Task A_disconnected_client_that_keeps_sending_is_cut_off()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxMessageBytes = 512 << 10);
        using var socket = await port.ConnectAsync();
        await PortUnderTest.SendAsync(socket, new byte[] { 9, 9, 9 });

        try
        {
            for (var i = 0; i < 64; i++)
                await PortUnderTest.SendAsync(socket, new byte[64 << 10]);
        }
        catch (WebSocketException)
        {
            // The connection is cut already.
        }

        await port.Counted.Reach("connections.closed/BadFrame", 1); // although the test's clock stands still
    }

    /// <summary>An attacker who knows only a client's public key cannot use up that client's allowance.</summary>
    [Fact]
    public async Task Forged_requests_do_not_hold_back_the_client_that_they_name()
    {
        await using var port = await PortUnderTest.StartAsync();
        var charges = 0;
        port.Node.OnCharged = _ => Second * Interlocked.Increment(ref charges);
        using var key = KeyPair.Create();
        var forged = new ClientSigner(port.Node.Membership.Id, key, new WireLimits(port.Replicas.Options))
            .SignSmall(7)
            .Envelope.ToArray();
        const int keyAt = 3 + ClusterId.Bytes;
        port.Signer.SignSmall(2).Envelope.Span.Slice(keyAt, EnvelopeEncoding.KeyBytes).CopyTo(forged.AsSpan(keyAt));
        using var forger = await port.ConnectAsync();
        await PortUnderTest.SendAsync(
            forger,
            Enumerable.Repeat(PortUnderTest.Frame(forged), 20).SelectMany(static bytes => bytes).ToArray()
        );
        await port.Counted.Reach("envelopes.rejected/BadSignature", 20);
        Assert.Equal(0, charges);

        using var client = await port.ConnectAsync();
        await PortUnderTest.SendAsync(client, port.RequestFrame(1));
        await port.Counted.Reach("requests", 1);
    }

    /// <summary>
    /// Reading and verifying also cost time, so the port stops reading and leaves the requests in the TCP buffers.
    /// </summary>
    [Fact]
    public async Task A_client_beyond_its_share_is_not_read_until_it_has_waited()
    {
        await using var port = await PortUnderTest.StartAsync();
        port.Node.OnCharged = client => client == port.Signer.Client ? Second : TimeSpan.Zero;
        using var socket = await port.ConnectAsync();

        await PortUnderTest.SendAsync(socket, (byte[])[.. port.RequestFrame(1), .. port.RequestFrame(2)]);
        await port.Counted.Reach("throttled", 1);
        await port.AssertServesAsync();
        Assert.Equal(1, port.Counted["throttled"]);

        port.Time.Advance(Second);
        await port.Counted.Reach("throttled", 2);
    }

    private static byte[] Forged(PortUnderTest port, int count) =>
        [
            .. Enumerable
                .Range(1, count)
                .SelectMany(i =>
                {
                    var envelope = port.Signer.SignSmall(i).Envelope.ToArray();
                    envelope[^1] ^= 1;
                    return PortUnderTest.Frame(envelope);
                }),
        ];
}
