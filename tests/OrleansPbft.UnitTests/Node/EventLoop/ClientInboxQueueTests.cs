using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// Tests the queue in which clients' messages wait for verification: which messages are admitted, and in which
/// order they leave.
/// </summary>
public sealed class ClientInboxQueueTests : IDisposable
{
    private static readonly ProtocolOptions Options = new() { Cluster = new(4) };

    private readonly KeyPair[] _clients = [.. Enumerable.Range(0, 3).Select(static _ => KeyPair.Create())];

    /// <summary>A flooding client gets half of the queue, and the next client still finds room.</summary>
    [Fact]
    public void A_flooding_client_leaves_room_in_the_queue()
    {
        var queue = new ClientInboxQueue(new(100, 1 << 20), new(Options));

        Assert.Equal(50, Fill(queue, client: 0, count: 1000));
        Assert.Equal(25, Fill(queue, client: 1, count: 1000));
        Assert.Equal(1, Fill(queue, client: 2, count: 1));
    }

    /// <summary>A flooding client cannot use up the queue's byte limit either.</summary>
    [Fact]
    public void A_flooding_client_leaves_room_for_the_bytes_of_others()
    {
        var envelope = RequestOf(0, 1);
        var queue = new ClientInboxQueue(new(100_000, 10L * envelope.Bytes.Length), new(Options));

        Assert.Equal(5, Fill(queue, client: 0, count: 1000));
        Assert.Equal(1, Fill(queue, client: 1, count: 1));
    }

    /// <summary>
    /// Clients take turns, and each client's messages stay in order. A client without waiting messages is skipped.
    /// </summary>
    [Fact]
    public void Clients_take_turns_in_the_queue()
    {
        var queue = new ClientInboxQueue(new(100, 1 << 20), new(Options));
        Fill(queue, client: 0, count: 4);
        Fill(queue, client: 1, count: 2);

        var taken = new List<string>();
        while (queue.TryTake(out var envelope))
            taken.Add(Name(envelope));

        Assert.Equal(["0/1", "1/1", "0/2", "1/2", "0/3", "0/4"], taken);
        Assert.Equal(0, queue.Count);
        Assert.True(queue.IsBelowHalf);
    }

    /// <summary>Bytes that are not a request count as one more client, and do no harm.</summary>
    [Fact]
    public void Bytes_that_are_not_a_request_count_as_one_more_client()
    {
        var queue = new ClientInboxQueue(new(100, 1 << 20), new(Options));
        for (var i = 0; i < 10; i++)
            Assert.True(queue.TryAdd(new(new byte[i], IncomingEnvelope.FromClients)));
        Fill(queue, client: 0, count: 1);

        Assert.True(queue.TryTake(out _));
        Assert.True(queue.TryTake(out var second));
        Assert.Equal("0/1", Name(second));
    }

    public void Dispose()
    {
        foreach (var key in _clients)
            key.Dispose();
    }

    private int Fill(ClientInboxQueue queue, int client, int count) =>
        Enumerable.Range(1, count).Count(i => queue.TryAdd(RequestOf(client, i)));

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
