namespace OrleansPbft.Core.Tests;

/// <summary>C-9: one faulty client or backup cannot have a correct primary replaced by what the backups pass on (ADR 0036).</summary>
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
    public void A_demand_goes_before_the_others_of_its_client()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { BatchMax = 1, Pipeline = 1, SessionWindow = 1024 }) { Latency = 2 * Step };
        cluster.Submit(Make.Open());
        cluster.Pass(20 * Step, step: Step);

        for (var number = 1; number < 1000; number++) cluster.Submit(Make.Request(number), to: 0);
        cluster.SubmitToBackups(Make.Request(1000));

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(0.5), () => cluster[1].Replica.Pending == 0 && cluster[1].Replica.LastExecuted.Value > 2, Step));
        Assert.True(cluster[0].Replica.Pending > 800);
    }

    /// <summary>The primary takes only some openings from a backup in an interval. Both backups blamed it for the next one.</summary>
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

        Assert.False(IsDeposedWithin(10, cluster, others, Ms));
    }

    /// <summary>The client gives the backups a newer opening just after each expiry, and keeps hundreds waiting at the primary.</summary>
    [Fact]
    public void Ever_newer_openings_depose_nobody()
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

    /// <summary>Where batches are slow, the client's own openings took so many of its turns that the backups blamed the primary.</summary>
    [Theory]
    [InlineData(100)]
    [InlineData(200)]
    [InlineData(300)]
    public void Openings_that_take_the_turns_of_their_client_depose_nobody(int latency)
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

    /// <summary>The client has much waiting at the primary, and gives each backup other requests. All demand them at once, which takes long on slow links.</summary>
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

    /// <summary>The backups commit among themselves at once, so the primary looks idle to them nearly all the time. It took one backup's demands in each round trip.</summary>
    [Theory]
    [InlineData(4, 100)]
    [InlineData(7, 100)]
    [InlineData(7, 250_000)]
    public void A_primary_that_is_far_from_its_backups_is_not_suspected(int replicas, int bytes)
    {
        var cluster = new ClusterUnderTest(replicas, Usual) { Latency = Ms };
        cluster.Delay = static (from, to) => from >= 0 && from != to && (from == 0 || to == 0) ? 100 * Ms : default;
        cluster.Open(1, Ms);

        for (var number = 1; number <= 60; number++)
        {
            cluster.Submit(Sized(Make.Id(number), bytes), to: 1 + (number % (replicas - 1)));
            cluster.Pass(20 * Ms, step: Ms);
        }

        cluster.Pass(TimeSpan.FromSeconds(8), step: Step);
        Assert.All(Enumerable.Range(0, replicas), i => Assert.Empty(cluster.Events(i, ProtocolEventKind.Suspected)));
        Assert.Equal(60, cluster[1].Service.Applied.Count);
    }

    /// <summary>A batch holds four of these requests, so a turn for each client takes 50 batches. The backups know only the last few clients.</summary>
    [Fact]
    public void Many_clients_with_large_requests_depose_nobody()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Ms };
        for (var client = 1; client <= 200; client++) cluster.Submit(Make.Open(client), to: 0);
        cluster.PassUnrecorded(0.1, Ms);
        cluster.Latency = 100 * Ms;
        cluster.Open(201, Step); // shows the leader how far away the others are now

        for (var client = 1; client <= 200; client++) cluster.Submit(Sized(Make.Id(1, session: client, client), 250_000), to: 0);
        for (var client = 195; client <= 200; client++) cluster.SubmitToBackups(Sized(Make.Id(1, session: client, client), 250_000));

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[1].Service.Applied.Count == 200, 2 * Step));
        Assert.All(Enumerable.Range(0, 4), i => Assert.Empty(cluster.Events(i, ProtocolEventKind.Suspected)));
    }

    /// <summary>The primary verifies only 400 requests a second for a backup. The client gives a backup thousands, ends their sessions, and adds a real one. Then it
    /// does the same at another backup.</summary>
    [Fact]
    public void Requests_that_the_primary_is_slow_to_verify_depose_nobody()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Ms };
        var others = TenOthers(cluster);
        var sessions = Enumerable.Range(1, 65).Select(nonce => cluster.Open(1, Ms, nonce)).ToArray();
        var verifiedAt = new Instant[4];
        cluster.Forget();
        others.Ask();
        cluster.Holds = (from, to, input) =>
        {
            if (from < 0 || to != 0 || input.Kind != InputKind.Request) return default;
            verifiedAt[from] = (verifiedAt[from] > cluster.Now ? verifiedAt[from] : cluster.Now).Plus(2.5 * Ms);
            return verifiedAt[from].Since(cluster.Now);
        };

        for (var to = 1; to <= 2; to++)
        {
            var doomed = sessions[((to - 1) * 32)..(to * 32)];
            for (var i = 0; i < 1900; i++) cluster.Submit(Make.Request(1 + (i / 32), doomed[i % 32]), to);
            foreach (var session in doomed) cluster.Submit(Make.Request(5000, session), to: 0); // beyond its window, which ends the session
            cluster.Submit(Make.Request(to, sessions[^1]), to);
        }

        Assert.False(IsDeposedWithin(6, cluster, others, Ms));
        Assert.Equal(0, cluster[1].Replica.Pending + cluster[2].Replica.Pending);
    }

    /// <summary>Each of these short requests made the primary seal the whole result, and its votes waited behind thousands of them.</summary>
    [Fact]
    public void A_client_gets_large_results_from_the_cache_only_at_a_limited_rate()
    {
        var primary = new ReplicaUnderTest(self: 0, configure: static o => o with { PendingMax = 64 }).WithSession(); // one result takes all the room
        var (request, ofAnother) = (Make.Request(1, operations: new string('x', 100_000)), Make.Request(1, session: 2, client: 2, new string('y', 100_000)));
        primary.Execute(Make.PrePrepare(2, request, Make.Open(client: 2), ofAnother));

        Assert.Equal((1, 1), (Enumerable.Range(0, 100).Sum(_ => Answers(request)), Answers(ofAnother)));
        primary.Tick(primary.Options.BusyRetryAfter);
        Assert.Equal(1, Answers(request));

        int Answers(Request again) => primary.Step(again).Count(static effect => effect.Kind == EffectKind.Reply);
    }

    /// <summary>Each batch takes 200 ms to execute. The primary took that for its own idleness, and suspected itself because the client's last request waited.</summary>
    [Fact]
    public void A_primary_that_is_busy_executing_does_not_suspect_itself()
    {
        var primary = new ReplicaUnderTest(self: 0, configure: Usual).WithSession();
        primary.Step(Make.Request(60));

        for (var n = 2; n <= 30; n++)
        {
            primary.Execute(Make.PrePrepare(n, Make.Request(n)));
            primary.Tick(200 * Ms);
            Assert.Empty(primary.Broadcast<Suspect>());
        }
    }

    private static Request Sized(RequestId id, int bytes) => new(id, [new byte[1]], new byte[bytes]);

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
