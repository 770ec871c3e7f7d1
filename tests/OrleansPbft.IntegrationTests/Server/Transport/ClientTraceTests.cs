using System.Net.WebSockets;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// The trace context of a client's request. It is not signed, its size is limited, it is never trusted, and an older
/// silo never receives it.
/// </summary>
public sealed class ClientTraceTests
{
    private const string Trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    [Fact]
    public async Task A_request_carries_its_trace_context()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var transport = new WebSocketClientTransport(port.Endpoint, port.Replicas.Cluster);
        await ConnectAsync(transport);

        Assert.True(
            transport.Send(ReplicaSet.Empty.With(new(0)).With(new(2)), port.Signer.SignSmall(1).Envelope, Trace)
        );
        Assert.True(
            transport.Send(ReplicaSet.Empty.With(new(1)), port.Signer.SignSmall(2).Envelope, traceParent: null)
        );
        Assert.True(
            transport.Send(ReplicaSet.Empty.With(new(1)), port.Signer.SignSmall(3).Envelope, "not a trace context")
        );

        for (var i = 0; i < 4; i++)
            await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        Assert.Equal([Trace, Trace, null, null], port.Node.Traces);
    }

    /// <summary>Whatever text is in place of a trace context, the request is the same with it or without it.</summary>
    [Theory]
    [InlineData("00-00000000000000000000000000000000-0000000000000000-01")]
    [InlineData("zz-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-zz")]
    [InlineData("                                                       ")]
    public async Task A_request_with_an_invalid_trace_context_is_still_delivered(string text)
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await ConnectRawAsync(port);

        await PortUnderTest.SendAsync(socket, (byte[])[.. Notice(text), .. port.RequestFrame(1)]);

        await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        Assert.Equal([text], port.Node.Traces);
    }

    /// <summary>Bytes that are neither a frame nor a notice end the connection. The next client is served.</summary>
    [Theory]
    [InlineData("a notice of another length")]
    [InlineData("a notice that steers a terminal")]
    [InlineData("a notice behind a notice")]
    [InlineData("a notice and nothing behind it")]
    [InlineData("a notice of what only silos say")]
    public async Task An_invalid_notice_ends_the_connection(string what)
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await ConnectRawAsync(port);
        byte[] message = what switch
        {
            "a notice of another length" => [.. Notice(Trace + "0"), .. port.RequestFrame(1)],
            "a notice that steers a terminal" => [.. Notice("\u001b" + Trace[1..]), .. port.RequestFrame(1)],
            "a notice behind a notice" => [.. Notice(Trace), .. Notice(Trace), .. port.RequestFrame(1)],
            "a notice and nothing behind it" => Notice(Trace),
            _ => [.. Frame(LinkNotice.OfNotListed(new(7))), .. port.RequestFrame(1)],
        };

        await PortUnderTest.SendAsync(socket, message);

        Assert.Equal(WebSocketCloseStatus.InvalidPayloadData, await PortUnderTest.ReadToCloseAsync(socket));
        Assert.Equal(1, port.Counted["connections.closed/BadFrame"]);
        Assert.Empty(port.Node.Traces);
        await port.AssertServesAsync();
    }

    /// <summary>A silo that knows only v1 gets no notice, and still serves a newer client.</summary>
    [Fact]
    public async Task An_older_silo_is_sent_no_trace_context()
    {
        using var replicas = new SignedReplicas();
        var received = new TaskCompletionSource<byte[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var app = builder.Build();
        app.UseWebSockets();
        app.Run(async context =>
        {
            Assert.Contains(LinkFrame.Subprotocol, context.WebSockets.WebSocketRequestedProtocols);
            using var socket = await context.WebSockets.AcceptWebSocketAsync(LinkFrame.Subprotocol);
            var buffer = new byte[1024];
            var message = await socket.ReceiveAsync(buffer.AsMemory(), context.RequestAborted);
            received.SetResult(buffer[..message.Count]);
            await socket.ReceiveAsync(buffer.AsMemory(), context.RequestAborted);
        });
        await app.StartAsync(TestContext.Current.CancellationToken);
        await using var transport = new WebSocketClientTransport(new(app.Urls.Single()), replicas.Cluster);
        await ConnectAsync(transport);

        Assert.True(transport.Send(ReplicaSet.Empty.With(new(0)), new byte[] { 1, 2, 3 }, Trace));

        Assert.Equal(PortUnderTest.Frame(new byte[] { 1, 2, 3 }), await received.Task.InTime());
    }

    private static Task<ClientWebSocket> ConnectRawAsync(PortUnderTest port) =>
        port.ConnectAsync(static options => options.AddSubProtocol(LinkFrame.SubprotocolWithTraces));

    private static byte[] Notice(string text) => Frame([2, .. Encoding.ASCII.GetBytes(text)]);

    private static byte[] Frame(byte[] notice) => PortUnderTest.Frame(notice, to: LinkNotice.Replica);

    private static async Task ConnectAsync(WebSocketClientTransport transport)
    {
        transport.Connect();
        while (transport.State != TransportState.Connected)
        {
            TestContext.Current.CancellationToken.ThrowIfCancellationRequested();
            await Task.Yield();
        }
    }
}
