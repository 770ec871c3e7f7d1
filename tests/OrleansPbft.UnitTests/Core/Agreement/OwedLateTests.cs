namespace OrleansPbft.Core.Tests;

/// <summary>
/// As <see cref="OwedVoteTests"/>, but 3 had not executed the batch that committed ahead of its window, and is away for
/// longer than clocks may differ.
/// </summary>
public sealed class OwedLateTests
{
    private const int Byzantine = 2;
    private const int Lagging = 3;

    /// <param name="away">For how many seconds 3 is down.</param>
    [Theory]
    [InlineData(1)] // control
    [InlineData(60)]
    public void A_batch_committed_ahead_of_the_window_gets_its_vote_after_a_long_crash(int away)
    {
        var cluster = new ClusterUnderTest();
        cluster.Drop(MessageKind.Commit, sequence: 9, from: Byzantine, to: 1);
        cluster.Drop(MessageKind.Commit, sequence: 8, to: Lagging);
        cluster.Drop(MessageKind.Checkpoint, to: Lagging);
        cluster.Drop(MessageKind.Status);
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 7; i++)
            cluster.Submit(Make.Request(i));
        cluster.Submit(Make.Request(8), to: 0); // the client asks the primary, and f + 1 replicas answer
        cluster.Settle();
        Assert.Equal((7L, 0L), (cluster[3].Replica.LastExecuted.Value, cluster[3].Replica.StableCheckpoint.Value));
        Assert.Contains(cluster[3].Journal, static r => r.Kind == JournalRecordKind.Committed && r.Sequence.Value == 9);
        Assert.Equal((8L, 8L), (cluster[1].Replica.LastExecuted.Value, cluster[1].Replica.StableCheckpoint.Value));

        // 3 crashes, and comes back later. Until it has caught up, the votes of 0 do not reach it.
        cluster.Cut.Add(Lagging);
        cluster.AllowAll();
        cluster.DropVotes(from: Byzantine);
        cluster.Pass(TimeSpan.FromSeconds(away));
        cluster.Cut.Remove(Lagging);
        cluster.DropVotes(from: 0, to: Lagging);
        cluster.Restart(Lagging);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(20), () => cluster[3].Replica.LastExecuted.Value == 9),
            $"{cluster}"
        );

        // All is healed, except the faulty replica.
        cluster.Allow(from: 0, to: Lagging);
        int[] correct = [0, 1, 3];
        var works = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => correct.All(i => cluster[i].Replica.LastExecuted.Value == 9),
            TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nobody asks for anything, and for half an hour: {cluster}");
    }
}
