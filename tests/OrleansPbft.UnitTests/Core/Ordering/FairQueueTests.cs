using System.Diagnostics;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Tests the primary's deficit round-robin queue, in which clients take turns. A client's debt is the number of turns
/// that it must skip after a large request.
/// </summary>
public sealed class FairQueueTests
{
    private readonly RequestQueue _queue = new();

    /// <summary>A client with a thousand requests gets one turn for each turn of a client with one.</summary>
    [Fact]
    public void Clients_take_turns_however_many_requests_they_have()
    {
        for (var i = 1; i <= 1000; i++)
            Add(client: 1, session: i % 7, number: i);
        for (var i = 1; i <= 3; i++)
            Add(client: 2, session: 100, number: i);

        Assert.Equal([1, 2, 1, 2, 1, 2, 1, 1], Take(8).Select(static r => (int)r.Id.Client.Value));
    }

    /// <summary>The sessions of a client take turns within its turns. Each session keeps its own order.</summary>
    [Fact]
    public void Sessions_of_a_client_take_turns()
    {
        for (var i = 1; i <= 3; i++)
            Add(client: 1, session: 10, number: i);
        for (var i = 1; i <= 2; i++)
            Add(client: 1, session: 11, number: i);

        Assert.Equal(
            [(10L, 1L), (11, 1), (10, 2), (11, 2), (10, 3)],
            Take(5).Select(static r => (r.Id.Session.Value & int.MaxValue, r.Id.Number))
        );
        Assert.Null(_queue.Peek());
    }

    /// <summary>
    /// A client whose requests are sixteen times as large gets one turn in sixteen, so that bytes are shared evenly.
    /// </summary>
    [Fact]
    public void A_large_request_costs_several_turns()
    {
        const int Large = 16 * RequestQueue.TurnBytes;
        for (var i = 1; i <= 10; i++)
            Add(client: 1, session: 1, number: i, Large - BatchEncoding.RequestHeaderBytes);
        for (var i = 1; i <= 1000; i++)
            Add(client: 2, session: 2, number: i, RequestQueue.TurnBytes - BatchEncoding.RequestHeaderBytes);

        var taken = Take(170);

        var bytes = taken
            .GroupBy(
                static r => (int)r.Id.Client.Value,
                static r => BatchEncoding.RequestHeaderBytes + r.Envelope.Length
            )
            .ToDictionary(static g => g.Key, static g => g.Sum());
        Assert.InRange(bytes[1] / (double)bytes[2], 0.9, 1.1);
    }

    /// <summary>
    /// Even a short operation takes time to execute, so a request with a thousand operations costs more than one turn.
    /// </summary>
    [Fact]
    public void A_request_with_many_operations_costs_several_turns()
    {
        for (var i = 1; i <= 2; i++)
            _queue.Add(
                new(Make.Id(i), [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(new byte[1], 1024)], new byte[100]),
                Make.Noon
            );
        for (var i = 1; i <= 100; i++)
            Add(client: 2, session: 2, number: i);

        Assert.InRange(Take(102).FindLastIndex(static request => request.Operations.Length > 1), 30, 34);
    }

    /// <summary>Small requests cost one turn each, whatever their size.</summary>
    [Fact]
    public void Small_requests_cost_a_turn_each()
    {
        for (var i = 1; i <= 10; i++)
            Add(client: 1, session: 1, number: i, bytes: RequestQueue.TurnBytes - BatchEncoding.RequestHeaderBytes);
        for (var i = 1; i <= 10; i++)
            Add(client: 2, session: 2, number: i, bytes: 1);

        Assert.Equal([1, 2, 1, 2, 1, 2], Take(6).Select(static r => (int)r.Id.Client.Value));
    }

