namespace OrleansPbft.Core.Tests;

/// <summary>
/// One faulty client or backup cannot have a correct primary replaced by what the backups forward.
/// </summary>
public sealed class ForwardedRequestAttackTests
{
    private static readonly TimeSpan Ms = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan Step = 5 * Ms;

    /// <summary>
    /// The client's share of the primary's room is full for a moment, just when the backups forward another request.
    /// </summary>
    [Fact]
    public void A_full_primary_still_admits_forwarded_requests()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { MaxPendingRequests = 8 }) { Latency = Step };
        cluster.Submit(Make.Ping());
        cluster.Pass(20 * Step, step: Step);

        cluster.SubmitToBackups(Make.Request(20));
        for (var number = 1; number < 20; number++)
            cluster.Submit(Make.Request(number), to: 0);
        cluster.Pass(TimeSpan.FromSeconds(5), step: Step);

        Assert.Contains(cluster.RepliesOf(0), static reply => reply.Status == ReplyStatus.Busy);
        Assert.Equal(ReplyStatus.Executed, cluster.AnswerTo(Make.Id(20))?.Status);
        Assert.Empty(cluster.BroadcastBy<Suspect>(1));
    }

    /// <summary>The client gives two backups one request after another, each in a new session.</summary>
    [Fact]
    public void Requests_in_ever_new_sessions_cause_no_view_change()
    {
        var cluster = new ClusterUnderTest(configure: static o => Usual(o) with { MaxPendingRequests = 512 })
        {
            Latency = 2 * Step,
        };
        cluster.WarmUp(1, 2 * Step);
        var others = new HonestClients(cluster, first: 2, 10);
        cluster.Forget();
        others.Ask();

        for (var i = 0; i < 600; i++)
        {
            for (var to = 1; to <= 2; to++)
                cluster.Submit(i == 200 ? Make.Request(1) : Make.Request(1, session: 1_000_000 + (2 * i) + to), to);
            cluster.Pass(2 * Step, step: 2 * Step);
            others.AskAgain();
        }

        Assert.True(
            cluster.Pass(
                TimeSpan.FromSeconds(5),
                () => cluster.Members.All(static member => member.Replica.Pending == 0),
                Step
            )
        );
        Assert.Equal(View.Initial, cluster[3].Replica.View);
    }

    /// <summary>
    /// The client has much waiting at the primary, and gives each backup other requests. All forward them at once,
    /// which takes long on slow links.
    /// </summary>
    [Theory]
    [InlineData(4, 100)]
    [InlineData(7, 40)]
    public void Different_requests_for_each_backup_cause_no_view_change(int replicas, int latency)
    {
        var cluster = new ClusterUnderTest(replicas, Usual) { Latency = 2 * Step };
        var others = TenOthers(cluster);
        var sessions = Enumerable.Range(1, 24).ToArray();
        cluster.Latency = latency * Ms;
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(1), others.AskAgain, 2 * Step);

        foreach (var session in sessions)
        {
            for (var number = 1; number <= 50; number++)
                cluster.Submit(Make.Request(number, session), to: 0);
        }

        for (var to = 1; to < replicas; to++)
        {
            for (var number = 51; number <= 62; number++)
                cluster.Submit(Make.Request(number, sessions[to]), to);
        }

        Assert.False(IsDeposedWithin(15, cluster, others, 2 * Step));
    }

    /// <summary>
    /// Two backups hold a request and a proposal beyond the window. The view change drops that proposal.
    /// </summary>
    [Fact]
    public void A_proposal_that_a_view_change_dropped_deposes_no_later_primary()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Ms };
        cluster.WarmUp(2, Ms);
        // Beyond the window: kept, and never voted for.
        for (var to = 2; to <= 3; to++)
            cluster.Send(0, to, Make.PrePrepare(500, Make.Batch(cluster.Now)));
        cluster.Pass(2 * Ms, step: Ms);
        for (var to = 2; to <= 3; to++)
            cluster.Submit(Make.Request(1, session: 1_000_000), to);
        cluster.Pass(2 * Ms, step: Ms);

        cluster.Give(0, Input.Resign);
        cluster.Pass(TimeSpan.FromSeconds(20), step: 2 * Step);

        Assert.Equal(new View(1), cluster[1].Replica.View);
    }

    /// <summary>
    /// The backups commit among themselves at once, so the primary looks idle to them nearly all the time.
    /// </summary>
    [Theory]
    [InlineData(4, 100)]
    [InlineData(7, 100)]
    [InlineData(7, 250_000)]
    public void A_primary_that_is_far_from_its_backups_is_not_suspected(int replicas, int bytes)
    {
        var cluster = new ClusterUnderTest(replicas, Usual) { Latency = Ms };
        cluster.Delay = static (from, to) => from >= 0 && from != to && (from == 0 || to == 0) ? 100 * Ms : default;
        cluster.WarmUp(1, Ms);

        for (var number = 1; number <= 60; number++)
        {
            cluster.Submit(Sized(Make.Id(number), bytes), to: 1 + (number % (replicas - 1)));
            cluster.Pass(20 * Ms, step: Ms);
        }

        cluster.Pass(TimeSpan.FromSeconds(8), step: Step);
        Assert.All(Enumerable.Range(0, replicas), i => Assert.Empty(cluster.Events(i, ProtocolEventKind.Suspected)));
        Assert.Equal(60, cluster[1].Service.Applied.Count);
    }

    /// <summary>
    /// A batch holds four of these requests, so a turn for each client takes 50 batches. The backups know only the last
    /// few clients.
    /// </summary>
    [Fact]
    public void Many_clients_with_large_requests_cause_no_view_change()
    {
        var cluster = new ClusterUnderTest(configure: static o => Usual(o) with { MaxPendingBytes = 64 << 20 })
        {
            Latency = Ms,
        };
        for (var client = 1; client <= 200; client++)
            cluster.Submit(Make.Ping(client), to: 0);
        cluster.PassUnrecorded(0.1, Ms);
        cluster.Latency = 100 * Ms;
        cluster.WarmUp(201, Step); // lets the leader measure the new latency

        for (var client = 1; client <= 200; client++)
            cluster.Submit(Sized(Make.Id(1, session: client, client), 250_000), to: 0);
        for (var client = 195; client <= 200; client++)
            cluster.SubmitToBackups(Sized(Make.Id(1, session: client, client), 250_000));

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[1].Service.Applied.Count == 200, 2 * Step));
        Assert.All(Enumerable.Range(0, 4), i => Assert.Empty(cluster.Events(i, ProtocolEventKind.Suspected)));
    }

    /// <summary>
    /// The primary verifies only 400 requests a second for a backup. The client gives a backup thousands, has their
    /// sessions refused, and adds a real one. Then it does the same at another backup.
    /// </summary>
    [Fact]
    public void Requests_that_the_primary_is_slow_to_verify_cause_no_view_change()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = Ms };
        var others = TenOthers(cluster);
        var sessions = Enumerable.Range(1, 65).ToArray();
        var verifiedAt = new Instant[4];
        cluster.Forget();
        others.Ask();
        cluster.Holds = (from, to, input) =>
        {
            if (from < 0 || to != 0 || input.Kind != InputKind.Request)
                return default;
            verifiedAt[from] = (verifiedAt[from] > cluster.Now ? verifiedAt[from] : cluster.Now).Plus(2.5 * Ms);
            return verifiedAt[from].Since(cluster.Now);
        };

        for (var to = 1; to <= 2; to++)
        {
            var doomed = sessions[((to - 1) * 32)..(to * 32)];
            for (var i = 0; i < 1900; i++)
                cluster.Submit(Make.Request(1 + (i / 32), doomed[i % 32]), to);
            foreach (var session in doomed)
                cluster.Submit(Make.Request(5000, session), to: 0); // beyond its window
            cluster.Submit(Make.Request(to, sessions[^1]), to);
        }

        Assert.False(IsDeposedWithin(6, cluster, others, Step));
        Assert.True(
            cluster.Pass(
                TimeSpan.FromSeconds(10),
                () => cluster[1].Replica.Pending + cluster[2].Replica.Pending == 0,
                Step
            )
        );
        Assert.Equal(View.Initial, cluster[1].Replica.View);
    }

    /// <summary>
    /// Each batch takes 200 ms to execute. The primary must not count that time as idle, and suspect itself because the
    /// client's last request waits.
    /// </summary>
    [Fact]
    public void A_primary_that_is_busy_executing_does_not_suspect_itself()
    {
        var primary = new ReplicaUnderTest(self: 0, configure: Usual).WithFirstBatch();
        primary.Step(Make.Request(60));

        for (var n = 2; n <= 30; n++)
        {
            primary.Execute(Make.PrePrepare(n, Make.Request(n)));
            primary.Tick(200 * Ms);
            Assert.Empty(primary.Broadcast<Suspect>());
        }
    }

    private static Request Sized(RequestId id, int bytes) => new(id, [new byte[1]], new byte[bytes]);

    private static HonestClients TenOthers(ClusterUnderTest cluster)
    {
        cluster.WarmUp(2, cluster.Latency);
        return new(cluster, first: 2, 10);
    }

    private static bool IsDeposedWithin(int seconds, ClusterUnderTest cluster, HonestClients others, TimeSpan step) =>
        cluster.Pass(
            TimeSpan.FromSeconds(seconds),
            () => others.AskAgain() || cluster[1].Replica.View != View.Initial,
            step
        );

    private static ProtocolOptions Usual(ProtocolOptions options) =>
        options with
        {
            CheckpointInterval = 128,
            LogWindow = 256,
            PrimaryTerm = TimeSpan.FromDays(1),
        };
}
