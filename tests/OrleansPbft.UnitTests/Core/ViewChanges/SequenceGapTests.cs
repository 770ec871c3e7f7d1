namespace OrleansPbft.Core.Tests;

/// <summary>
/// A view has fewer re-proposals than the previous view. Its correct primary must continue right after its own
/// re-proposals, and leave no gap in the sequence numbers.
/// </summary>
public sealed class SequenceGapTests
{
    /// <summary>
    /// All replicas are correct. View 1 re-proposes batch 1, because replica 3 prepared it. Then replica 3 is cut off,
    /// and view 2 re-proposes nothing. From then on all messages between the other replicas arrive.
    /// </summary>
    [Fact]
    public void The_primary_leaves_no_gap_if_its_view_has_fewer_reproposals_than_the_previous_view()
    {
        var cluster = new ClusterUnderTest();
        int[] others = [0, 1, 2];
        cluster.Loses = static (_, to, input) =>
            input.Kind == InputKind.Status
            || input is { Kind: InputKind.ViewChange, ViewChange: { Sender.Index: 0, View.Number: 1 } }
            || (
                input.Kind == InputKind.Vote
                && (to != 3 || input.Vote.Phase == VotePhase.Commit || input.Vote.View.Number > 0)
            );
        cluster.Submit(Make.Ping());
        cluster.Pass(TimeSpan.FromMilliseconds(100), step: TimeSpan.FromMilliseconds(10));
        Assert.NotEmpty(cluster.Events(3, ProtocolEventKind.Prepared));

        Leave(view: 0);
        Assert.All(cluster.Members, static member =>
            Assert.Equal((true, 1L), (member.Replica.IsActive, member.Replica.View.Number))
        );
        // View 1 has one re-proposal.
        Assert.All(others, i => Assert.Equal(1, cluster.Events(i, ProtocolEventKind.ViewEntered).Last().Reproposals));
        cluster.Cut.Add(3);
        Leave(view: 1);
        Assert.All(others, i =>
            Assert.Equal((true, 2L), (cluster[i].Replica.IsActive, cluster[i].Replica.View.Number))
        );
        // View 2 has no re-proposal.
        Assert.All(others, i => Assert.Equal(0, cluster.Events(i, ProtocolEventKind.ViewEntered).Last().Reproposals));

        cluster.AllowAll();
        var works = cluster.Pass(TimeSpan.FromMinutes(5), () =>
        {
            // The client retransmits to all replicas every second.
            if (cluster.Now.Microseconds % 1_000_000 == 0)
                cluster.Submit(Make.Ping());
            return others.All(i => cluster[i].Replica.LastExecuted.Value > 0);
        });
        Assert.True(works, cluster.ToString());
        Assert.True(cluster[0].Replica.View.Number == 2, $"view 2 and its correct primary were given up: {cluster}");

        void Leave(long view)
        {
            cluster.Suspect(new(view), others);
            cluster.Pass(TimeSpan.FromMilliseconds(500));
        }
    }
}
