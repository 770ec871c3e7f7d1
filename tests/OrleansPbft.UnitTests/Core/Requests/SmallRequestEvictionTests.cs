namespace OrleansPbft.Core.Tests;

/// <summary>Clients with one large request each fill the room in bytes. One client has two small requests.</summary>
public sealed class SmallRequestEvictionTests
{
    /// <summary>
    /// The pool evicts from the client with the most pending bytes, not from a client with 2 KiB while others have 16
    /// KiB each.
    /// </summary>
    [Fact]
    public void A_client_with_small_requests_is_not_evicted_while_others_have_large_requests()
    {
        var backup = new ReplicaUnderTest(configure: static o =>
            o with
            {
                MaxRequestBytes = 16 << 10,
                MaxPendingBytes = 10 * (16 << 10),
            }
        );
        backup.Step(new Request(Make.Id(1, session: 1, client: 1), [new byte[1]], new byte[1024]));
        backup.Step(new Request(Make.Id(2, session: 1, client: 1), [new byte[1]], new byte[1024]));
        for (var client = 2; client <= 10; client++)
            backup.Step(new Request(Make.Id(1, session: client, client: client), [new byte[1]], new byte[16 << 10]));
        Assert.Equal(11, backup.Replica.Pending);
        // This request takes all remaining bytes of the pool.
        backup.Step(new Request(Make.Id(1, session: 11, client: 11), [new byte[1]], new byte[14 << 10]));
        Assert.Empty(backup.Replies);

        backup.Step(new Request(Make.Id(1, session: 12, client: 12), [new byte[1]], new byte[1500]));

        Assert.DoesNotContain(backup.Replies, static reply => reply.Request.Client == Make.Client(1));
    }
}
