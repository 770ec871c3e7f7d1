namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replica owes its vote for a batch that committed ahead of its window. The replica sends that vote once its window
/// has moved, even if it has crashed in between.
/// </summary>
public sealed class OwedVoteTests
{
    private const int Byzantine = 2;
    private const int Lagging = 3;

    private static readonly int[] Correct = [0, 1, Lagging];

    /// <summary>
    /// The Byzantine replica 2 sends its COMMIT for batch 9 only to replicas 0 and 3, and then falls silent. Replica 3
    /// receives no CHECKPOINT for a while, so batch 9 is ahead of its window.
    /// </summary>
    /// <param name="crash">
    /// When replica 3 crashes: never, before its window moves, or right after it has written the journal record that
    /// moves the window.
    /// </param>
    [Theory]
    [InlineData("none")]
    [InlineData("before")]
    [InlineData("within")]
    public void A_batch_executed_ahead_of_the_window_gets_its_vote_after_a_crash(string crash)
    {
        var cluster = new ClusterUnderTest();
        cluster.Drop(MessageKind.Commit, sequence: 9, from: Byzantine, to: 1);
        OrderBeyondTheLaggingWindow(cluster);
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
        AssertCorrectReplicasReach(cluster, 9);

        cluster.Submit(Make.Request(9));
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(30), () => Correct.All(i => cluster[i].Replica.LastExecuted.Value == 10)),
            cluster.ToString()
        );
        Assert.All(Correct, i => Assert.Equal(View.Initial, cluster[i].Replica.View)); // the primary did nothing wrong
    }

    /// <summary>Replica 3 has not executed the batch, and is down for longer than the allowed clock skew.</summary>
    /// <param name="away">How many seconds replica 3 is down.</param>
    [Theory]
    [InlineData(1)] // control
    [InlineData(60)]
    public void A_batch_committed_ahead_of_the_window_gets_its_vote_after_a_long_crash(int away)
    {
        var cluster = new ClusterUnderTest();
        cluster.Drop(MessageKind.Commit, sequence: 9, from: Byzantine, to: 1);
        cluster.Drop(MessageKind.Commit, sequence: 8, to: Lagging);
        OrderBeyondTheLaggingWindow(cluster);
        Assert.Equal((7L, 0L), (cluster[3].Replica.LastExecuted.Value, cluster[3].Replica.StableCheckpoint.Value));
        Assert.Contains(cluster[3].Journal, static r => r.Kind == JournalRecordKind.Committed && r.Sequence.Value == 9);
        Assert.Equal((8L, 8L), (cluster[1].Replica.LastExecuted.Value, cluster[1].Replica.StableCheckpoint.Value));

        // Replica 3 crashes and restarts later. Until it has caught up, the votes of replica 0 do not reach it.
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

        // The network works again. Only the Byzantine replica stays faulty.
        cluster.Allow(from: 0, to: Lagging);
        AssertCorrectReplicasReach(cluster, 9);
    }

    /// <summary>Replica 3 receives no CHECKPOINT at first, so batches 9 and 10 are ahead of its window.</summary>
    /// <param name="crash">True if replica 3 crashes. Otherwise it is only cut off.</param>
    /// <param name="seconds">How long replica 3 is away.</param>
    [Theory]
    [InlineData(false, 40)]
    [InlineData(true, 5)]
    [InlineData(true, 40)]
    public void A_batch_committed_behind_a_gap_ahead_of_the_window_gets_its_vote_after_a_crash(bool crash, int seconds)
    {
        // 1. The Byzantine replica sends its COMMIT for batch 9 only to replicas 0 and 1, and for batch 10 only to
        // replicas 0 and 3. So replica 3 commits batch 10, but not batch 9.
        var cluster = new ClusterUnderTest();
        cluster.Drop(MessageKind.Commit, sequence: 9, from: Byzantine, to: Lagging);
        cluster.Drop(MessageKind.Commit, sequence: 10, from: Byzantine, to: 1);
        OrderBeyondTheLaggingWindow(cluster);
        cluster.Submit(Make.Request(9), to: 0);
        cluster.Settle();
        Assert.Equal([10L, 9L, 8L], new[] { 0, 1, 3 }.Select(i => cluster[i].Replica.LastExecuted.Value));
        Assert.Equal([8L, 8L, 0L], new[] { 0, 1, 3 }.Select(i => cluster[i].Replica.StableCheckpoint.Value));
        Assert.Contains(cluster[3].Journal, static r =>
            r.Kind == JournalRecordKind.Committed && r.Sequence.Value == 10
        );

        // 2. Replica 3 is away for a while. The Byzantine replica sends nothing more to replicas 0 and 1.
        cluster.AllowAll();
        cluster.Drop(from: Byzantine);
        cluster.Drop(from: Lagging);
        cluster.Drop(MessageKind.NullRequest); // the view must not change, or no vote would be owed
        cluster.Drop(to: Lagging);
        cluster.Pass(TimeSpan.FromSeconds(seconds), step: TimeSpan.FromMilliseconds(250));
        cluster.AllowAll();
        cluster.Drop(from: Byzantine);
        cluster.Allow(from: Byzantine, to: Lagging);
        cluster.Drop(MessageKind.Commit, sequence: 10, from: Byzantine);
        cluster.Drop(from: 0, to: Lagging);
        cluster.Drop(from: Lagging, to: 0);
        cluster.Drop(MessageKind.NullRequest);
        if (crash)
            cluster.Restart(Lagging);

        // 3. Replica 3 is back, except for its link to replica 0. With the votes of replica 1 and the Byzantine
        // replica, it executes batches 9 and 10.
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(20), () => cluster[3].Replica.LastExecuted.Value == 10),
            cluster.ToString()
        );
        cluster.Pass(TimeSpan.FromSeconds(2));

        // 4. The Byzantine replica falls silent, and all other links work. Replica 1 now needs replica 3's COMMIT for
        // batch 10.
        cluster.AllowAll();
        cluster.Cut.Add(Byzantine);
        AssertCorrectReplicasReach(cluster, 10);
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

    /// <summary>Orders nine batches. The lagging replica receives no CHECKPOINT, so its window ends at 8.</summary>
    private static void OrderBeyondTheLaggingWindow(ClusterUnderTest cluster)
    {
        cluster.Drop(MessageKind.Checkpoint, to: Lagging);
        cluster.Drop(MessageKind.Status);
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 7; i++)
            cluster.Submit(Make.Request(i));
        cluster.Submit(Make.Request(8), to: 0); // the client asks the primary, and f + 1 replicas answer
        cluster.Settle();
    }

    /// <summary>Asserts that the correct replicas execute up to a sequence number without any new request.</summary>
    private static void AssertCorrectReplicasReach(ClusterUnderTest cluster, long sequence)
    {
        var isReached = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => Correct.All(i => cluster[i].Replica.LastExecuted.Value == sequence),
            TimeSpan.FromMilliseconds(250)
        );
        Assert.True(isReached, $"After half an hour without requests: {cluster}");
    }
}
