using System.Net;
using System.Net.WebSockets;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>At the client port: a client that floods is slowed down, and only it pays for that (ADR 0015).</summary>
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
    /// After too many refusals, the requests of a client are ignored until it has waited. Other clients are not
    /// affected.
    /// </summary>
    [Fact]
    public void A_client_that_is_refused_too_often_is_held_back()
    {
        var time = new ManualTime();
        var pace = new TokenBuckets<ClientId>(perSecond: 10, maxKeys: 4, time);
        ClientId greedy = new(1);

        for (var i = 0; i < 10; i++)
        {
            pace.Take(greedy);
            Assert.Equal(TimeSpan.Zero, pace.WaitOf(greedy));
        }

        pace.Take(greedy);
        Assert.NotEqual(TimeSpan.Zero, pace.WaitOf(greedy));
        Assert.Equal(TimeSpan.Zero, pace.WaitOf(new(2)));
        time.Advance(Second / 10);
        Assert.Equal(TimeSpan.Zero, pace.WaitOf(greedy));
    }

    /// <summary>The memory for clients is bounded. Clients that no longer have to wait are forgotten first.</summary>
    [Fact]
    public void The_memory_for_clients_is_bounded()
    {
        var time = new ManualTime();
        var pace = new TokenBuckets<ClientId>(perSecond: 1, maxKeys: 4, time);
        for (var i = 0; i < 3; i++)
            pace.Take(new(1));
        for (var client = 2; client <= 4; client++)
            pace.Take(new((UInt128)client));

        pace.Take(new(5));
        Assert.NotEqual(TimeSpan.Zero, pace.WaitOf(new(1)));

        for (var client = 100; client < 1000; client++)
        {
            for (var i = 0; i < 3; i++)
                pace.Take(new((UInt128)client));
        }

        Assert.Equal(TimeSpan.Zero, pace.WaitOf(new(1))); // forgotten too: there is no room for a thousand that must wait
    }

    /// <summary>A repeated signature is recognised. One that was seen long ago may be forgotten.</summary>
    [Fact]
    public void A_repeated_signature_is_recognised()
    {
        var pace = new RecentSignatures();
        byte[] one = [.. Enumerable.Range(1, 64).Select(static i => (byte)i)],
            other = [.. Enumerable.Range(9, 64).Select(static i => (byte)i)];

        Assert.False(pace.IsRepeated(one));
        Assert.False(pace.IsRepeated(other));
        Assert.True(pace.IsRepeated(one));
        Assert.False(pace.IsRepeated([]));
        Assert.False(pace.IsRepeated([]));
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
        Assert.Equal(TokenBucket.MaxWait, pace.WaitOf(bad)); // those that need not wait are forgotten first
        for (var i = 0; i < 20 * MaxAddresses; i++)
            pace.Take(0x0C00_0000 + (i / 20));
        Assert.Equal(TimeSpan.Zero, pace.WaitOf(bad)); // if too many have to wait, these are forgotten too
    }

    /// <summary>A client that connects again and again and sends garbage has to wait before it is served.</summary>
    [Fact]
    public async Task Garbage_on_several_connections_delays_the_next_one()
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

        // Ten, and one more for each connection that finds the budget used up. The last of these waits for its turn
        // like the others.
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

    /// <summary>
    /// A client that keeps sending requests that are refused is ignored for a while. After it has waited, it is served
    /// again.
    /// </summary>
    [Fact]
    public async Task A_client_whose_requests_are_refused_too_often_is_ignored_for_a_while()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRefusalsPerSecond = 5);
        port.Node.IsBusy = true;
        using var socket = await port.ConnectAsync();
        for (var i = 1; i <= 6; i++)
        {
            await PortUnderTest.SendAsync(socket, port.RequestFrame(i));
            await port.Counted.Reach("requests", i);
            await socket.ReceiveAsync(new byte[4096], TestContext.Current.CancellationToken).InTime();
        }

        await PortUnderTest.SendAsync(socket, port.RequestFrame(7));
        await port.Counted.Reach("requests.held_back", 1);

        port.Time.Advance(Second);
        await PortUnderTest.SendAsync(socket, port.RequestFrame(8));
        await port.Counted.Reach("requests", 7);
    }

    /// <summary>
    /// Refusals reach all connections of a client, and a faulty replica can send any number. A connection pays only for
    /// those of its own requests.
    /// </summary>
    [Fact]
    public async Task Refusals_of_requests_that_a_connection_did_not_send_do_not_hold_it_back()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRefusalsPerSecond = 5);
        using var socket = await port.ConnectAsync();
        await PortUnderTest.SendAsync(socket, port.RequestFrame(1));
        await port.Counted.Reach("requests", 1);

        for (var i = 2; i < 50; i++)
            port.Node.Send(
                port.Signer.Client,
                from: 3,
                port.Replicas.Sign(3, new(port.Signer.Client, SmallRequests.Session, i), ReplyStatus.Busy)
            );

        await PortUnderTest.SendAsync(socket, port.RequestFrame(50));
        await port.Counted.Reach("requests", 2);
    }

    /// <summary>A read goes to all replicas. One that refuses every read may lie, but f + 1 do not.</summary>
    [Fact]
    public void A_read_counts_as_refused_once_f_plus_1_replicas_refuse_it()
    {
        var asked = new AskedRequests(new(4));
        RequestId read = new(new(1), SessionId.None, 5),
            request = new(new(1), new(1), 1);
        for (var replica = 0; replica < 4; replica++)
            asked.Add(read, new(replica));
        asked.Add(request, new(0));

        Assert.False(asked.Refuse(read, new(3)));
        Assert.False(asked.Refuse(read, new(3))); // the same replica counts only once
        Assert.True(asked.Refuse(read, new(2)));
        Assert.False(asked.Refuse(request, new(3))); // replica 3 was not asked
        Assert.True(asked.Refuse(request, new(0)));
        Assert.False(asked.Refuse(request, new(0)));
        asked.Add(request, new(0));
        Assert.True(asked.Refuse(request, new(0)));
    }

    /// <summary>The memory for requests is bounded.</summary>
    [Fact]
    public void Only_the_latest_requests_are_remembered()
    {
        var asked = new AskedRequests(new(4));
        for (var number = 0; number <= AskedRequests.MaxRequests; number++)
            asked.Add(new(new(1), new(1), number), new(0));

        Assert.False(asked.Refuse(new(new(1), new(1), 0), new(0)));
        Assert.True(asked.Refuse(new(new(1), new(1), 1), new(0)));
    }

    /// <summary>The same holds for a client that repeats one request.</summary>
    [Fact]
    public async Task A_request_that_is_repeated_too_often_is_ignored()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRefusalsPerSecond = 5);
        using var socket = await port.ConnectAsync();
        var frame = port.RequestFrame(1);
        for (var i = 1; i <= 20; i++)
            await PortUnderTest.SendAsync(socket, frame);

        // The first is no repetition, and six repetitions are handled.
        await port.Counted.Reach("requests.held_back", 13);
        Assert.Equal(7, port.Counted["requests"]);
        await port.AssertServesAsync();
    }

    /// <summary>
    /// It makes no difference whether the repetitions come in one message or over many connections. Each replica may
    /// have a request once.
    /// </summary>
    [Theory]
    [InlineData(1, 20)]
    [InlineData(20, 1)]
    public async Task A_request_that_is_repeated_too_often_in_other_ways_is_ignored_too(int connections, int copies)
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRefusalsPerSecond = 5);
        var message = Enumerable.Repeat(port.RequestFrame(1), copies).SelectMany(static one => one).ToArray();
        for (var i = 0; i < connections; i++)
        {
            var socket = await port.ConnectAsync();
            await PortUnderTest.SendAsync(socket, message);
        }

        await port.Counted.Reach("requests.held_back", 13);
        Assert.Equal(7, port.Counted["requests"]);
    }

    /// <summary>Whoever only knows a client's public key cannot use up what that client may ask.</summary>
    [Fact]
    public async Task Forged_requests_do_not_hold_back_the_client_that_they_name()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRefusalsPerSecond = 5);
        using var key = KeyPair.Create();
        var forged = new ClientSigner(port.Node.Membership.Id, key, new WireLimits(port.Replicas.Options))
            .SignSmall(7)
            .Envelope.ToArray();
        const int keyAt = 3 + ClusterId.Bytes;
        port.Signer.SignSmall(2).Envelope.Span.Slice(keyAt, EnvelopeEncoding.KeyBytes).CopyTo(forged.AsSpan(keyAt));
        using var forger = await port.ConnectAsync();
        await PortUnderTest.SendAsync(
            forger,
            Enumerable.Repeat(PortUnderTest.Frame(forged), 20).SelectMany(static one => one).ToArray()
        );
        await port.Counted.Reach("envelopes.rejected/BadSignature", 20);

        using var client = await port.ConnectAsync();
        await PortUnderTest.SendAsync(client, port.RequestFrame(1));
        await port.Counted.Reach("requests", 1);
    }

    /// <summary>
    /// If such a client does not stop, its connection is not read for a while, because reading costs time too.
    /// </summary>
    [Fact]
    public async Task A_client_that_ignores_pauses_is_not_read_for_a_while()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRefusalsPerSecond = 5);
        using var socket = await port.ConnectAsync();
        var frame = port.RequestFrame(1);
        for (var i = 1; i <= 7 + 32 + 8; i++)
            await PortUnderTest.SendAsync(socket, frame);

        await port.Counted.Reach("requests.held_back", 32);
        await port.AssertServesAsync();
        Assert.Equal(32, port.Counted["requests.held_back"]);

        port.Time.Advance(TimeSpan.FromMilliseconds(50));
        await port.Counted.Reach("requests.held_back", 40);
    }

    /// <summary>
    /// A connection is still read if other requests on it are handled. When everything is overloaded, a wait would only
    /// make those clients ask again.
    /// </summary>
    [Fact]
    public async Task A_connection_is_still_read_if_other_requests_on_it_are_handled()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRefusalsPerSecond = 5);
        using var socket = await port.ConnectAsync();
        using var key = SignedReplicas.KeyOf(102);
        var other = new ClientSigner(port.Replicas.Cluster.Id, key, new WireLimits(port.Replicas.Options));
        var frame = port.RequestFrame(1);
        for (var i = 1; i <= 7; i++)
            await PortUnderTest.SendAsync(socket, frame);

        for (var i = 1; i <= 80; i++)
        {
            await PortUnderTest.SendAsync(socket, frame);
            if (i % 8 == 0)
                await PortUnderTest.SendAsync(socket, PortUnderTest.Frame(other.SignSmall(i).Envelope));
        }

        await port.Counted.Reach("requests.held_back", 80);
        await port.Counted.Reach("requests", 17);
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
