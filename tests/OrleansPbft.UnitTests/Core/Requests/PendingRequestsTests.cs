namespace OrleansPbft.Core.Tests;

/// <summary>The requests that wait at a replica are limited and shared fairly.</summary>
public sealed class PendingRequestsTests
{
    private static readonly ProtocolOptions Options = new() { Cluster = new(4), MaxPendingRequests = 16 };
    private static readonly int Size = Make.Request(1).Envelope.Length; // the size of each request here

    /// <summary>
    /// A client may have as many places as are still free. That is half of all if it is alone, and less if there are
    /// others.
    /// </summary>
    [Fact]
    public void A_client_may_hold_no_more_entries_than_remain_free()
    {
        var pending = Filled((Client: 1, Requests: 7));
        Assert.True(Admits(pending, 1));

        Add(pending, 1, 8);
        Assert.False(Admits(pending, 1)); // client 1 has 8 places, and 8 are free
        Assert.True(Admits(pending, 2));
        for (var number = 1; number <= 3; number++)
            Add(pending, 2, number);
        Assert.True(Admits(pending, 2)); // client 2 has 3 places, and 5 are free
        Add(pending, 2, 4);
        Assert.False(Admits(pending, 2)); // client 2 has 4 places, and 4 are free
        Add(pending, 3, 1);
        Assert.True(Admits(pending, 3)); // client 3 has 1 place, and 3 are free
        Add(pending, 3, 2);
        Assert.False(Admits(pending, 3));
        Assert.True(Admits(pending, 4)); // the first request of another client
    }

    /// <summary>
    /// A session may have as many places as its client may still get. Another session gets a first place as long as its
    /// client may have one.
    /// </summary>
    [Fact]
    public void A_session_may_hold_no_more_entries_than_remain_for_its_client()
    {
        var pending = new PendingRequests(Options);
        for (var number = 1; number <= 5; number++)
            AddTo(pending, session: 1, number);
        Assert.True(pending.HasRoom(Make.Id(9, session: 1), Size)); // the session has 5; the client may add 6
        AddTo(pending, session: 1, 6);
        Assert.False(pending.HasRoom(Make.Id(9, session: 1), Size)); // the session has 6; the client may add 4
        Assert.True(pending.HasRoom(Make.Id(9, session: 2), Size));
        AddTo(pending, session: 2, 1);
        Assert.True(pending.HasRoom(Make.Id(9, session: 2), Size)); // the session has 1; the client may add 2
        AddTo(pending, session: 3, 1);
        Assert.False(pending.HasRoom(Make.Id(9, session: 4), Size)); // the client has 8, and 8 are free

        for (var number = 1; number <= 6; number++)
            pending.Remove(Make.Id(number));
        Assert.True(pending.HasRoom(Make.Id(9, session: 1), Size)); // none of its requests waits any more
    }

    [Fact]
    public void A_new_client_is_refused_once_the_pool_is_full()
    {
        var pending = Filled([.. Enumerable.Range(1, 15).Select(static client => (client, 1))]);
        Assert.True(Admits(pending, 99)); // each client gets at least one place
        Add(pending, 16, 1);

        Assert.Equal(16, pending.Count);
        Assert.False(Admits(pending, 99));
    }

    /// <summary>Bytes have their own limit, which may be reached exactly. They are shared like places.</summary>
    [Fact]
    public void Bytes_are_limited_and_shared_like_entries()
    {
        var shared = Filled(
            Options with
            {
                MaxPendingBytes = 6 * Size,
            },
            (Client: 1, Requests: 3),
            (Client: 2, Requests: 1)
        );
        Assert.False(Admits(shared, 1)); // client 1 would use the bytes of 4 requests, with room left for 2
        Assert.True(Admits(shared, 2)); // client 2 would use the bytes of 2 requests, with room left for 2
        var less = Filled(
            Options with
            {
                MaxPendingBytes = (6 * Size) - 1,
            },
            (Client: 1, Requests: 3),
            (Client: 2, Requests: 1)
        );
        Assert.False(Admits(less, 2)); // one byte too few

        Add(shared, 3, 1);
        Assert.True(Admits(shared, 5)); // up to the last byte
        Assert.False(Admits(shared, 5, Size + 1));
    }

    /// <summary>A removed request makes room for its client and for the others, also in bytes.</summary>
    [Fact]
    public void A_removed_request_makes_room_again()
    {
        var mine = Filled((Client: 1, Requests: 8), (Client: 2, Requests: 2));
        mine.Remove(IdOf(1, 1));
        Assert.False(Admits(mine, 1)); // client 1 has 7 places, and 7 are free
        mine.Remove(IdOf(1, 2));
        Assert.True(Admits(mine, 1));

        var others = Filled((Client: 1, Requests: 5), (Client: 2, Requests: 6));
        Assert.False(Admits(others, 2)); // client 2 has 6 places, and 5 are free
        others.Remove(IdOf(1, 1));
        Assert.False(Admits(others, 2));
        others.Remove(IdOf(1, 2));
        Assert.True(Admits(others, 2));

        var bytes = Filled(Options with { MaxPendingBytes = 2 * Size }, (Client: 1, Requests: 2));
        Assert.False(Admits(bytes, 2));
        bytes.Remove(IdOf(1, 1));
        bytes.Remove(IdOf(1, 1)); // the second call changes nothing
        Assert.True(Admits(bytes, 2));
        Assert.Equal(1, bytes.Count);
    }

    [Fact]
    public void The_requests_of_a_client_are_listed_in_the_order_of_their_arrival()
    {
        var pending = Filled((Client: 1, Requests: 5));
        pending.Remove(IdOf(1, 3));
        Add(pending, 1, 3);

        Assert.Equal([1L, 2L, 4L, 5L, 3L], pending.ToArray().Select(static entry => entry.Request.Id.Number));
    }

    private static PendingRequests Filled(params (int Client, int Requests)[] waiting) => Filled(Options, waiting);

    private static PendingRequests Filled(ProtocolOptions options, params (int Client, int Requests)[] waiting)
    {
        var pending = new PendingRequests(options);
        foreach (var (client, requests) in waiting)
        {
            for (var number = 1; number <= requests; number++)
                Add(pending, client, number);
        }

        return pending;
    }

    /// <summary>Each request has its own session, so only the client's limit matters.</summary>
    private static RequestId IdOf(int client, int number) => Make.Id(number, session: number, client);

    private static bool Admits(PendingRequests pending, int client, int? size = null) =>
        pending.HasRoom(IdOf(client, number: 1000), size ?? Size);

    private static void Add(PendingRequests pending, int client, int number)
    {
        var request = new Request(IdOf(client, number), [], new byte[Size]);
        pending.Add(request, Make.Noon);
        Assert.True(pending.Contains(request.Id));
    }

    private static void AddTo(PendingRequests pending, long session, int number) =>
        pending.Add(new(Make.Id(number, session), [], new byte[Size]), Make.Noon);
}
