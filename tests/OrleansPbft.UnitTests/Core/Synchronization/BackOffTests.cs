namespace OrleansPbft.Core.Tests;

/// <summary>A loss is repaired quickly, and a cluster that is slow, cut off or idle sends little.</summary>
public sealed class BackOffTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    private readonly ClusterUnderTest _cluster = new(configure: static o =>
        o with
        {
            RequestTimeout = TimeSpan.FromMinutes(1),
            PrimaryTerm = TimeSpan.FromMinutes(10),
        }
    );
    private int _writes;

    private TimeSpan StatusInterval => _cluster[0].Options.StatusInterval;

    [Fact]
    public void Without_progress_the_waits_double_up_to_16_intervals()
    {
        var backup = new ReplicaUnderTest();
        backup.Step(Make.PrePrepare(1, Make.Ping()));

        Assert.Equal([1, 3, 7, 15, 31, 47, 63], StatusTimes(backup, backup.Options.StatusInterval));
    }

    [Fact]
    public void The_heartbeats_of_an_idle_backup_back_off_too()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { HeartbeatInterval = o.StatusInterval * 4 });

        Assert.Equal([1, 3, 7, 15, 31, 47, 63], StatusTimes(backup, backup.Options.HeartbeatInterval));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(40)]
    public void Steady_writes_of_a_lone_caller_cause_no_status_and_no_retransmission(int latency)
    {
        _cluster.Latency = TimeSpan.FromMilliseconds(latency);

        for (var i = 0; i < 50; i++)
            Write();

        Assert.DoesNotContain(_cluster.Log, static entry => entry.Effect.Kind is EffectKind.Send or EffectKind.Relay);
        Assert.All(Enumerable.Range(0, 4), i => Assert.Empty(_cluster.BroadcastBy<Status>(i)));
    }

    /// <summary>The primary's heartbeats go on, but they cost n messages and not n².</summary>
    [Theory]
    [InlineData(150)]
    [InlineData(400)]
    [InlineData(1000)]
    public void A_cluster_whose_batches_take_longer_than_the_interval_stops_retransmitting(int latency)
    {
        _cluster.Latency = TimeSpan.FromMilliseconds(latency);
        for (var i = 0; i < 5; i++)
            Write();
        Assert.NotEmpty(_cluster.BroadcastBy<Status>(1));
        _cluster.Forget();

        for (var i = 0; i < 10; i++)
            Write();

        Assert.DoesNotContain(_cluster.BroadcastBy<Status>(1), static status =>
            status.HighestOpen > status.LastExecuted
        );
    }

    /// <param name="batch">How many milliseconds a batch has taken.</param>
    [Theory]
    [InlineData(5, 250)]
    [InlineData(100, 600)]
    public void A_view_change_gets_q_times_as_long_as_a_batch(int batch, int expected)
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Make.Ping());
        backup.Tick(TimeSpan.FromMilliseconds(batch));
        backup.WithFirstBatch();
        ViewChangeTests.Leave(backup, 0, 2);

        backup.Tick(TimeSpan.FromMilliseconds(expected - 1));
        Assert.Empty(backup.Broadcast<ViewChange>());
        backup.Tick(TimeSpan.FromMilliseconds(1));
        Assert.Single(backup.Broadcast<ViewChange>());
    }

    [Fact]
    public void After_an_outage_the_cluster_resumes_within_16_intervals_and_soon_repairs_a_loss_in_one()
    {
        _cluster.Drop(MessageKind.Commit);
        _cluster.Submit(Make.Request(++_writes));
        _cluster.Pass(TimeSpan.FromSeconds(20));
        Heal();
        Assert.True(_cluster.Pass(16 * StatusInterval, IsWritten));

        for (var i = 0; i < 6; i++)
            Write();
        _cluster.Drop(MessageKind.Commit);
        _cluster.Submit(Make.Request(++_writes));
        _cluster.Pass(Step, step: Step);
        Assert.False(IsWritten());
        Heal();
        Assert.True(_cluster.Pass(StatusInterval, IsWritten, Step));
    }

    /// <summary>After how many of the first 64 intervals the replica broadcasts its STATUS.</summary>
    private static int[] StatusTimes(ReplicaUnderTest replica, TimeSpan interval) =>
        [.. Enumerable.Range(1, 64).Where(_ => replica.Tick(interval) is not [] && replica.Broadcast<Status>().Any())];

    /// <summary>
    /// Ends the message loss, except for the primary's heartbeats, which would mask the timer under test.
    /// </summary>
    private void Heal()
    {
        _cluster.AllowAll();
        _cluster.Drop(MessageKind.Status, from: 0);
    }

    private bool IsWritten() => _cluster.Members.All(member => member.Replica.LastExecuted.Value == _writes);

    private void Write()
    {
        _cluster.Submit(Make.Request(++_writes), to: 0);
        _cluster.Settle();
        Assert.True(_cluster.Pass(TimeSpan.FromSeconds(10), IsWritten, Step));
    }
}