    /// <summary>While others wait, a client keeps its debt even if it asks for nothing for a moment.</summary>
    [Fact]
    public void A_client_is_charged_for_large_requests_even_if_it_sends_them_one_at_a_time()
    {
        const int Large = 8 * RequestQueue.TurnBytes;
        for (var i = 1; i <= 100; i++)
            Add(client: 2, session: 2, number: i);
        var taken = new List<int>();
        Add(client: 1, session: 1, number: 1, Large);
        for (var i = 2; taken.Count < 40; i++)
        {
            var request = _queue.Take();
            taken.Add((int)request.Id.Client.Value);
            if (request.Id.Client == Make.Client(1))
                Add(client: 1, session: 1, number: i, Large);
        }

        Assert.InRange(taken.Count(static client => client == 1), 4, 6);
    }

    /// <summary>
    /// Debts are owed to clients that wait. If nobody waits, there are no debts, and nothing is kept.
    /// </summary>
    [Fact]
    public void Debts_are_cleared_when_the_queue_is_empty()
    {
        Add(client: 1, session: 1, number: 1, bytes: 100 * RequestQueue.TurnBytes);
        Assert.Equal(1, _queue.Take().Id.Number);
        Assert.Null(_queue.Peek());
        _queue.Finish(Make.Request(1, session: 1, client: 1), until: default);
        _queue.ComputeShares(Make.Noon, areShared: true);
        Assert.Equal((0, 0, 0L, Instant.Never), (_queue.Count, _queue.Ready, _queue.ReadyBytes, _queue.ReadySince));
        Assert.Throws<UnreachableException>(() => _queue.Take());

        Add(client: 1, session: 1, number: 2);
        Add(client: 2, session: 2, number: 1);
        Assert.Equal([1, 2], Take(2).Select(static r => (int)r.Id.Client.Value));
    }

    /// <summary>
    /// The other clients have one request at a time. The share of a client with many requests is then 1 plus 8 divided
    /// by the number of other clients, because the overhead of a batch equals that of 8 requests.
    /// </summary>
    [Theory]
    [InlineData(0, 100)]
    [InlineData(1, 9)]
    [InlineData(2, 5)]
    [InlineData(8, 2)]
    [InlineData(9, 1)]
    [InlineData(50, 1)]
    public void A_client_with_many_requests_gets_only_its_share(int others, int share)
    {
        for (var client = 1; client <= others; client++)
            Add(client, session: client, number: 1);
        for (var i = 1; i <= 100; i++)
            Add(client: 99, session: i % 7, number: i);

        ComputeShares();

        Assert.Equal(others + share, _queue.Ready);
        Assert.Equal(_queue.Ready * (100L + BatchEncoding.RequestHeaderBytes), _queue.ReadyBytes);
        Assert.Equal(share, TakeAll().Count(static client => client == 99));
        Assert.Null(_queue.Peek());
        Assert.Equal(100 - share, _queue.Count);
        Assert.Throws<UnreachableException>(() => _queue.Take());
    }

    /// <summary>If all clients have many requests, all get large shares, even if their backlogs differ.</summary>
    [Fact]
    public void Clients_get_large_shares_if_all_of_them_have_many_requests()
    {
        for (var client = 1; client <= 20; client++)
        {
            for (var i = 1; i <= 30 + client; i++)
                Add(client, session: client, number: i);
        }

        ComputeShares();

        // Every client can use 31 rounds. The share grows further until the clients would leave more than eight turns
        // unused. Rounds 32, 33 and 34 leave 1 + 2 + 3 turns unused, and round 35 would add 4.
        Assert.Equal(34, _queue.Share);
        Assert.Equal(31 + 32 + 33 + (17 * 34), TakeAll().Count);
    }

