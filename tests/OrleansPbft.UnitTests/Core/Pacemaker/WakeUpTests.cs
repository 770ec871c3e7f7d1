namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replica must never ask for a wake-up in the past, because its host would then wake it in a busy loop.
/// </summary>
public sealed class WakeUpTests
{
    [Fact]
    public void A_diverged_replica_asks_for_no_wake_up_in_the_past()
    {
        var replica = new ReplicaUnderTest().WithFirstBatch();
        replica.Step(Make.Request(9)); // waits while others are ordered
        replica.Now = replica.Now.Plus(TimeSpan.FromMilliseconds(1));
        for (var n = 2; n <= 3; n++)
            replica.Execute(Make.PrePrepare(n, Make.Request(n)));
        replica.Service.Corrupt();
        replica.Execute(Make.PrePrepare(4, Make.Request(4)));
        foreach (var peer in new[] { 0, 2, 3 })
            replica.Step(Input.Of(new Checkpoint(new(4), Make.Digest("right"), new(peer))));
        Assert.Equal(ReplicaCondition.Diverged, replica.Replica.Snapshot().Condition);

        for (var i = 0; i < 20; i++)
            replica.Tick(replica.Options.RequestTimeout); // Tick asserts that no wake-up is in the past
    }

    /// <summary>
    /// After a power cut all replicas start together, and none receives anything before the first one sends.
    /// </summary>
    [Fact]
    public void A_starting_replica_sends_its_status_even_if_it_receives_nothing()
    {
        var replica = new ReplicaUnderTest();
        replica.Tick(replica.Options.HeartbeatInterval);
        Assert.Single(replica.Broadcast<Status>());
    }
}
