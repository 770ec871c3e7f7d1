namespace OrleansPbft.Core.Tests;

/// <summary>Agreed time when clocks are wrong.</summary>
public sealed class AgreedTimeTests
{
    /// <summary>
    /// If all clocks were an hour ahead and are then set right, the cluster does not stop for an hour. A primary cannot
    /// make agreed time run faster either.
    /// </summary>
    [Fact]
    public void Agreed_time_that_is_ahead_of_all_clocks_advances_in_the_smallest_steps()
    {
        var backup = new ReplicaUnderTest();
        var ahead = Make.Noon.Plus(TimeSpan.FromHours(1));
        var executed = Make.PrePrepare(1, Make.Batch(ahead, Make.Ping()));
        backup.Step(executed);
        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(executed, sender));
        Assert.Equal(new(1), backup.Replica.LastExecuted);

        var next = Make.PrePrepare(2, Make.Batch(Make.Noon, Make.Request(1)));
        backup.Step(next);
        Assert.Equal([Make.Prepare(next, 1)], backup.Votes);
        foreach (var sender in new[] { 0, 2, 3 })
            backup.Step(Make.Commit(next, sender));
        Assert.Equal(
            (new SequenceNumber(2), ahead.Microseconds + 1),
            (backup.Replica.LastExecuted, backup.State.LastTimestamp.Microseconds)
        );

        backup.Step(Make.PrePrepare(3, Make.Batch(new(ahead.Microseconds + 2), Make.Request(2))));
        Assert.Equal([IgnoreReason.TimestampOutOfBounds], backup.Ignored);
    }

    /// <summary>
    /// A clock was wrong when the replica started, or stood still, and is then set right. From then on the replica
    /// compares proposals with the right time.
    /// </summary>
    [Fact]
    public void A_corrected_clock_is_used_at_once()
    {
        var backup = new ReplicaUnderTest();
        var right = Make.Noon.Plus(TimeSpan.FromHours(1));
        var proposal = Make.PrePrepare(1, Make.Batch(right, Make.Ping()));

        backup.Step(Input.WallClock(right));
        backup.Step(proposal);

        Assert.Equal([Make.Prepare(proposal, 1)], backup.Votes);
    }
}
