using System.Diagnostics;
using System.Net.WebSockets;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// The trace context of a client's request. It is not signed, its size is limited, and it is never trusted.
/// </summary>
public sealed class ClientTraceTests
{
    private const string Trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-03";

    private static readonly ActivityContext Context = ActivityContext.Parse(Trace, traceState: null);

    [Fact]
    public async Task A_request_carries_its_trace_context()
    {
        await using var port = await PortUnderTest.StartAsync();
        await using var transport = new WebSocketClientTransport(port.Endpoint, port.Replicas.Cluster);
        await ConnectAsync(transport);

        Assert.True(
            transport.Send(ReplicaSet.Empty.With(new(0)).With(new(2)), port.Signer.SignSmall(1).Envelope, Context)
        );
        Assert.True(transport.Send(ReplicaSet.Empty.With(new(1)), port.Signer.SignSmall(2).Envelope, trace: default));

        for (var i = 0; i < 3; i++)
            await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        Assert.Equal([Trace, Trace, null], port.Node.Traces);
    }

    /// <summary>Whatever text is in place of a trace context, the request is the same with it or without it.</summary>
    [Theory]
    [InlineData("00-00000000000000000000000000000000-0000000000000000-01")]
    [InlineData("\u001b0-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")]
    [InlineData("zz-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-zz")]
    [InlineData("                                                       ")]
    public async Task A_request_with_an_invalid_trace_context_is_still_delivered(string text)
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();

        await PortUnderTest.SendAsync(socket, (byte[])[.. Notice(text), .. port.RequestFrame(1)]);

        await port.Node.Delivered.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();
        Assert.Equal([null], port.Node.Traces);
    }

    /// <summary>Bytes that are neither a frame nor a notice end the connection. The next client is served.</summary>
    [Theory]
    [InlineData("a notice of another length")]
    [InlineData("a notice behind a notice")]
    [InlineData("a notice and nothing behind it")]
    [InlineData("a notice of what only silos say")]
    public async Task An_invalid_notice_ends_the_connection(string what)
    {
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();
        byte[] message = what switch
        {
            "a notice of another length" => [.. Notice(Trace + "0"), .. port.RequestFrame(1)],
            "a notice behind a notice" => [.. Notice(Trace), .. Notice(Trace), .. port.RequestFrame(1)],
            "a notice and nothing behind it" => Notice(Trace),
            _ => [.. Frame(LinkNotice.OfNotListed(new(7))), .. port.RequestFrame(1)],
        };

        await PortUnderTest.SendAsync(socket, message);

        Assert.Equal(WebSocketCloseStatus.InvalidPayloadData, await PortUnderTest.ReadToCloseAsync(socket));
        await port.Counted.Reach("connections.closed/BadFrame", 1);
        Assert.Equal(1, port.Counted["connections.closed/BadFrame"]);
        Assert.Empty(port.Node.Traces);
        await port.AssertServesAsync();
    }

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
