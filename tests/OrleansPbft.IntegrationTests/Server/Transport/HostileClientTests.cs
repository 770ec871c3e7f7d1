using System.Net.WebSockets;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>A hostile client loses its connection, is counted, and costs the others nothing.</summary>
public sealed class HostileClientTests
{
    /// <summary>Bytes that are not frames end the connection, because nothing after them can be understood.</summary>
    [Theory]
    [InlineData(new byte[] { }, "Truncated")]
    [InlineData(new byte[] { 1, 2 }, "Truncated")]
    [InlineData(new byte[] { 200, 0, 0, 0, 0, 1, 2, 3 }, "Truncated")]
    [InlineData(new byte[] { 255, 255, 255, 255, 0 }, "TooLarge")]
    [InlineData(new byte[] { 1, 0, 0, 0, 4, 1 }, "SenderNotInCluster")]
    public async Task Invalid_frames_end_the_connection(byte[] message, string reason)
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();

        await PortUnderTest.SendAsync(socket, message);

        Assert.Equal(WebSocketCloseStatus.InvalidPayloadData, await PortUnderTest.ReadToCloseAsync(socket));
        Assert.Equal(1, port.Counted[$"envelopes.rejected/{reason}"]);
        await AssertOnlyOthersAreServedAsync(port);
    }

    /// <summary>A message is refused as soon as it is too long, before it has arrived completely.</summary>
    [Fact]
    public async Task A_message_that_is_too_long_ends_the_connection()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxMessageBytes = 8192);
        using var socket = await port.ConnectAsync();

        await PortUnderTest.SendAsync(socket, new byte[9000], end: false);

        Assert.Equal(WebSocketCloseStatus.MessageTooBig, await PortUnderTest.ReadToCloseAsync(socket));
        Assert.Equal(1, port.Counted["envelopes.rejected/TooLarge"]);
        await AssertOnlyOthersAreServedAsync(port);
    }

    [Fact]
    public async Task A_text_message_ends_the_connection()
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();

        await PortUnderTest.SendAsync(socket, "{\"hello\":1}"u8.ToArray(), WebSocketMessageType.Text);

        Assert.Equal(WebSocketCloseStatus.InvalidMessageType, await PortUnderTest.ReadToCloseAsync(socket));
        await AssertOnlyOthersAreServedAsync(port);
    }

    /// <summary>
    /// Only a client's REQUEST passes. Everything else is counted by its reason, and never reaches a replica.
    /// </summary>
    [Fact]
    public async Task Only_authentic_requests_pass()
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();
        using var others = new SignedReplicas(firstSecret: 11);
        using var key = KeyPair.Create();
        var limits = new WireLimits(port.Replicas.Options);
        var honest = port.Signer.SignSmall(5).Envelope.ToArray();
        var unsigned = honest[..^64];
        unsigned[^1] = 0;
        var altered = (byte[])honest.Clone();
        altered[^1] ^= 1;
        var unknownKind = (byte[])honest.Clone();
        unknownKind[1] = 99;
        byte[][] envelopes =
        [
            // A REPLY of a real replica.
            port.Replicas.Sign(0, new(new(1), new(1), 1), ReplyStatus.Executed, SignedReplicas.Results("lie")),
            new ClientSigner(others.Cluster.Id, key, limits).SignSmall(5).Envelope.ToArray(), // for another cluster
            unsigned,
            altered,
            unknownKind,
            [.. honest, 0],
            honest[..^1],
            [],
        ];

        await PortUnderTest.SendAsync(
            socket,
            envelopes.SelectMany(static envelope => PortUnderTest.Frame(envelope)).ToArray()
        );
        await PortUnderTest.SendAsync(socket, PortUnderTest.Frame(honest, to: 2));

        await port.Counted.Reach("requests", 1);
        Assert.Equal(
            [1, 1, 1, 1, 1, 1, 2],
            new[]
            {
                "WrongSender",
                "WrongCluster",
                "NoSignature",
                "BadSignature",
                "UnknownKind",
                "TrailingBytes",
                "Truncated",
            }.Select(reason => port.Counted[$"envelopes.rejected/{reason}"])
        );
        var (to, request) = await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        Assert.Equal((2, 5L), (to.Index, request.Id.Number));
        Assert.False(port.Node.Delivered.Reader.TryRead(out _));
        await port.AssertServesAsync();
    }

    /// <summary>
    /// A silo of a federation has one replica. Requests for other replicas must go to their own silos.
    /// </summary>
    [Fact]
    public async Task Requests_for_replicas_of_other_silos_do_not_pass()
    {
        await using var port = await PortUnderTest.StartAsync(only: 2);
        using var socket = await port.ConnectAsync();
        var request = port.Signer.SignSmall(5).Envelope;

        await PortUnderTest.SendAsync(
            socket,
            Enumerable.Range(0, 4).SelectMany(i => PortUnderTest.Frame(request, to: i)).ToArray()
        );

        // The third rejection is for the last frame, so by then all four frames are handled.
        await port.Counted.Reach("envelopes.rejected/SenderNotInCluster", 3);
        Assert.Equal(1, port.Counted["requests"]);
        var (to, _) = await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        Assert.Equal(2, to.Index);
    }

    /// <summary>
    /// READs follow the same rules as REQUESTs. A replica's answer to a READ is not a client's message.
    /// </summary>
    [Fact]
    public async Task Only_authentic_reads_pass()
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();
        using var others = new SignedReplicas(firstSecret: 11);
        using var key = KeyPair.Create();
        var honest = port.Signer.SignRead(5, ["get"u8.ToArray()]).Envelope.ToArray();
        var altered = (byte[])honest.Clone();
        altered[^1] ^= 1;
        var relabelled = (byte[])honest.Clone();
        relabelled[1] = (byte)MessageKind.Request;
        var tooLong = (byte[])honest.Clone();
        tooLong.AsSpan(83, 4).Fill(0xFF);
        byte[][] envelopes =
        [
            port.Replicas.SignRead(0, port.Signer.Client, 5, SignedReplicas.Results("lie")),
            new ClientSigner(others.Cluster.Id, key, new WireLimits(port.Replicas.Options))
                .SignRead(5, ["get"u8.ToArray()])
                .Envelope.ToArray(),
            altered,
            relabelled,
            tooLong,
            honest[..^1],
        ];

        await PortUnderTest.SendAsync(
            socket,
            envelopes.SelectMany(static envelope => PortUnderTest.Frame(envelope)).ToArray()
        );
        await PortUnderTest.SendAsync(
            socket,
            Enumerable.Range(0, 4).SelectMany(i => PortUnderTest.Frame(honest, to: i)).ToArray()
        );

        await port.Counted.Reach("requests", 4);
        Assert.Equal(
            [1, 1, 2, 1, 1],
            new[] { "WrongSender", "WrongCluster", "BadSignature", "TooLarge", "Truncated" }.Select(reason =>
                port.Counted[$"envelopes.rejected/{reason}"]
            )
        );
        await Poll.UntilAsync(() => port.Node.Reads >= 4); // it counts a read before it delivers it
        Assert.Equal(4, port.Node.Reads);
        Assert.Contains(port.Signer.Client, port.Node.Clients);
        await port.AssertServesReadsAsync();
    }

    /// <summary>
    /// Verifying a bad signature costs as much as verifying a good one, so no client may cause that without limit.
    /// </summary>
    [Fact]
    public async Task Too_many_rejected_messages_end_the_connection()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxRejects = 10);
        using var socket = await port.ConnectAsync();
        var forged = port.Signer.SignSmall(5).Envelope.ToArray();
        forged[^1] ^= 1;

        await PortUnderTest.SendAsync(
            socket,
            Enumerable.Repeat(PortUnderTest.Frame(forged), 20).SelectMany(static frame => frame).ToArray()
        );

        Assert.Equal(WebSocketCloseStatus.PolicyViolation, await PortUnderTest.ReadToCloseAsync(socket));
        Assert.Equal(11, port.Counted["envelopes.rejected/BadSignature"]);
        await port.Counted.Reach("connections.closed/TooManyRejects", 1);
        await AssertOnlyOthersAreServedAsync(port);
    }

    /// <summary>Random bytes, raw or in frames. None reaches a replica, and nothing breaks.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Random_bytes_reach_no_replica()
    {
        await using var port = await PortUnderTest.StartAsync(static options =>
            options.MaxOffencesPerSecond = 1_000_000
        );
        var random = new Random(20260101);
        var honest = port.Signer.SignSmall(5).Envelope.ToArray();
        for (var i = 0; i < 30; i++)
        {
            using var socket = await port.ConnectAsync();
            var bytes = new byte[random.Next(1, 2000)];
            random.NextBytes(bytes);
            await PortUnderTest.SendAsync(socket, PortUnderTest.Frame(bytes, to: i % 4));
            var flipped = (byte[])honest.Clone();
            flipped[random.Next(flipped.Length)] ^= (byte)random.Next(1, 256);
            await PortUnderTest.SendAsync(socket, PortUnderTest.Frame(flipped));
            await PortUnderTest.SendAsync(socket, bytes);
            await PortUnderTest.ReadToCloseAsync(socket);
        }

        Assert.Equal(0, port.Counted["requests"]);
        await AssertOnlyOthersAreServedAsync(port);
    }

    /// <summary>
    /// A request that is replayed a thousand times is one request. The request is executed once, and its client is
    /// charged for every copy.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_replayed_request_is_executed_once()
    {
        await using var port = await PortUnderTest.StartAsync();
        var charges = 0;
        port.Node.OnCharged = client =>
            client == port.Signer.Client && ++charges == 1000 ? TimeSpan.FromSeconds(1) : TimeSpan.Zero;
        using var socket = await port.ConnectAsync();
        var frame = port.RequestFrame(9);

        for (var i = 0; i < 10; i++)
        {
            await PortUnderTest.SendAsync(
                socket,
                Enumerable.Repeat(frame, 100).SelectMany(static bytes => bytes).ToArray()
            );
        }

        await port.Counted.Reach("throttled", 1);
        Assert.Equal(1, port.Node.Executed);
        await port.AssertServesAsync();
    }

    /// <summary>
    /// For a client that never reads, a limited amount of replies waits. Then it loses the oldest replies, and later
    /// its connection.
    /// </summary>
    [Fact]
    public async Task A_client_that_never_reads_loses_replies_and_then_its_connection()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxReplyBytes = 64 << 10);
        using var socket = await port.ConnectAsync();
        await PortUnderTest.SendAsync(socket, port.RequestFrame(9));
        await port.Counted.Reach("requests", 1);
        var client = port.Signer.Client;

        // First the buffers of the operating system must fill up, and their size is unknown. Then a message stays
        // unread while the clock runs.
        var reply = new byte[60_000];
        for (var i = 0; i < 1_000_000 && port.Counted["connections.closed/NotReading"] == 0; i++)
        {
            port.Node.Send(client, from: i % 4, reply);
            port.Time.Advance(TimeSpan.FromMilliseconds(10));
            await Task.Yield();
        }

        await port.Counted.Reach("connections.closed/NotReading", 1);
        Assert.NotEqual(0, port.Counted["replies.dropped"]);
        Assert.DoesNotContain(client, port.Node.Clients);
        await port.AssertServesAsync();
    }

    /// <summary>Connections without a request are closed. Half a message does not keep one open.</summary>
    [Fact]
    public async Task Connections_without_a_request_are_closed()
    {
        await using var port = await PortUnderTest.StartAsync();
        using var silent = await port.ConnectAsync();
        using var half = await port.ConnectAsync();
        await PortUnderTest.SendAsync(half, port.RequestFrame(9).AsMemory(0, 20), end: false);
        await port.Counted.Reach("connections", 2);

        port.Time.Advance(TimeSpan.FromSeconds(11));

        Assert.Equal(WebSocketCloseStatus.PolicyViolation, await PortUnderTest.ReadToCloseAsync(silent));
        Assert.Equal(WebSocketCloseStatus.PolicyViolation, await PortUnderTest.ReadToCloseAsync(half));
        await port.Counted.Reach("connections.closed/Idle", 2);
        await port.AssertServesAsync();
    }

    /// <summary>Every message must be finished in time, even by a client that is known already.</summary>
    [Fact]
    public async Task An_unfinished_message_closes_the_connection_after_a_time_limit()
    {
        await using var port = await PortUnderTest.StartAsync(static options =>
        {
            options.MessageTimeout = TimeSpan.FromMilliseconds(10);
            options.IdleTimeout =
                options.FirstRequestTimeout =
                options.CloseTimeout =
                options.MaxSilence =
                    TimeSpan.FromDays(1);
        });
        using var socket = await port.ConnectAsync();
        await PortUnderTest.SendAsync(socket, port.RequestFrame(9));
        await port.Counted.Reach("requests", 1);
        await PortUnderTest.SendAsync(socket, port.RequestFrame(10).AsMemory(0, 20), end: false);
        var closing = PortUnderTest.ReadToCloseAsync(socket);

        // The port receives the half message at an unknown time, so the clock moves until the port reacts.
        while (!closing.IsCompleted)
        {
            port.Time.Advance(TimeSpan.FromMilliseconds(5));
            await Task.Yield();
        }

        Assert.Equal(WebSocketCloseStatus.PolicyViolation, await closing);
        await port.Counted.Reach("connections.closed/MessageTimeout", 1);
    }

    /// <summary>
    /// Many idle connections from one address displace each other, but no connection of a working client.
    /// </summary>
    [Fact]
    public async Task A_flood_of_connections_does_not_displace_a_working_client()
    {
        await using var port = await PortUnderTest.StartAsync(maxConnections: 8);
        using var busy = await port.ConnectAsync();
        await PortUnderTest.SendAsync(busy, port.RequestFrame(1));
        await port.Counted.Reach("requests", 1);

        var flood = new List<ClientWebSocket>();
        for (var i = 0; i < 40; i++)
            flood.Add(await port.ConnectAsync(from: 2));
        await port.Counted.Reach("connections.closed/Lost", 33);
        await port.AssertServesAsync();
        await PortUnderTest.SendAsync(busy, port.RequestFrame(2));

        await port.Counted.Reach("requests", 3); // two from the client above, one from the check
        Assert.Equal(WebSocketState.Open, busy.State);
        foreach (var socket in flood)
            socket.Dispose();
    }

    /// <summary>
    /// Unfinished messages take a limited amount of memory, and large messages of other clients still find room.
    /// </summary>
    [Fact]
    public async Task Unfinished_messages_leave_room_for_the_messages_of_others()
    {
        await using var port = await PortUnderTest.StartAsync(
            static options => options.MaxOffencesPerSecond = 100,
            maxBytes: 32 << 20
        );
        var flood = new List<ClientWebSocket>();
        for (var i = 0; i < 16; i++)
        {
            flood.Add(await port.ConnectAsync(from: 2));
            await PortUnderTest.SendAsync(flood[i], new byte[(1 << 20) - 1], end: false);
        }

        await port.Counted.Reach("connections.closed/Lost", 12);
        using var client = await port.ConnectAsync();
        var frame = PortUnderTest.Frame(port.Signer.SignRequest(new(1), 1, [new byte[3000]]).Envelope);
        await PortUnderTest.SendAsync(
            client,
            Enumerable.Repeat(frame, 100).SelectMany(static bytes => bytes).ToArray()
        );

        await port.Counted.Reach("requests", 100);
        foreach (var socket in flood)
            socket.Dispose();
    }

    /// <summary>A client that vanishes in the middle of its work leaves nothing behind.</summary>
    [Fact]
    public async Task A_client_that_vanishes_leaves_nothing_behind()
    {
        await using var port = await PortUnderTest.StartAsync();
        for (var i = 1; i <= 10; i++)
        {
            using var socket = await port.ConnectAsync();
            await PortUnderTest.SendAsync(socket, port.RequestFrame(i));
            await PortUnderTest.SendAsync(socket, port.RequestFrame(100 + i).AsMemory(0, 30), end: false);
            socket.Abort();
        }

        await port.Counted.Reach("connections.closed/Lost", 10);
        Assert.Empty(port.Node.Clients);
        Assert.Equal(0, port.Counted["connections"]);
        await port.AssertServesAsync();
    }

    /// <summary>
    /// One connection registers a limited number of clients. The oldest make room until their next request.
    /// </summary>
    [Fact]
    public async Task A_connection_registers_a_limited_number_of_clients()
    {
        await using var port = await PortUnderTest.StartAsync(static options => options.MaxClientsPerConnection = 4);
        using var socket = await port.ConnectAsync();
        var limits = new WireLimits(port.Replicas.Options);
        var keys = Enumerable.Range(0, 6).Select(static _ => KeyPair.Create()).ToArray();
        foreach (var key in keys)
        {
            await PortUnderTest.SendAsync(
                socket,
                PortUnderTest.Frame(new ClientSigner(port.Node.Membership.Id, key, limits).SignSmall(1).Envelope)
            );
        }

        await port.Counted.Reach("requests", 6);

        Assert.Equal(keys[2..].Select(static key => key.PublicKey.ClientId).Order(), port.Node.Clients.Order());
        foreach (var key in keys)
            key.Dispose();
    }

    private static async Task AssertOnlyOthersAreServedAsync(PortUnderTest port)
    {
        Assert.False(port.Node.Delivered.Reader.TryRead(out _));
        await port.AssertServesAsync();
    }
}
