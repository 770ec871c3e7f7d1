namespace OrleansPbft.Core.Tests;

/// <summary>
/// The journal must not record a digest that only this replica has computed as if a quorum had certified it.
/// </summary>
public sealed class UncertifiedDigestTests
{
    /// <summary>
    /// The replica's state is corrupted in memory before checkpoint 4, unnoticed because the replica is cut off. The
    /// replica returns, begins to fetch the state at 12, and crashes before that state is saved. Its journal is intact,
    /// so recovery must accept it.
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
