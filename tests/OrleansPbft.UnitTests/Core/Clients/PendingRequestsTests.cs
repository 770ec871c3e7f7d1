namespace OrleansPbft.Core.Tests;

/// <summary>C-5, C-6: the requests that wait at a replica are limited and shared fairly, and each has its own timer.</summary>
public sealed class PendingRequestsTests
{
    private static readonly ProtocolOptions Options = new() { Cluster = new(4), PendingMax = 16, RequestTimeout = TimeSpan.FromSeconds(2) };
    private static readonly int Size = Make.Request(1).Envelope.Length; // the size of each request here

    private Instant _now = Make.Noon;

    /// <summary>A client may have as many places as are still free. That is half of all if it is alone, and less if there are others.</summary>
    [Fact]
    public void A_client_gets_no_more_places_than_are_still_free()
    {
        var pending = Filled((Client: 1, Requests: 7));
        Assert.True(Admits(pending, 1));

        Add(pending, 1, 8);
        Assert.False(Admits(pending, 1)); // it has 8, and 8 are free
        Assert.True(Admits(pending, 2));
        for (var number = 1; number <= 3; number++) Add(pending, 2, number);
        Assert.True(Admits(pending, 2)); // it has 3, and 5 are free
        Add(pending, 2, 4);
        Assert.False(Admits(pending, 2)); // it has 4, and 4 are free
        Add(pending, 3, 1);
        Assert.True(Admits(pending, 3)); // it has 1, and 3 are free
        Add(pending, 3, 2);
        Assert.False(Admits(pending, 3));
        Assert.True(Admits(pending, 4)); // the first request of another client
    }

    /// <summary>A session may have as many places as its client may still get. Another session gets a first place as long as its client may have one.</summary>
    [Fact]
    public void A_session_gets_no_more_places_than_its_client_may_still_get()
    {
        var pending = new PendingRequests(Options);
        for (var number = 1; number <= 5; number++) AddTo(pending, session: 1, number);
        Assert.True(pending.Admits(Make.Id(9, session: 1), Size)); // it has 5, and its client may get 11 - 5 more
        AddTo(pending, session: 1, 6);
        Assert.False(pending.Admits(Make.Id(9, session: 1), Size)); // it has 6, and its client may get 10 - 6 more
        Assert.True(pending.Admits(Make.Id(9, session: 2), Size));
        AddTo(pending, session: 2, 1);
        Assert.True(pending.Admits(Make.Id(9, session: 2), Size)); // it has 1, and its client may get 9 - 7 more
        AddTo(pending, session: 3, 1);
        Assert.False(pending.Admits(Make.Id(9, session: 4), Size)); // the client has 8, and 8 are free

        for (var number = 1; number <= 6; number++) pending.Remove(Make.Id(number));
        Assert.True(pending.Admits(Make.Id(9, session: 1), Size)); // none of its requests waits any more
    }

    /// <summary>C-5, VC-10: while nothing can be proposed, the timers of waiting requests stop. The time that passed before still counts.</summary>
    [Fact]
    public void Timers_stop_while_nothing_can_be_proposed()
    {
        var pending = Filled((Client: 1, Requests: 1));
        var second = TimeSpan.FromSeconds(1);
        pending.Hold(_now.Plus(second));
        pending.Hold(_now.Plus(4 * second));
        Assert.Null(pending.FindExpired(_now.Plus(5 * second)));
        AddTo(pending, session: 2, 1);

        Assert.Equal(5 * second, pending.GoOn(_now.Plus(6 * second)));
        Assert.Equal(TimeSpan.Zero, pending.GoOn(_now.Plus(6 * second)));

        Assert.Equal((_now.Plus(5 * second), _now.Plus(7 * second)), (pending.Oldest!.Since, pending.NextDue));
    }

    [Fact]
    public void A_new_client_is_refused_once_all_places_are_taken()
    {
        var pending = Filled([.. Enumerable.Range(1, 15).Select(static client => (client, 1))]);
        Assert.True(Admits(pending, 99)); // each client gets at least one place
        Add(pending, 16, 1);

        Assert.Equal(16, pending.Count);
        Assert.False(Admits(pending, 99));
    }

