namespace OrleansPbft.Core.Tests;

/// <summary>C-9: one faulty client cannot have a correct primary replaced by telling the backups other things than the primary (ADR 0031).</summary>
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
}
