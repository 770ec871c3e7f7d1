namespace OrleansPbft.Core.Tests;

/// <summary>K-3 and D-3: the journal has a digest that only this replica ever computed, as if q replicas had certified it.</summary>
public sealed class RottenWindowTests
{
    /// <summary>The replica's memory rotted before its checkpoint at 4. Nobody noticed, because it was cut off. It comes back, is too far behind, and begins to
    /// fetch the state at 12. Meanwhile its window moves to 4. It dies before the journal keeps that state. The journal is sound, but it was refused.</summary>
    [Fact]
    public void A_replica_with_a_damaged_state_restarts_after_a_crash_during_its_transfer()
    {
        var replica = VotesTests.Donor(6, replicas: 7, last: 3);
        replica.Service.Corrupt();
        replica.Execute(Make.PrePrepare(4, Make.Request(3)));
        replica.StepAll(Enumerable.Range(0, 3).Select(static i => new Checkpoint(new(12), Make.Digest("x"), new(i))));
        replica.Tick(TimeSpan.FromMilliseconds(10));
        replica.Tick(TimeSpan.FromMilliseconds(300));
        Assert.Equal(4, replica.Replica.StableCheckpoint.Value);

        // A journal writes down the state of a stable checkpoint only after another 64 MiB (SnapshotKeeper.IsWorthwhile). Here it has not done so.
        JournalRecord[] journal = [.. replica.Journal.Select(static r => r.Subject is StateSnapshot ? r with { Subject = null } : r)];
        var again = new ReplicaUnderTest(self: 6, replicas: 7, journal: journal);

        Assert.Equal(4, again.Replica.LastExecuted.Value);
    }
}
