namespace OrleansPbft.Core.Tests;

/// <summary>A primary that lost its disk is shown a proposal of its own.
/// It must not take that for one that its journal has.</summary>
public sealed class OwnOldProposalTests
{
    /// <summary>
    /// n = 7. While 0 learns, only 6 lies. 5 begins to lie after 0 has returned. If <paramref name="isEarly"/>, 0
    /// restarts before that.
    /// </summary>
    [Theory]
    [InlineData(false, true)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(true, false)]
    public void A_returned_primary_can_rebuild_the_state_that_it_signed(bool isShown, bool isEarly)
    {
        static bool IsCommit(in Input input) => input.Kind == InputKind.Vote && input.Vote.Phase == VotePhase.Commit;
        var cluster = new ClusterUnderTest(7, hasIncarnations: true);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(5), () => cluster.Members.All(static one => !one.Replica.IsRecovering))
        );

        // 0 proposes a batch, which prepares, and loses its disk. View 1 carries the batch over. Before it commits, 6
        // shows 0 the old proposal.
        cluster.Loses = static (_, _, input) => IsCommit(input);
        cluster.Submit(Make.Ping());
        var own = Assert.Single(cluster.BroadcastBy<PrePrepare>(0));
        cluster.Wipe(0);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () => cluster[0].Replica is { IsActive: true, View.Number: 1 }),
            $"{cluster}"
        );
        if (isShown)
            cluster.Send(6, 0, own);
        cluster.Loses = static (_, _, _) => false;
        cluster.Pass(TimeSpan.FromSeconds(1));
        for (var n = 2; n <= 15; n++)
            cluster.Submit(Make.Request(n - 1));
        cluster.AssertAllAt(15, 0, 1, 2, 3, 4, 5, 6);
        Assert.False(cluster[0].Replica.IsRecovering);
        Assert.Empty(cluster.Events(0, ProtocolEventKind.TransferStarted));
        if (isEarly)
        {
            RestartWithoutSnapshot(cluster);
            Assert.Equal(15, cluster[0].Replica.LastExecuted.Value);
            return;
        }

        // 3 and 4 do not execute 16. The others certify that checkpoint, and view 2 starts there.
        cluster.Loses = static (from, to, input) =>
            (IsCommit(input) && to is 3 or 4)
            || input.Kind == InputKind.Chunks
            || (input.Kind == InputKind.ViewChange && from is 3 or 4);
        cluster.Submit(Make.Request(15));
        cluster.AssertAllAt(16, 0, 1, 2, 5, 6);
        foreach (var to in Enumerable.Range(0, 5))
        {
            foreach (var byzantine in new[] { 5, 6 })
                cluster.Send(byzantine, to, Claims.GivesUp(byzantine, view: 1));
        }

        cluster.Submit(Make.Request(16));
        cluster.Give(1, Input.Resign);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () =>
                cluster.Members.All(static one => one.Replica.StableCheckpoint.Value == 16)
            ),
            $"{cluster}"
        );

        // 0 restarts, the Byzantine replicas fall silent, and nothing is lost any more.
        cluster.Cut.UnionWith([5, 6]);
        RestartWithoutSnapshot(cluster);
        Assert.InRange(cluster[0].Replica.LastExecuted.Value, 16, 17);
        cluster.Loses = static (_, _, _) => false;
        for (var round = 0; round < 12 && cluster[3].Replica.LastExecuted.Value < 17; round++)
        {
            cluster.Submit(Make.Request(16));
            cluster.PassUnrecorded(10, step: TimeSpan.FromMilliseconds(250));
        }

        Assert.True(cluster[3].Replica.LastExecuted.Value >= 17, $"Nothing for two minutes: {cluster}");
    }

    /// <summary>
    /// A real journal notices the gap, and begins a snapshot at the next stable checkpoint. Nobody waits for that. Here
    /// it was not finished.
    /// </summary>
    private static void RestartWithoutSnapshot(ClusterUnderTest cluster)
    {
        cluster[0].Journal.RemoveAll(static record => record.Kind == JournalRecordKind.StableState);
        cluster.Restart(0);
    }
}
