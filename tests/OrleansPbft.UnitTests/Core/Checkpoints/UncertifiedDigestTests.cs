namespace OrleansPbft.Core.Tests;

/// <summary>
/// The journal once had a digest that only this replica ever computed, as if q replicas had certified it.
/// </summary>
public sealed class UncertifiedDigestTests
{
    /// <summary>
    /// The replica's memory rotted before its checkpoint at 4. Nobody noticed, because it was cut off. It comes back,
    /// is too far behind, and begins to fetch the state at 12. It dies before the journal keeps that state. The journal
    /// is sound, but it was refused.
    /// </summary>
    [Fact]
    public void A_replica_with_a_damaged_state_restarts_after_a_crash_during_its_transfer()
    {
        var replica = VotesTests.Donor(6, replicas: 7, last: 3);
        replica.Service.Corrupt();
        replica.Execute(Make.PrePrepare(4, Make.Request(3)));
        replica.StepAll(Enumerable.Range(0, 5).Select(static i => new Checkpoint(new(12), Make.Digest("x"), new(i))));
        replica.Tick(TimeSpan.FromMilliseconds(10));
        replica.Tick(TimeSpan.FromMilliseconds(300));
        Assert.Equal(12, replica.Replica.StableCheckpoint.Value);

        var again = new ReplicaUnderTest(self: 6, replicas: 7, journal: replica.Journal);

        Assert.Equal(
            (4, 12, ReplicaCondition.Behind),
            (again.Replica.LastExecuted.Value, again.Replica.StableCheckpoint.Value, again.Replica.Condition)
        );
    }
}