    /// <summary>Requests in flight count, and a client that was just answered still counts for a while.</summary>
    [Fact]
    public void Shares_include_requests_in_flight_and_clients_that_were_just_answered()
    {
        for (var i = 1; i <= 100; i++)
            Add(client: 99, session: 9, number: i);
        for (var client = 1; client <= 20; client++)
            Add(client, session: client, number: 1);
        ComputeShares();
        Assert.Equal(21, TakeAll().Count);

        ComputeShares(); // each client has one request in flight, and only client 99 has more
        Assert.Equal((0, Instant.Never), (_queue.Ready, _queue.ReadySince));

        for (var client = 1; client <= 20; client++)
            _queue.Finish(Make.Request(1, session: client, client), until: At(10));
        _queue.Finish(Make.Request(1, session: 9, client: 99), until: At(10));
        ComputeShares(at: 10);
        // Client 99 has more requests than its share, so its ready request starts no batch timer and joins the next
        // batch of others.
        Assert.Equal((1, Instant.Never), (_queue.Ready, _queue.ReadySince));

        ComputeShares(at: 11);
        Assert.Equal(99, _queue.Ready); // the other clients no longer count
    }

    /// <summary>A request that was held back counts as waiting only since it came within its client's share.</summary>
    [Fact]
    public void A_held_back_request_counts_as_waiting_only_once_it_is_within_the_share()
    {
        for (var client = 1; client <= 20; client++)
            Add(client, session: client, number: 1);
        ComputeShares();
        Assert.Equal((20, At(0)), (_queue.Ready, _queue.ReadySince));
        TakeAll();
        Add(client: 7, session: 7, number: 2);
        ComputeShares(at: 5);
        Assert.Equal((0, Instant.Never), (_queue.Ready, _queue.ReadySince));

        _queue.Finish(Make.Request(1, session: 7, client: 7), until: At(10));
        ComputeShares(at: 6);

        Assert.Equal((1, At(5)), (_queue.Ready, _queue.ReadySince));
    }

    /// <summary>If shares do not apply, every client gets all it asks for.</summary>
    [Fact]
    public void No_request_is_held_back_if_shares_do_not_apply()
    {
        for (var client = 1; client <= 20; client++)
            Add(client, session: client, number: 1);
        for (var i = 1; i <= 100; i++)
            Add(client: 99, session: 9, number: i);

        _queue.ComputeShares(Make.Noon, areShared: false);

        Assert.Equal((120, 120), (_queue.Ready, TakeAll().Count));
    }

    /// <summary>
    /// A client pays a debt by letting turns pass. It pays nothing while it is held back because its share is in
    /// flight.
    /// </summary>
    [Fact]
    public void A_client_pays_no_debt_while_it_is_held_back()
    {
        Add(client: 1, session: 1, number: 1, bytes: 20 * RequestQueue.TurnBytes);
        Add(client: 1, session: 1, number: 2);
        for (var client = 2; client <= 11; client++)
            Add(client, session: client, number: 1);
        ComputeShares();
        Assert.Equal(11, TakeAll().Count);
        ComputeShares();
        for (var i = 0; i < 100; i++)
            Assert.Null(_queue.Peek());

        _queue.Finish(Make.Request(1, session: 1, client: 1), until: Make.Noon);
        ComputeShares();
        for (var client = 2; client <= 11; client++)
        {
            Add(client, session: client, number: 2);
            _queue.Finish(Make.Request(1, session: client, client), until: Make.Noon);
        }

        ComputeShares();
        Assert.NotEqual(1, (int)_queue.Take().Id.Client.Value);
    }

    private static Instant At(int milliseconds) => Make.Noon.Plus(TimeSpan.FromMilliseconds(milliseconds));

    private void ComputeShares(int at = 0) => _queue.ComputeShares(At(at), areShared: true);

    private List<int> TakeAll()
    {
        List<int> clients = [];
        while (_queue.Peek() is not null)
            clients.Add((int)_queue.Take().Id.Client.Value);
        return clients;
    }

    private void Add(int client, long session, long number, int bytes = 100) =>
        _queue.Add(new(Make.Id(number, session, client), [new byte[1]], new byte[bytes]), Make.Noon);

    private List<Request> Take(int count) => [.. Enumerable.Range(0, count).Select(_ => _queue.Take())];
}
