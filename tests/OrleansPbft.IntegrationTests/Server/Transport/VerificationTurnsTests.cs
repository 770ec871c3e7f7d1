using System.Net.WebSockets;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// The client port limits concurrent verifications with a semaphore of "turns". Otherwise hundreds of connections could
/// exhaust the thread pool, and make the replica seem faulty.
/// </summary>
public sealed class VerificationTurnsTests
{
    [Fact]
    public async Task A_connection_waits_for_a_free_core_before_it_verifies_signatures()
    {
        var cancelled = TestContext.Current.CancellationToken;
        await using var port = await PortUnderTest.StartAsync();
        using var socket = await port.ConnectAsync();
        await PortUnderTest.SendAsync(socket, port.RequestFrame(1));
        await port.Node.Delivered.Reader.ReadAsync(cancelled).AsTask().InTime();
        for (var i = 0; i < Environment.ProcessorCount; i++)
            await port.Port.Turns.WaitAsync(cancelled).InTime();

        for (var nonce = 2; nonce <= 3; nonce++)
            await PortUnderTest.SendAsync(socket, port.RequestFrame(nonce));
        using var later = await port.ConnectAsync(); // work that needs no verification continues
        await PortUnderTest.SendAsync(later, new byte[1], WebSocketMessageType.Text);
        await PortUnderTest.ReadToCloseAsync(later);
        Assert.Single(port.Node.Opened);

        port.Port.Turns.Release(); // one turn is enough, because each verification releases it
        for (var i = 0; i < 2; i++)
            await port.Node.Delivered.Reader.ReadAsync(cancelled).AsTask().InTime();
    }
}
