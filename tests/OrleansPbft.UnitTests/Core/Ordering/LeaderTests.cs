namespace OrleansPbft.Core.Tests;

/// <summary>How the leader forms batches and numbers them.</summary>
public sealed class LeaderTests : LeaderTestBase
{
    /// <summary>
    /// If nothing is in flight, a request is proposed at once. The proposal is durable before it is sent.
    /// </summary>
    [Fact]
    public void The_first_request_is_proposed_at_once()
    {
        Lead();

        Order(Make.Request(1));

        var proposal = Assert.Single(Proposals);
        Assert.Equal((View.Initial, new SequenceNumber(1)), (proposal.View, proposal.Sequence));
        var effects = Output.Effects.ToArray();
        Assert.True(
            Array.FindIndex(effects, e => e.Kind == EffectKind.Persist)
                < Array.FindIndex(effects, e => e.Kind == EffectKind.Broadcast)
        );
    }

    /// <summary>A leader whose replica is not the primary proposes nothing and keeps nothing.</summary>
    [Fact]
    public void The_leader_of_a_backup_proposes_nothing()
    {
        Order(Make.Request(1));

        Assert.Empty(Proposals);
        Assert.Equal(0, Leader.Queued);
    }

    /// <summary>
    /// A leader keeps at most twice as many requests as may wait at its replica. A request that it drops is ordered
    /// when it comes again.
    /// </summary>
    [Fact]
    public void A_leader_queues_at_most_twice_as_many_requests_as_its_replica_admits()
    {
        var leader = new Leader(new(0), Options with { MaxPendingRequests = 5, MaxBatchSize = 1, Pipeline = 1 });
        leader.Step(
            Now,
            LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), SequenceNumber.Zero, SequenceNumber.Zero)),
            Output
        );
        for (var i = 1; i <= 50; i++)
            leader.Step(Now, LeaderInput.Of(Make.Request(i)), Output);
        Assert.Equal((1, 10), (leader.Outstanding, leader.Queued));

        leader.Step(
            Now,
            LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(1), SequenceNumber.Zero)),
            Output
        );
        Assert.Equal((1, 9), (leader.Outstanding, leader.Queued));
        leader.Step(Now, LeaderInput.Of(Make.Request(50)), Output);
        Assert.Equal(10, leader.Queued);
    }

    /// <summary>While proposals are in flight, requests wait until a batch is full.</summary>
    [Fact]
    public void A_full_batch_is_proposed_while_another_is_in_flight()
    {
        Lead();
        Order(Make.Request(1));
        Order(Make.Request(2));
        Order(Make.Request(3));
        Assert.Empty(Proposals);

        Order(Make.Request(4));

        Assert.Equal([2L, 3L, 4L], Assert.Single(Proposals).Batch.Requests.Select(r => r.Id.Number));
    }

    [Fact]
    public void A_batch_that_leaves_requests_waiting_reports_its_limit()
    {
        Lead();
        for (var number = 1; number <= 8; number++)
            Order(Make.Request(number));

        Lead(executed: 1);

        var full = Assert.Single(Output.Effects.ToArray(), static effect =>
            effect is { Kind: EffectKind.Report, Event.Kind: ProtocolEventKind.BatchFull }
        );
        Assert.Equal((BatchLimit.Count, new SequenceNumber(3)), (full.Event.Limit, full.Event.Sequence));
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 6)]
    public void After_a_deferral_a_client_may_fill_a_batch_twice_unless_its_requests_are_costly(
        int executed,
        int allowed
    )
    {
        var queue = new RequestQueue();
        for (var number = 1; number <= 10; number++)
            queue.Add(Make.Request(number), Now);

        queue.Limit(Make.Id(1).Client, executed);
        while (queue.Peek() is not null)
            queue.Take();

        Assert.Equal(10 - allowed, queue.Count);
    }

    /// <summary>A request waits for others no longer than MaxBatchDelay.</summary>
    [Fact]
    public void A_batch_closes_after_its_delay()
    {
        Lead();
        Order(Make.Request(1));
        Order(Make.Request(2));
        Assert.Equal(
            Now.Plus(Options.MaxBatchDelay),
            Output.Effects.ToArray().Single(e => e.Kind == EffectKind.WakeAt).At
        );

        Now = Now.Plus(Options.MaxBatchDelay);
        Step(LeaderInput.Tick);

        Assert.Single(Proposals);
    }

    /// <summary>The oldest request decides when a batch closes, whichever client's turn is next.</summary>
    [Fact]
    public void The_oldest_request_decides_when_a_batch_closes()
    {
        var queue = new RequestQueue();
        queue.Add(Make.Request(1, client: 1), new(10));
        queue.Add(Make.Request(2, client: 1), new(20));
        queue.Add(Make.Request(1, client: 2), new(30));

        Assert.Equal(new Instant(10), ReadySince());
        // Takes client 1's first request; now it is client 2's turn, but client 1's second request has waited longer.
        queue.Take();
        Assert.Equal(new Instant(20), ReadySince());
        Assert.Equal(2, (int)queue.Take().Id.Client.Value);
        Assert.Equal(new Instant(20), ReadySince());
        queue.Take();
        Assert.Equal((Instant.Never, 0, 0, 0L), (ReadySince(), queue.Count, queue.Ready, queue.ReadyBytes));

        Instant ReadySince()
        {
            queue.ComputeShares(new(40), areShared: false);
            return queue.ReadySince;
        }
    }

    /// <summary>Clients take turns with one request each. A client that was served waits behind the others.</summary>
    [Fact]
    public void The_queue_gives_each_client_its_turn()
    {
        var queue = new RequestQueue();
        for (var client = 1; client <= 3; client++)
        {
            for (var number = 1; number <= 4 - client; number++)
                queue.Add(Make.Request(number, client: client), new(client));
        }

        List<(int, long)> order = [];
        while (queue.Peek() is { } next)
        {
            var id = queue.Take().Id;
            Assert.Equal(next.Id, id);
            order.Add(((int)id.Client.Value, id.Number));
        }

        Assert.Equal([(1, 1), (2, 1), (3, 1), (1, 2), (2, 2), (1, 3)], order);

        queue.Add(Make.Request(1, client: 1), new(10));
        queue.ComputeShares(new(10), areShared: true);
        queue.Clear();
        Assert.Equal(
            (null, 0, 0, 0L, Instant.Never),
            (queue.Peek(), queue.Count, queue.Ready, queue.ReadyBytes, queue.ReadySince)
        );
        queue.Add(Make.Request(2, client: 1), new(20));
        Assert.Equal(2, queue.Take().Id.Number);
        Assert.Null(queue.Peek());
    }

    /// <summary>At most Pipeline proposals are outstanding. The next one is sent when one is executed.</summary>
    [Fact]
    public void The_pipeline_limits_the_outstanding_proposals()
    {
        Lead();
        for (var number = 1; number <= 20; number++)
            Order(Make.Request(number));
        Assert.Equal(2, Leader.Outstanding);
        Now = Now.Plus(TimeSpan.FromHours(1));
        Step(LeaderInput.Tick);
        Assert.Empty(Proposals);

        Lead(executed: 1);

        Assert.Equal(new(3), Assert.Single(Proposals).Sequence);
    }

    /// <summary>Nothing is proposed more than one log window beyond the stable checkpoint.</summary>
    [Fact]
    public void The_leader_proposes_nothing_beyond_the_window()
    {
        Lead(executed: 0);
        for (var n = 1; n <= 8; n++)
        {
            Order(Make.Request(n));
            Assert.Equal(new(n), Assert.Single(Proposals).Sequence);
            Lead(executed: n);
        }

        Order(Make.Request(9));
        Assert.Empty(Proposals);

        Lead(executed: 8, stable: 4);
        Assert.Equal(new(9), Assert.Single(Proposals).Sequence);
    }

    /// <summary>
    /// A request that waits or is proposed is not proposed again. The leader forgets its id when it is executed.
    /// </summary>
    [Fact]
    public void A_repeated_request_is_ordered_once()
    {
        Lead();
        for (var i = 0; i < 1000; i++)
            Order(Make.Request(1));

        Assert.Equal((1, 0), (Leader.Outstanding, Leader.Queued));
    }

    /// <summary>Clients take turns within and between batches.</summary>
    [Fact]
    public void Clients_take_turns()
    {
        Lead();
        Order(Make.Request(100, client: 9));
        Order(Make.Request(1, client: 1));
        Order(Make.Request(2, client: 1));
        Order(Make.Request(1, client: 2));

        Assert.Equal(
            [(1, 1L), (2, 1L), (1, 2L)],
            Assert.Single(Proposals).Batch.Requests.Select(r => ((int)r.Id.Client.Value, r.Id.Number))
        );
    }

    /// <summary>A batch stays within its limit of bytes, and one request always fits.</summary>
    [Fact]
    public void A_batch_is_bounded_in_bytes()
    {
        var options = Options with { MaxRequestBytes = 4096, MaxBatchBytes = 4096, MaxBatchSize = 100 };
        var leader = new Leader(new(0), options);
        leader.Step(Now, LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(0), new(0))), Output);
        leader.Step(Now, LeaderInput.Of(new Request(Make.Id(1), [new byte[1]], new byte[4000])), Output);
        for (var number = 2; number <= 4; number++)
        {
            leader.Step(Now, LeaderInput.Of(new Request(Make.Id(number), [new byte[1]], new byte[1500])), Output);
        }

        Output.Clear();
        // The first batch executes quickly, which raises the limit on bytes in flight.
        leader.Step(Now, LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(1), new(0))), Output);

        Assert.Equal(2, Proposals.First().Batch.Requests.Length);
    }

    /// <summary>A leader whose clock was corrected does not go on from the wrong time. A time before 1970 could be
    /// read neither by its peers nor from its own journal.</summary>
    [Theory]
    [InlineData(1_600_000_000_000_000, 1_600_000_000_000_000)]
    [InlineData(-5, 0)]
    public void A_proposal_has_the_time_of_the_wall_clock(long shown, long proposed)
    {
        Lead();
        Order(Make.Request(1));
        Lead(executed: 1);
        Step(LeaderInput.WallClock(new(shown)));

        Order(Make.Request(2));

        Assert.Equal(new Instant(proposed), Assert.Single(Proposals).Batch.Timestamp);
    }

    /// <summary>
    /// A new view starts with an empty queue, at the number that the replica names. An update of an old view changes
    /// nothing.
    /// </summary>
    [Fact]
    public void A_new_view_starts_with_an_empty_queue()
    {
        Lead();
        Order(Make.Request(1));
        Order(Make.Request(2));

        Step(LeaderInput.Of(new LeaderUpdate(new(4), true, new(17), new(16), new(16))));
        Assert.Equal((0, 0), (Leader.Queued, Leader.Outstanding));
        Step(LeaderInput.Of(new LeaderUpdate(new(0), true, new(1), new(0), new(0))));
        Order(Make.Request(2));

        Assert.Equal((new View(4), new SequenceNumber(17)), Proposals.Select(p => (p.View, p.Sequence)).Single());
    }

    /// <summary>
    /// An executed request may be ordered again. The replica, not the leader, knows that it is a repetition.
    /// </summary>
    [Fact]
    public void The_leader_forgets_executed_requests()
    {
        Lead();
        Order(Make.Request(1));
        Lead(executed: 1);
        Order(Make.Request(1));

        Assert.Equal((1, 0), (Leader.Outstanding, Leader.Queued));
    }

    /// <summary>
    /// When this replica is the primary again in a later view, the leader has forgotten what was outstanding before.
    /// </summary>
    [Fact]
    public void The_leader_forgets_proposals_of_earlier_views()
    {
        Lead();
        Order(Make.Request(1));
        Order(Make.Request(2));
        Order(Make.Request(3));
        Order(Make.Request(4));
        Assert.Equal(2, Leader.Outstanding);

        Step(LeaderInput.Of(new LeaderUpdate(new(4), true, new(1), new(0), new(0))));
        Order(Make.Request(1));

        Assert.Equal((1, 0), (Leader.Outstanding, Leader.Queued));
        Assert.Equal((new View(4), new SequenceNumber(1)), Proposals.Select(static p => (p.View, p.Sequence)).Single());
    }

    /// <summary>
    /// An update from before the replica became the primary arrives late. No update about the current view may make the
    /// leader propose a sequence number twice.
    /// </summary>
    [Fact]
    public void A_late_update_does_not_make_the_leader_propose_a_number_twice()
    {
        Lead();
        Order(Make.Request(1));
        Assert.Equal(1, Assert.Single(Proposals).Sequence.Value);

        Step(LeaderInput.Of(new LeaderUpdate(View.Initial, false, new(1), new(0), new(0))));
        Lead();
        Order(Make.Request(2));

        Assert.Equal(2, Assert.Single(Proposals).Sequence.Value);
    }

    /// <summary>
    /// A batch is also full when it reaches its limit of bytes, which includes the headers of the requests.
    /// </summary>
    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    public void A_batch_is_full_when_it_reaches_its_byte_limit(int less, int proposals)
    {
        const int Bytes = 1000;
        var limit = 2 * (BatchEncoding.RequestHeaderBytes + Bytes);
        var leader = new Leader(new(0), Options with { MaxBatchBytes = limit, MaxBatchSize = 100 });
        leader.Step(Now, LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(0), new(0))), Output);
        leader.Step(Now, LeaderInput.Of(Make.Request(1)), Output);
        leader.Step(Now, LeaderInput.Of(new Request(Make.Id(2), [new byte[1]], new byte[Bytes])), Output);
        Output.Clear();

        leader.Step(Now, LeaderInput.Of(new Request(Make.Id(3), [new byte[1]], new byte[Bytes - less])), Output);

        Assert.Equal(proposals, Proposals.Count());
    }

    /// <summary>A batch is filled up to its last byte.</summary>
    [Theory]
    [InlineData(0, 2)]
    [InlineData(1, 1)]
    public void A_batch_is_filled_to_the_byte(int less, int requests)
    {
        const int Bytes = 1000;
        var limit = BatchEncoding.HeaderBytes + (2 * (BatchEncoding.RequestHeaderBytes + Bytes)) - less;
        var leader = new Leader(new(0), Options with { MaxBatchBytes = limit, MaxBatchSize = 2 });
        leader.Step(Now, LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(0), new(0))), Output);
        leader.Step(Now, LeaderInput.Of(Make.Request(1)), Output);
        Output.Clear();
        foreach (var number in new[] { 2, 3 })
            leader.Step(Now, LeaderInput.Of(new Request(Make.Id(number), [new byte[1]], new byte[Bytes])), Output);

        Assert.Equal(requests, Assert.Single(Proposals).Batch.Requests.Length);
    }

    /// <summary>
    /// The largest allowed request fills a batch alone, although its header makes it larger than the limit.
    /// </summary>
    [Fact]
    public void The_largest_request_always_fits_into_a_batch()
    {
        var leader = new Leader(new(0), Options with { MaxRequestBytes = 4096, MaxBatchBytes = 4096 });
        leader.Step(Now, LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(0), new(0))), Output);

        leader.Step(Now, LeaderInput.Of(new Request(Make.Id(1), [new byte[1]], new byte[4096])), Output);

        Assert.Single(Assert.Single(Proposals).Batch.Requests);
    }

    /// <summary>The host learns what was proposed, and gets one wake-up request for a batch that waits.</summary>
    [Fact]
    public void A_proposal_is_reported_and_a_waiting_batch_asks_for_one_wake_up()
    {
        Lead();
        Order(Make.Request(1));
        var report = Output.Effects.ToArray().Single(static e => e.Kind == EffectKind.Report).Event;
        Assert.Equal(
            (ProtocolEventKind.Proposed, new SequenceNumber(1), 1L),
            (report.Kind, report.Sequence, report.Requests)
        );

        Order(Make.Request(2));
        Assert.Single(Output.Effects.ToArray(), static e => e.Kind == EffectKind.WakeAt);
        Order(Make.Request(2, client: 2));
        Assert.DoesNotContain(Output.Effects.ToArray(), static e => e.Kind == EffectKind.WakeAt);
    }
}