    /// <summary>Bytes have their own limit, which may be reached exactly. They are shared like places.</summary>
    [Fact]
    public void Bytes_are_limited_and_shared_like_places()
    {
        var shared = Filled(Options with { PendingBytesMax = 6 * Size }, (Client: 1, Requests: 3), (Client: 2, Requests: 1));
        Assert.False(Admits(shared, 1)); // it would have 4, and 2 are free
        Assert.True(Admits(shared, 2)); // it would have 2, and 2 are free
        var less = Filled(Options with { PendingBytesMax = (6 * Size) - 1 }, (Client: 1, Requests: 3), (Client: 2, Requests: 1));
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
        Assert.False(Admits(mine, 1)); // it has 7, and 7 are free
        mine.Remove(IdOf(1, 2));
        Assert.True(Admits(mine, 1));

        var others = Filled((Client: 1, Requests: 5), (Client: 2, Requests: 6));
        Assert.False(Admits(others, 2)); // it has 6, and 5 are free
        others.Remove(IdOf(1, 1));
        Assert.False(Admits(others, 2));
        others.Remove(IdOf(1, 2));
        Assert.True(Admits(others, 2));

        var bytes = Filled(Options with { PendingBytesMax = 2 * Size }, (Client: 1, Requests: 2));
        Assert.False(Admits(bytes, 2));
        bytes.Remove(IdOf(1, 1));
        bytes.Remove(IdOf(1, 1)); // the second call changes nothing
        Assert.True(Admits(bytes, 2));
        Assert.Equal(1, bytes.Count);
    }

    /// <summary>Each view starts without knowledge of how long and how often a request waited before.</summary>
    [Fact]
    public void A_new_view_forgets_how_long_and_how_often_a_request_waited()
    {
        var pending = new PendingRequests(Options);
        pending.StartTimer(pending.Add(new(IdOf(1, 1), [], new byte[Size]), _now), _now, idle: 3);
        At(2);
        var first = pending.FindExpired(_now)!;
        first.PassedOver = 1;
        pending.StartAgain(first, _now, isBlamed: false);
        Assert.Equal((1, 3L, _now, Make.Noon), (first.PassedOver, first.IdleBefore, first.Started, first.Since));

        At(5);
        pending.Restart(_now, TimeSpan.FromSeconds(2), idle: 8);
        Assert.Equal((0, 8L, _now, _now), (first.PassedOver, first.IdleBefore, first.Started, first.Since));
    }

    /// <summary>C-5: a timer expires exactly at its time. Then it starts again, behind the others.</summary>
    [Fact]
    public void A_timer_expires_at_its_time_and_starts_again()
    {
        var pending = Filled((Client: 1, Requests: 1));
        At(0.5);
        Add(pending, 1, 2);
        Assert.Equal(2.0, Seconds(pending.NextDue));

        At(1.9);
        Assert.Null(TakeExpired(pending));
        At(2);
        Assert.Equal(1, TakeExpired(pending)!.Request.Id.Number);
        Assert.Null(TakeExpired(pending));
        Assert.Equal((2.5, 0.5), (Seconds(pending.NextDue), Seconds(pending.Oldest!.Since)));
        At(10);
        Assert.Equal(2, TakeExpired(pending)!.Request.Id.Number);
        Assert.Equal(1, TakeExpired(pending)!.Request.Id.Number);
        Assert.Equal(12.0, Seconds(pending.NextDue));
    }

