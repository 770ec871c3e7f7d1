namespace OrleansPbft.Core.Tests;

/// <summary>C-9, ADR 0036: a backup demands a round of requests at a time, and a leader proposes those first.</summary>
public sealed class DemandTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);
    private static readonly ProtocolOptions Options = new() { Cluster = new(4), Pipeline = 1 };

    private readonly PendingRequests _pending = new(Options);
    private readonly List<PrePrepare> _proposed = [];
    private Leader _leader = new(new(0), Options);
    private Instant _now = Make.Noon;

    [Theory]
    [InlineData(100, 64)]
    [InlineData(30_000, 8)]
    [InlineData(256 << 10, 1)]
    public void A_round_holds_fewer_requests_the_larger_they_are(int bytes, int requests)
    {
        for (var number = 1; number <= 100; number++) LineUp(Sized(number, bytes: bytes));

        Assert.Equal(requests, DemandAll().Length);
    }

    [Fact]
    public void The_next_round_begins_when_the_time_of_this_one_is_over_and_none_of_it_waits()
    {
        for (var number = 1; number <= 200; number++) LineUp(Sized(number));
        foreach (var request in DemandAll()) _pending.Remove(request.Id);
        Assert.InRange(_pending.Line.Due.Since(_now), 249 * Ms, 250 * Ms);

        _now = _pending.Line.Due;
        foreach (var request in DemandAll()[1..]) _pending.Remove(request.Id);

        Assert.Equal(Instant.Never, _pending.Line.Due);
    }

    [Fact]
    public void Clients_take_turns_in_the_line_and_each_keeps_its_order()
    {
        for (var number = 1; number <= 100; number++) LineUp(Sized(number));
        for (var number = 101; number <= 102; number++) LineUp(Sized(number, client: 2));

        Assert.Equal([1, 101, 2, 102, 3], DemandAll()[..5].Select(static request => request.Id.Number));
    }

    /// <summary>A faulty primary can make each round last a second. If the large requests all went first, a dozen faulty clients could keep a new one out.</summary>
    [Fact]
    public void An_opening_does_not_wait_for_all_large_requests_of_others()
    {
        for (var client = 2; client <= 20; client++) LineUp(Sized(1, client, bytes: 256 << 10));
        _pending.Remove(Assert.Single(DemandAll()).Id);
        LineUp(Make.Open());

        _now = _pending.Line.Due;
        _pending.Remove(Assert.Single(DemandAll()).Id); // this one was next already
        _now = _pending.Line.Due;

        Assert.True(Assert.Single(DemandAll()).OpensSession);
    }

    /// <summary>A faulty client sent one more small request just before the primary ordered the last. So the round never ended.</summary>
    [Fact]
    public void Nothing_overtakes_a_request_that_waits_for_the_next_round()
    {
        for (var number = 1; number <= 53; number++) LineUp(Sized(number, client: 2));
        DemandAll();
        LineUp(Make.Open());

        LineUp(Sized(54, client: 2));

        Assert.Equal(53, DemandAll().Length);
    }

    [Fact]
    public void Small_requests_do_not_keep_a_large_one_waiting_for_ever()
    {
        LineUp(Sized(1, client: 2, bytes: 256 << 10));
        for (var number = 1; number <= 1000; number++) LineUp(Sized(number));

        for (var round = 1; round <= 3; round++)
        {
            foreach (var request in DemandAll()) _pending.Remove(request.Id);
            _now = _now.Plus(Round.Shortest);
        }

        Assert.False(_pending.Contains(Make.Id(1, client: 2)));
    }

    [Fact]
    public void A_batch_begins_with_the_demands_of_all_backups_and_has_each_request_once()
    {
        Lead(Options);
        for (var number = 1; number <= 3; number++) Order(Sized(number));
        Order(Sized(3), backup: 1);
        Order(Sized(3), backup: 2);
        Order(Sized(4), backup: 3);

        Assert.Equal([3, 4, 1, 2], ExecuteAndPropose());
        Order(Sized(3), backup: 3);
        Order(Sized(4));
        Assert.Equal(0, _leader.Queued);
    }

    [Fact]
    public void A_demand_is_dropped_when_its_request_has_its_turn_anyway()
    {
        Lead(Options with { BatchMax = 1 });
        Order(Sized(1));
        Order(Sized(2), backup: 3);
        Order(Sized(1), backup: 3);
        Order(Sized(3));
        Assert.Equal([1], ExecuteAndPropose());
        Order(Sized(3), backup: 1);

        Assert.Equal([3], ExecuteAndPropose());
        Assert.Equal(0, _leader.Queued);
    }

    /// <summary>N-8, C-6: demands go before other requests. So a faulty backup must not have many of them ordered.</summary>
    [Fact]
    public void A_primary_takes_four_rounds_from_each_backup_in_a_status_interval()
    {
        var primary = new ReplicaUnderTest(self: 0).WithSession();

        Assert.Equal((4, 4), (Taken(backup: 3), Taken(backup: 2)));
        primary.Tick(primary.Options.StatusInterval);
        Assert.Equal(4, Taken(backup: 3));

        int Taken(int backup) => Enumerable.Range(1, 10)
            .SelectMany(number => primary.Step(Input.Of(Sized(number, bytes: 256 << 10), new(backup)))).Count(static e => e.Kind == EffectKind.Order);
    }

    [Fact]
    public void The_queue_has_no_turn_once_it_is_empty()
    {
        Lead(Options with { BatchMax = 1 });
        Order(Sized(1));
        Order(Sized(2), backup: 3);
        Assert.Equal([2], ExecuteAndPropose());
        Step(LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(1), default) { Forgotten = [Make.Id(1)] }));

        Order(Sized(3), backup: 1);

        Assert.Equal([3], ExecuteAndPropose());
    }

    /// <summary>N-8: a faulty backup pushes out only its own demands.</summary>
    [Fact]
    public void A_leader_keeps_the_newest_round_of_each_backup()
    {
        Lead(Options);
        Order(Sized(1000), backup: 1);
        for (var number = 1; number <= 500; number++) Order(Sized(number), backup: 3);

        Assert.Equal([1000, .. Enumerable.Range(437, 64)], ExecuteAndPropose());
    }

    /// <summary>Every backup always demands more, and still everybody has one of any n batches.</summary>
    [Fact]
    public void Backups_and_the_queue_take_turns_if_a_batch_cannot_hold_everything()
    {
        Lead(Options with { BatchMax = 1 });
        for (var number = 1; number <= 9; number++) Order(Sized(number));
        List<long> batches = [];

        for (var i = 1; i <= 8; i++)
        {
            for (var backup = 1; backup <= 3; backup++) Order(Sized((100 * backup) + i), backup);
            batches.AddRange(ExecuteAndPropose());
        }

        Assert.Equal([101, 202, 303, 1, 105, 206, 307, 2], batches);
    }

    [Fact]
    public void A_demand_does_not_wait_for_the_batch_in_flight()
    {
        Lead(Options with { Pipeline = 2 });
        Order(Sized(1), backup: 1);

        _now = _now.Plus(Options.BatchDelayMax);
        Step(LeaderInput.Tick);

        Assert.Equal(2, _leader.Outstanding);
    }

    /// <summary>C-6: a faulty client made room for its second opening by pushing out the client with the most bytes, although only places were short.</summary>
    [Fact]
    public void A_request_is_not_pushed_out_for_its_size_while_there_is_room_for_bytes()
    {
        var pending = new PendingRequests(Options with { PendingMax = 4 });
        foreach (var request in new[] { Sized(1, client: 3), Make.Open(client: 2), Sized(1, bytes: 50_000) }) pending.Add(request, _now);
        var second = Make.Open(client: 2, nonce: 8);

        Assert.False(pending.Admits(second.Id, second.Envelope.Length));
        Assert.Null(pending.InTheWayOf(second.Id, second.Envelope.Length));
    }

    /// <summary>C-5, C-6: the friends of a censor fill the room with smaller requests.</summary>
    [Fact]
    public void A_clients_only_request_does_not_make_way_once_it_is_demanded()
    {
        var pending = new PendingRequests(Options with { PendingBytesMax = 1000 });
        pending.Line.Add(pending.Add(Sized(1, bytes: 950), _now));
        Assert.Equal(Make.Id(1), pending.InTheWayOf(Make.Id(1, client: 2), 100)?.Id);

        pending.Line.DemandNext(_now);

        Assert.Null(pending.InTheWayOf(Make.Id(1, client: 2), 100));
    }

    /// <summary>C-6: a faulty primary repeats old openings of a client, and its friends keep the room full.</summary>
    [Fact]
    public void Old_openings_do_not_keep_a_new_one_out_of_a_full_room()
    {
        var pending = new PendingRequests(Options with { PendingMax = 32 });
        for (var nonce = 1; nonce <= Round.OpeningsMax; nonce++) pending.Add(Make.Open(client: 1, nonce), _now);
        for (var number = 1; pending.Count < 32; number++) pending.Add(Sized(number, client: 2), _now);

        Assert.Equal(Make.Client(2), pending.InTheWayOf(Make.Open(client: 1, nonce: 99).Id, 100)?.Id.Client);
    }

    private static Request Sized(int number, int client = 1, int bytes = 100) => new(Make.Id(number, client: client), [new byte[1]], new byte[bytes]);

    private void LineUp(Request request) => _pending.Line.Add(_pending.Add(request, _now));

    private Request[] DemandAll()
    {
        while (_pending.Line.Due <= _now) _pending.Line.DemandNext(_now);
        return [.. _pending.Line.Demanded.Select(static demand => demand.Request)];
    }

    /// <summary>Starts a leader that has one batch in flight.</summary>
    private void Lead(ProtocolOptions options)
    {
        _leader = new(new(0), options);
        Step(LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), default, default)));
        Order(Sized(9999));
    }

    private void Order(Request request, int backup = 0) => Step(LeaderInput.Of(request, new(backup)));

    /// <summary>Executes the batch in flight, and returns the numbers of the requests in the next one.</summary>
    private long[] ExecuteAndPropose()
    {
        var last = _proposed[^1].Sequence;
        Step(LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), last, default)));
        return [.. _proposed.Single(proposal => proposal.Sequence == last.Next).Batch.Requests.Select(static request => request.Id.Number)];
    }

    private void Step(in LeaderInput input)
    {
        var outbox = new Outbox();
        _leader.Step(_now, input, outbox);
        _proposed.AddRange(outbox.Effects.ToArray().Where(static e => e.Kind == EffectKind.Broadcast).Select(static e => (PrePrepare)e.Message));
    }
}
