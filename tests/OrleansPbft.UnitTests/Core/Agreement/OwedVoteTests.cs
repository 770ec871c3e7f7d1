namespace OrleansPbft.Core.Tests;

/// <summary>
/// A batch that a replica executed ahead of its window still needs its vote once the window is there. After a crash in
/// between, the replica forgot that for good.
/// </summary>
public sealed class OwedVoteTests
{
    private const int Byzantine = 2;
    private const int Lagging = 3;

    /// <summary>
    /// 2 is the faulty replica. It says COMMIT at 9 to 0 and 3 only, and is silent later. 3 hears no CHECKPOINT for a
    /// while, so 9 is ahead of its window.
    /// </summary>
    /// <param name="crash">
    /// When 3 dies: not at all, before its window moves, or during the flush in which it moves, right after the record
    /// that says so.
    /// </param>
    [Theory]
    [InlineData("none")]
    [InlineData("before")]
    [InlineData("within")]
    public void A_batch_executed_ahead_of_the_window_gets_its_vote_after_a_crash(string crash)
    {
        var cluster = new ClusterUnderTest();
        cluster.Drop(MessageKind.Commit, sequence: 9, from: Byzantine, to: 1);
        cluster.Drop(MessageKind.Checkpoint, to: Lagging);
        cluster.Drop(MessageKind.Status);
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 7; i++)
            cluster.Submit(Make.Request(i));
        cluster.Submit(Make.Request(8), to: 0); // the client asks the primary, and f + 1 replicas answer
        cluster.Settle();
        Assert.Equal((9L, 0L), (cluster[3].Replica.LastExecuted.Value, cluster[3].Replica.StableCheckpoint.Value));
        Assert.Equal((8L, 8L), (cluster[1].Replica.LastExecuted.Value, cluster[1].Replica.StableCheckpoint.Value));
        cluster.Cut.Add(2);

        if (crash == "before")
            cluster.Restart(3);
        if (crash == "within")
        {
            cluster.AllowAll();
            cluster.Drop(from: Lagging);
            cluster.Allow(MessageKind.Status);
            Assert.True(cluster.Pass(TimeSpan.FromSeconds(5), () => cluster[3].Replica.StableCheckpoint.Value == 8));
            cluster.Restart(3, cluster[3].Journal.FindIndex(static r => r.Kind == JournalRecordKind.Certificate) + 1);
        }

        cluster.AllowAll(); // all is healed
        int[] correct = [0, 1, 3];
        var works = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => correct.All(i => cluster[i].Replica.LastExecuted.Value == 9),
            TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, $"nobody asks for anything, and for half an hour: {cluster}");

        cluster.Submit(Make.Request(9));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(30), () => correct.All(i => cluster[i].Replica.LastExecuted.Value == 10)),
            cluster.ToString()
        );
        Assert.All(correct, i => Assert.Equal(View.Initial, cluster[i].Replica.View)); // the primary did nothing wrong
    }

    [Fact]
    public void After_a_crash_the_owed_vote_needs_no_message_about_its_batch()
    {
        var replica = new ReplicaUnderTest();
        var atCheckpoint = Digest.Zero;
        for (var n = 1; n <= 9; n++)
        {
            var proposal = Make.PrePrepare(n, n == 1 ? Make.Ping() : Make.Request(n - 1));
            replica.Step(proposal);
            foreach (var peer in new[] { 0, 2, 3 })
                replica.Step(Make.Commit(proposal, peer));
            if (n == 4)
                atCheckpoint = replica.State.ComputeDigest();
        }

        var restarted = new ReplicaUnderTest(journal: replica.Journal);
        restarted.StepAll(new[] { 0, 2, 3 }.Select(peer => new Checkpoint(new(4), atCheckpoint, new(peer))));

        Assert.Contains(restarted.Votes, static vote => vote is { Phase: VotePhase.Commit, Sequence.Value: 9 });
    }
}
