namespace OrleansPbft.Core.Tests;

/// <summary>
/// As <see cref="OwedVoteTests"/>, but 3 had not executed the batch that committed ahead of its window, and is away for
/// longer than clocks may differ.
/// </summary>
public sealed class OwedLateTests
{
    /// <summary>2 is the faulty replica. It says COMMIT at 9 to 0 and 3 only, and does not vote later.</summary>
    /// <param name="away">For how many seconds 3 is down.</param>
    [Theory]
    [InlineData(1)] // control
    [InlineData(60)]
    public void A_batch_committed_ahead_of_the_window_gets_its_vote_after_a_long_crash(int away)
    {
        var cluster = new ClusterUnderTest();
        cluster.Loses = (from, to, input) =>
            (input.Kind == InputKind.Checkpoint && to == 3)
            || (
                input.Kind == InputKind.Vote
                && input.Vote.Phase == VotePhase.Commit
                && input.Vote.Sequence.Value == 9
                && from == 2
                && to == 1
            )
            || (
                input.Kind == InputKind.Vote
                && input.Vote.Phase == VotePhase.Commit
                && input.Vote.Sequence.Value == 8
                && to == 3
            )
            || input.Kind == InputKind.Status;
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 7; i++)
            cluster.Submit(Make.Request(i));
        cluster.Submit(Make.Request(8), to: 0); // the client asks the primary, and f + 1 replicas answer
        cluster.Settle();
        Assert.Equal((7L, 0L), (cluster[3].Replica.LastExecuted.Value, cluster[3].Replica.StableCheckpoint.Value));
        Assert.Contains(cluster[3].Journal, static r => r.Kind == JournalRecordKind.Committed && r.Sequence.Value == 9);
        Assert.Equal((8L, 8L), (cluster[1].Replica.LastExecuted.Value, cluster[1].Replica.StableCheckpoint.Value));

        // 3 crashes, and comes back later. Until it has caught up, the votes of 0 do not reach it.
        cluster.Cut.Add(3);
        cluster.Loses = static (from, _, input) => from == 2 && input.Kind == InputKind.Vote;
        cluster.Pass(TimeSpan.FromSeconds(away));
        cluster.Cut.Remove(3);
        cluster.Loses = static (from, to, input) =>
            input.Kind == InputKind.Vote && (from == 2 || (from == 0 && to == 3));
        cluster.Restart(3);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(20), () => cluster[3].Replica.LastExecuted.Value == 9),
            $"{cluster}"
        );

        // All is healed, except the faulty replica.
        cluster.Loses = static (from, _, input) => from == 2 && input.Kind == InputKind.Vote;
        int[] correct = [0, 1, 3];
        var works = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => correct.All(i => cluster[i].Replica.LastExecuted.Value == 9),
            TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nobody asks for anything, and for half an hour: {cluster}");
    }
}