    /// <summary>VC-6: no timer runs between two views. In the next view, all start again.</summary>
    [Fact]
    public void Timers_stop_between_views_and_start_afresh()
    {
        var pending = Filled((Client: 1, Requests: 2));
        pending.Pause();
        At(100);
        Assert.Null(TakeExpired(pending));
        Assert.Equal((Instant.Never, null), (pending.NextDue, pending.Oldest));

        pending.Restart(_now, TimeSpan.FromSeconds(8), idle: 0);
        Assert.Equal((108.0, 100.0), (Seconds(pending.NextDue), Seconds(pending.Oldest!.Since)));
        At(108);
        Assert.NotNull(TakeExpired(pending));
        Assert.NotNull(TakeExpired(pending));
        Assert.Equal(116.0, Seconds(pending.NextDue));
    }

    /// <summary>In a view that works, no timer runs longer than usual, and none gets more time.</summary>
    [Fact]
    public void Relaxing_shortens_timers_and_never_lengthens_them()
    {
        var pending = Filled((Client: 1, Requests: 2));
        pending.Restart(_now, TimeSpan.FromSeconds(8), idle: 0);
        At(3);
        Add(pending, 1, 3); // due at 11

        At(4);
        pending.Relax(_now, TimeSpan.FromSeconds(5));
        Assert.Equal(8.0, Seconds(pending.NextDue));
        At(8);
        Assert.Equal([1, 2], new[] { TakeExpired(pending)!, TakeExpired(pending)! }.Select(static p => p.Request.Id.Number));
        Assert.Null(TakeExpired(pending));
        At(9);
        Assert.Equal(3, TakeExpired(pending)!.Request.Id.Number);

        pending.Relax(_now, TimeSpan.FromSeconds(50));
        Add(pending, 1, 4);
        pending.Remove(IdOf(1, 1));
        pending.Remove(IdOf(1, 2));
        pending.Remove(IdOf(1, 3));
        Assert.Equal(14.0, Seconds(pending.NextDue));
        Assert.Equal(4, pending.FindExpired(pending.NextDue)!.Request.Id.Number);
    }

    [Fact]
    public void Copying_stops_at_the_given_number_of_requests()
    {
        var pending = Filled((Client: 1, Requests: 5));
        var requests = new List<Request>();

        pending.CopyTo(requests, 3);
        Assert.Equal([1L, 2L, 3L], requests.Select(static request => request.Id.Number));
        pending.CopyTo(requests, 3);
        Assert.Equal(3, requests.Count);
        pending.Remove(IdOf(1, 3));
        requests.Clear();
        pending.CopyTo(requests, 100);
        Assert.Equal([1L, 2L, 4L, 5L], requests.Select(static request => request.Id.Number));
    }

    private PendingRequests Filled(params (int Client, int Requests)[] waiting) => Filled(Options, waiting);

    private PendingRequests Filled(ProtocolOptions options, params (int Client, int Requests)[] waiting)
    {
        var pending = new PendingRequests(options);
        foreach (var (client, requests) in waiting)
        {
            for (var number = 1; number <= requests; number++) Add(pending, client, number);
        }

        return pending;
    }

    /// <summary>Each request has its own session, so only the client's limit matters.</summary>
    private static RequestId IdOf(int client, int number) => Make.Id(number, session: number, client);

    private static bool Admits(PendingRequests pending, int client, int? size = null) => pending.Admits(IdOf(client, number: 1000), size ?? Size);

    private void Add(PendingRequests pending, int client, int number)
    {
        var request = new Request(IdOf(client, number), [], new byte[Size]);
        pending.StartTimer(pending.Add(request, _now), _now, idle: 0);
        Assert.True(pending.Contains(request.Id));
    }

    private void AddTo(PendingRequests pending, long session, int number) =>
        pending.StartTimer(pending.Add(new(Make.Id(number, session), [], new byte[Size]), _now), _now, idle: 0);

    private PendingRequest? TakeExpired(PendingRequests pending)
    {
        if (pending.FindExpired(_now) is not { } expired) return null;
        pending.StartAgain(expired, _now, isBlamed: false);
        return expired;
    }

    private void At(double seconds) => _now = Make.Noon.Plus(TimeSpan.FromSeconds(seconds));

    private static double Seconds(Instant at) => at.Since(Make.Noon).TotalSeconds;
}
