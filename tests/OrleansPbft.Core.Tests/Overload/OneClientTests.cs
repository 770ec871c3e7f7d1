namespace OrleansPbft.Core.Tests;

/// <summary>C-9: one faulty client or backup cannot have a correct primary replaced by what the backups pass on (ADR 0031).</summary>
public sealed class OneClientTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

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

    private static ProtocolOptions Usual(ProtocolOptions options) => options with { CheckpointInterval = 128, LogWindow = 256 };
}
