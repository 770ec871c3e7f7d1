namespace OrleansPbft.Core.Tests;

/// <summary>Only founders begin a cluster, so no number of empty disks begins a second history.</summary>
public sealed class FoundingTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(0)]
    public void Replicas_that_lost_their_journals_together_keep_recovering(int firstLost)
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true);
        cluster.Pass(TimeSpan.FromSeconds(1));
        cluster.Submit(Make.Ping(), Make.Request(1));
        cluster.AssertAllAt(2, 0, 1, 2, 3);

        cluster.Loses = static (_, _, _) => true;
        for (var i = firstLost; i < 4; i++)
        {
            cluster.Wipe(i);
            cluster[i].Replica.IsFounder = false;
        }

        cluster.Loses = static (_, _, _) => false;
        cluster.Pass(TimeSpan.FromSeconds(10));

        Assert.All(cluster.Members[firstLost..], static member => Assert.True(member.Replica.IsRecovering));
    }

    [Fact]
    public void Two_founders_do_not_begin_a_cluster_with_two_empty_disks()
    {
        var cluster = new ClusterUnderTest(hasIncarnations: true) { Loses = static (_, _, _) => true };
        for (var i = 0; i < 4; i++)
        {
            cluster.Wipe(i);
            cluster[i].Replica.IsFounder = i < 2;
        }

        cluster.Loses = static (_, _, _) => false;
        cluster.Pass(TimeSpan.FromSeconds(10));
        Assert.All(cluster.Members, static member => Assert.True(member.Replica.IsRecovering));

        cluster[2].Replica.IsFounder = true; // its operator has moved the mark to the right place
        cluster.Pass(TimeSpan.FromSeconds(10));
        Assert.Equal([false, false, false, true], cluster.Members.Select(static member => member.Replica.IsRecovering));
    }
}
