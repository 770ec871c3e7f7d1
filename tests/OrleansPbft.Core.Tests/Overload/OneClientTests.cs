namespace OrleansPbft.Core.Tests;

/// <summary>C-9: one faulty client or backup cannot have a correct primary replaced by what the backups pass on (ADR 0031).</summary>
public sealed class OneClientTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan Step = 5 * Ms;

    /// <summary>The client's share of the primary's room is full for a moment, just when the backups pass on another request.</summary>
    [Fact]
    public void A_primary_without_room_takes_what_the_backups_wait_for()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { PendingMax = 8 }) { Latency = Step };
        cluster.Submit(Make.Open());
        cluster.Pass(20 * Step, step: Step);

        cluster.SubmitToBackups(Make.Request(20));
        for (var number = 1; number < 20; number++) cluster.Submit(Make.Request(number), to: 0);
        cluster.Pass(TimeSpan.FromSeconds(5), step: Step);

        Assert.Contains(cluster.RepliesOf(0), static reply => reply.Status == ReplyStatus.Busy);
        Assert.Equal(ReplyStatus.Executed, cluster.AnswerTo(Make.Id(20))?.Status);
        Assert.Empty(cluster.BroadcastBy<Suspect>(1));
    }

    /// <summary>The client has so much waiting at the primary that it takes half a minute, and the backups know only its last request.</summary>
    [Fact]
    public void A_request_that_a_backup_passes_on_again_goes_before_the_others_of_its_client()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { BatchMax = 1, Pipeline = 1, SessionWindow = 1024 }) { Latency = 2 * Step };
        cluster.Submit(Make.Open());
        cluster.Pass(20 * Step, step: Step);

        for (var number = 1; number < 1000; number++) cluster.Submit(Make.Request(number), to: 0);
        cluster.SubmitToBackups(Make.Request(1000));

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(2.5), () => cluster[1].Replica.Pending == 0 && cluster[1].Replica.LastExecuted.Value > 2, Step));
        Assert.True(cluster[0].Replica.Pending > 800);
    }

    /// <summary>N-8: the room for a backup is as large as its own, and a faulty one fills no other.</summary>
    [Fact]
    public void A_backup_that_passes_on_too_much_fills_only_its_own_room_at_the_primary()
    {
        var primary = new ReplicaUnderTest(self: 0, configure: static o => o with { PendingMax = 8 }).WithSession();

        for (var number = 1; number <= 40; number++) primary.Step(Input.Of(Make.Request(number), new(3)));
        Assert.Equal(8, primary.Replica.Pending);
        primary.Step(Input.Of(Make.Request(41), new(2)));
        primary.Step(Make.Open(client: 2));

        Assert.Equal(10, primary.Replica.Pending);
    }

    /// <summary>The primary takes only 16 openings from a backup in an interval. Both backups blamed it for the next one.</summary>
    [Fact]
    public void Openings_one_after_another_depose_nobody()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Step / 5 };

        for (var nonce = 1; nonce <= 2 * 17; nonce++)
        {
            cluster.Submit(Make.Open(1, nonce), to: 1 + (nonce % 2));
            if (nonce % 2 == 0) cluster.Pass(TimeSpan.FromMilliseconds(13), step: Step / 5);
        }

        Assert.False(cluster.Pass(TimeSpan.FromSeconds(5), () => cluster[3].Replica.View != View.Initial, Step));
    }

    /// <summary>Backups drop a request for a session that is not open, and the primary keeps it. So such requests filled the backups' rooms there.</summary>
    [Fact]
    public void Requests_for_sessions_that_are_not_open_fill_no_room_at_the_primary()
    {
        var cluster = new ClusterUnderTest(configure: static o => Usual(o) with { PendingMax = 512 }) { Latency = 2 * Step };
        for (var client = 1; client <= 11; client++) cluster.Open(client, 2 * Step);
        var others = new HonestClients(cluster, first: 2, 10);
        cluster.Forget();
        others.Ask();

        for (var i = 0; i < 3000; i++)
        {
            for (var to = 1; to <= 2; to++) cluster.Submit(i == 1000 ? Make.Request(1) : Make.Request(1, session: 1_000_000 + (2 * i) + to), to);
            cluster.Pass(2 * Step, step: 2 * Step);
            others.AskAgain();
        }

        Assert.Equal((View.Initial, true), (cluster[3].Replica.View, cluster[0].Replica.Pending <= 10));
    }

    /// <summary>A liar hurried a client's old openings, one after another. They took all its turns, and its real request starved.</summary>
    [Fact]
    public void Hurried_requests_get_every_second_turn_and_each_backup_hurries_one_at_a_time()
    {
        var queue = new RequestQueue(debtMax: TimeSpan.FromSeconds(1));
        for (var number = 1; number <= 9; number++) queue.Add(Make.Request(number), Make.Noon);

        queue.Hurry(Make.Id(7), backup: new(3));
        queue.Hurry(Make.Id(8), backup: new(3));
        queue.Hurry(Make.Id(9), backup: new(2));

        Assert.Equal([7, 1, 9, 2, 3], Enumerable.Range(0, 5).Select(_ => queue.Take().Id.Number));
    }

    /// <summary>Backups repeat openings early. A client could have one take the place that its oldest request needs.</summary>
    [Fact]
    public void A_backup_hurries_a_request_beside_an_opening()
    {
        var queue = new RequestQueue(debtMax: TimeSpan.FromSeconds(1));
        for (var number = 1; number <= 9; number++) queue.Add(Make.Request(number), Make.Noon);
        var opening = Make.Open();
        queue.Add(opening, Make.Noon);

        queue.Hurry(opening.Id, backup: new(3));
        queue.Hurry(Make.Id(9), backup: new(3));

        Assert.Equal([opening.Id.Number, 1, 2, 9], Enumerable.Range(0, 4).Select(_ => queue.Take().Id.Number));
    }

    /// <summary>The client fills the table of sessions, and queues openings at the primary that will be refused. They took all its turns.</summary>
    [Fact]
    public void Refused_openings_at_the_primary_depose_nobody()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Ms };
        var others = TenOthers(cluster);
        for (var i = 1; i <= 1100; i++) cluster.Submit(Make.Open(1, i), to: 0);
        cluster.PassUnrecorded(0.5, Ms);
        cluster.Latency = Step;
        others.Ask();
        cluster.Pass(300 * Ms, others.AskAgain, Ms);

        for (var i = 1; i <= 190; i++) cluster.Submit(Opening(cluster.Now, minutesAhead: 60, 10_000 + i), to: 0);
        cluster.Pass(Step, others.AskAgain, Ms);
        cluster.SubmitToBackups(Make.Open(1, 1_000_000));

        cluster.Pass(400 * Ms, others.AskAgain, Ms);
        Assert.InRange(cluster[0].Replica.Pending, 0, 11); // the others' requests, and perhaps the last opening
        Assert.False(IsDeposedWithin(10, cluster, others, Ms));
    }

    /// <summary>The client replaces its opening at the backups just after each expiry. So the primary always hurried one that they no longer waited for.</summary>
    [Fact]
    public void Replaced_openings_depose_nobody()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = 2 * Step };
        var others = TenOthers(cluster);
        cluster.Forget();
        others.Ask();
        cluster.Pass(300 * Ms, others.AskAgain, Ms);
        var (bits, minutes, began) = (1000, 10, cluster.Now);

        for (var i = 0; i < 190; i++) cluster.Submit(Opening(began, 0, ++bits), to: 0);
        cluster.SubmitToBackups(Opening(began, minutes, ++bits));
        for (var t = 1; t < 22_000; t++)
        {
            if (t % 10 == 0 && cluster[0].Replica.Pending < 200) cluster.Submit(Opening(began, 0, ++bits), to: 0);
            if (t % 2000 == 1 && t > 1 && minutes > 0) cluster.SubmitToBackups(Opening(began, --minutes, ++bits));
            cluster.Pass(Ms, step: Ms);
            others.AskAgain();
        }

        Assert.Equal(View.Initial, cluster[1].Replica.View);
    }

    /// <summary>Backups do not count an opening as a turn of a client that waits for something else. Where batches are slow, the client's own openings,
    /// in line and hurried, took so many of its turns that they blamed the primary.</summary>
    [Theory]
    [InlineData(100)]
    [InlineData(200)]
    [InlineData(300)]
    public void Openings_do_not_take_the_turns_of_their_clients_requests(int latency)
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = 2 * Step };
        var others = TenOthers(cluster);
        var session = cluster.Open(1, 2 * Step);
        cluster.Latency = latency * Ms;
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(3), others.AskAgain, 2 * Step);

        var bits = 1000;
        for (var i = 0; i < 200; i++) cluster.Submit(Opening(cluster.Now, 0, ++bits), to: 0);
        for (var number = 1; number <= 40; number++) cluster.SubmitToBackups(Make.Request(number, session));
        for (var t = 0; t < 300; t++)
        {
            for (var to = 1; to <= 3; to++) cluster.Submit(Opening(cluster.Now, 0, ++bits), to);
            cluster.Pass(100 * Ms, others.AskAgain, 2 * Step);
        }

        Assert.Equal(View.Initial, cluster[1].Replica.View);
    }

    /// <summary>The client's opening is proposed just before its request comes from the backups. It took the client's whole share until it was executed.</summary>
    [Fact]
    public void An_opening_in_flight_does_not_hold_back_a_request_of_its_client()
    {
        var queue = new RequestQueue(debtMax: TimeSpan.FromSeconds(1));
        for (var client = 1; client <= 11; client++) queue.Add(Make.Open(client), Make.Noon);
        while (queue.Peek() is not null) queue.Take();
        for (var number = 1; number <= 2; number++) queue.Add(Make.Request(number), Make.Noon);

        queue.ComputeShares(Make.Noon, areShared: true);

        Assert.Equal((1, 1, Make.Id(1)), (queue.Share, queue.Ready, queue.Take().Id));
        Assert.Null(queue.Peek());
    }

    /// <summary>The client gives each backup another opening that will be refused. None counts as a turn, and the last waited for all the others.</summary>
    [Fact]
    public void Hurried_openings_do_not_wait_for_each_other()
    {
        var queue = new RequestQueue(debtMax: TimeSpan.FromSeconds(1));
        for (var client = 1; client <= 11; client++) queue.Add(Make.Open(client), Make.Noon);
        while (queue.Peek() is not null) queue.Take();
        Request[] openings = [.. Enumerable.Range(100, 4).Select(static nonce => Make.Open(1, nonce))];
        foreach (var opening in openings) queue.Add(opening, Make.Noon);
        for (var backup = 1; backup <= 3; backup++) queue.Hurry(openings[backup].Id, new(backup));

        queue.ComputeShares(Make.Noon, areShared: true);

        Assert.Equal(openings[1..], openings[1..].Select(_ => queue.Take()));
        Assert.Null(queue.Peek());
    }

    /// <summary>With more clients than a batch holds, the opening would be executed before its client's next turn.</summary>
    [Fact]
    public void A_request_follows_an_opening_of_its_client_in_the_same_turn()
    {
        var queue = new RequestQueue(debtMax: TimeSpan.FromSeconds(1));
        Request[] requests = [Make.Open(), Make.Open(nonce: 8), Make.Request(1), Make.Open(client: 2)];
        foreach (var request in requests) queue.Add(request, Make.Noon);

        Assert.Equal([requests[0], requests[2], requests[3], requests[1]], requests.Select(_ => queue.Take()));
    }

    /// <summary>Slow batches may be executed in bunches. The primary looked for dead requests only after the first of a bunch, so a client that ended one of its
    /// sessions after another had its turns wasted until the backups blamed the primary.</summary>
    [Fact]
    public void Dead_requests_are_dropped_after_each_batch_of_a_full_pipeline()
    {
        var primary = new ReplicaUnderTest(self: 0, configure: Usual);
        var n = 0;
        for (var session = 1; session <= primary.Options.Pipeline; session++)
        {
            primary.Execute(Make.PrePrepare(++n, Make.Open(nonce: session)));
            primary.Step(Make.Request(1, session));

            primary.Execute(Make.PrePrepare(++n, Make.Request(5000, session))); // beyond its window, which ends the session

            Assert.Equal(0, primary.Replica.Pending);
        }
    }

    /// <summary>A client queues requests for the sessions that others will open next. Each looked alive until its turn had come.</summary>
    [Fact]
    public void A_request_is_dropped_as_soon_as_another_client_has_opened_its_session()
    {
        var primary = new ReplicaUnderTest(self: 0);
        primary.Step(Make.Request(1, session: 1, client: 2));
        Assert.Equal(1, primary.Replica.Pending);

        primary.Execute(Make.PrePrepare(1, Make.Open(client: 1)));

        Assert.Equal(0, primary.Replica.Pending);
    }

    /// <summary>A request is ordered and refused just before its session opens. Backups execute that first, get the request again, and pass it on. The primary
    /// takes it for the copy that it still has, and then drops that.</summary>
    [Fact]
    public void A_request_that_came_before_its_session_is_not_lost_when_it_comes_again()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Step };
        var others = TenOthers(cluster);
        var early = Make.Request(1, session: 11);
        cluster.Loses = static (_, to, input) => to == 0 && input is { Kind: InputKind.Vote, Vote.Phase: VotePhase.Commit };
        cluster.Submit(early, to: 0);
        cluster.Submit(Make.Open(), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[2].Replica.Sessions == 11, Step));
        cluster.SubmitToBackups(early);
        cluster.Pass(3 * Step, step: Step);
        Assert.Equal((10, 1), (cluster[0].Replica.Sessions, cluster[1].Replica.Pending));
        cluster.Loses = static (_, _, _) => false;

        others.Ask();

        Assert.False(IsDeposedWithin(5, cluster, others, Step));
    }

    [Fact]
    public void A_request_whose_session_never_opens_is_ordered_at_most_twice()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Step };

        cluster.PassOn(Make.Request(1, session: 99), from: 3, to: 0);
        cluster.Pass(TimeSpan.FromSeconds(1), step: Step);

        Assert.Equal((2, 0), (cluster[0].Replica.LastExecuted.Value, cluster[0].Replica.Pending));
    }

    /// <summary>The client has much waiting at the primary, and gives each backup other requests. All hurry one at once, which takes long on slow links.</summary>
    [Theory]
    [InlineData(4, 100)]
    [InlineData(7, 40)]
    public void Different_requests_for_each_backup_depose_nobody(int replicas, int latency)
    {
        var cluster = new ClusterUnderTest(replicas, Usual) { Latency = 2 * Step };
        var others = TenOthers(cluster);
        var sessions = Enumerable.Range(1, 24).Select(nonce => cluster.Open(1, 2 * Step, nonce)).ToArray();
        cluster.Latency = latency * Ms;
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(1), others.AskAgain, 2 * Step);

        foreach (var session in sessions)
        {
            for (var number = 1; number <= 50; number++) cluster.Submit(Make.Request(number, session), to: 0);
        }

        for (var to = 1; to < replicas; to++)
        {
            for (var number = 51; number <= 62; number++) cluster.Submit(Make.Request(number, sessions[to]), to);
        }

        Assert.False(IsDeposedWithin(40, cluster, others, 2 * Step));
    }

    /// <summary>Backups keep a request for an invented session until an open proposal is executed. The view change drops that proposal.</summary>
    [Fact]
    public void A_request_that_is_never_passed_on_deposes_no_later_primary()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Ms };
        cluster.Open(2, Ms);
        for (var to = 2; to <= 3; to++) cluster.Send(0, to, Make.PrePrepare(500, Make.Batch(cluster.Now))); // beyond the window: kept, and never voted for
        cluster.Pass(2 * Ms, step: Ms);
        for (var to = 2; to <= 3; to++) cluster.Submit(Make.Request(1, session: 1_000_000), to);
        cluster.Pass(2 * Ms, step: Ms);

        cluster.Give(0, Input.Resign);
        cluster.Pass(TimeSpan.FromSeconds(20), step: 2 * Step);

        Assert.Equal(new View(1), cluster[1].Replica.View);
    }

    /// <summary>A faulty primary keeps a client out, and repeats a refused opening of it to the backups. They then had no quota left for the real one.</summary>
    [Fact]
    public void A_repeated_opening_does_not_use_up_the_quota_of_its_client()
    {
        var cluster = BlockedOpeningsTests.WithFewSessions();
        BlockedOpeningsTests.IgnoreVictim(cluster);
        cluster.Latency = Ms;
        var (refused, real) = (Opening(cluster.Now, minutesAhead: 60, 1), Opening(cluster.Now, 0, 2));

        for (var i = 0; i < 4; i++)
        {
            cluster.SubmitToBackups(refused);
            cluster.Pass(2 * Ms, step: Ms);
            cluster.Give(0, Input.Of(refused));
            cluster.Pass(8 * Ms, step: Ms);
        }

        cluster.Submit(real);

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[1].Replica.View > View.Initial, Step));
    }

    private static Request Opening(Instant now, int minutesAhead, int bits) => Make.Open(1, SessionNonce.Draw(now.Plus(TimeSpan.FromMinutes(minutesAhead)), bits));

    private static HonestClients TenOthers(ClusterUnderTest cluster)
    {
        for (var client = 2; client <= 11; client++) cluster.Open(client, cluster.Latency);
        return new(cluster, first: 2, 10);
    }

    private static bool IsDeposedWithin(int seconds, ClusterUnderTest cluster, HonestClients others, TimeSpan step) =>
        cluster.Pass(TimeSpan.FromSeconds(seconds), () => others.AskAgain() || cluster[1].Replica.View != View.Initial, step);

    private static ProtocolOptions Usual(ProtocolOptions options) => options with { CheckpointInterval = 128, LogWindow = 256 };
}
