namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replica owes its vote for a batch that q replicas committed ahead of its window, behind a gap. It forgot that vote
/// if it was down for longer than clocks may differ.
/// </summary>
public sealed class OwedVoteAfterGapTests
{
    private const int Byzantine = 2;
    private const int Lagging = 3;

    /// <summary>3 hears no CHECKPOINT at first, so 9 and 10 are ahead of its window.</summary>
    /// <param name="crash">True if 3 dies. Otherwise it is only cut off.</param>
    /// <param name="seconds">For how long.</param>
    [Theory]
    [InlineData(false, 40)]
    [InlineData(true, 5)]
    [InlineData(true, 40)]
    public void A_batch_committed_behind_a_gap_ahead_of_the_window_gets_its_vote_after_a_crash(bool crash, int seconds)
    {
        // 1. The Byzantine replica says COMMIT at 9 to 0 and 1 only, and at 10 to 0 and 3 only. So 10 is committed at
        // 3, but 9 is not.
        var cluster = new ClusterUnderTest();
        cluster.Drop(MessageKind.Commit, sequence: 9, from: Byzantine, to: Lagging);
        cluster.Drop(MessageKind.Commit, sequence: 10, from: Byzantine, to: 1);
        cluster.Drop(MessageKind.Checkpoint, to: Lagging);
        cluster.Drop(MessageKind.Status);
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 7; i++)
            cluster.Submit(Make.Request(i));
        cluster.Submit(Make.Request(8), to: 0); // the client asks the primary, and f + 1 replicas answer
        cluster.Settle();
        cluster.Submit(Make.Request(9), to: 0);
        cluster.Settle();
        Assert.Equal([10L, 9L, 8L], new[] { 0, 1, 3 }.Select(i => cluster[i].Replica.LastExecuted.Value));
        Assert.Equal([8L, 8L, 0L], new[] { 0, 1, 3 }.Select(i => cluster[i].Replica.StableCheckpoint.Value));
        Assert.Contains(cluster[3].Journal, static r =>
            r.Kind == JournalRecordKind.Committed && r.Sequence.Value == 10
        );

        // 2. 3 is away for a while. The Byzantine replica says nothing more to 0 and 1.
        cluster.AllowAll();
        cluster.Drop(from: Byzantine);
        cluster.Drop(from: Lagging);
        cluster.Drop(to: Lagging);
        cluster.Pass(TimeSpan.FromSeconds(seconds), step: TimeSpan.FromMilliseconds(250));
        cluster.AllowAll();
        cluster.Drop(from: Byzantine);
        cluster.Allow(from: Byzantine, to: Lagging);
        cluster.Drop(MessageKind.Commit, sequence: 10, from: Byzantine);
        cluster.Drop(from: 0, to: Lagging);
        cluster.Drop(from: Lagging, to: 0);
        if (crash)
            cluster.Restart(Lagging);

        // 3. It is back, except for the link to 0. 1 and the Byzantine replica bring it to 9, and so to 10.
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(20), () => cluster[3].Replica.LastExecuted.Value == 10),
            cluster.ToString()
        );
        cluster.Pass(TimeSpan.FromSeconds(2));

        // 4. The Byzantine replica falls silent, and all others hear each other again. 1 needs the COMMIT of 3 at 10.
        cluster.AllowAll();
        cluster.Cut.Add(Byzantine);
        int[] correct = [0, 1, 3];
        var works = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => correct.All(i => cluster[i].Replica.LastExecuted.Value == 10),
            TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nobody asks for anything, and for half an hour: {cluster}");
    }
}
