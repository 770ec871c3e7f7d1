namespace OrleansPbft.Core.Tests;

/// <summary>Promise 2, "I can prove what I said". f of 7 replicas, 5 and 6, tell the truth to some replicas only, and are silent later.</summary>
public sealed class LostStateTests
{
    /// <summary>A view begins at checkpoint 4. Only 1 has its state, and 2 fetches it. Each of them then executes past the other, and the other
    /// fetches that later state. Two replicas are too few to vouch for it, so 0, 3 and 4 still need the state that their window begins with.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replica_that_fetches_a_later_state_still_serves_the_base_of_the_view(bool crash)
    {
        int[] poor = [0, 2, 3, 4]; // get no state
        int[] deaf = [0, 2, 3, 4]; // hear no COMMIT
        var mayLeave = false;
        var cluster = new ClusterUnderTest(7, static o => o with { BatchMax = 1, Pipeline = 8 });
        cluster.Submit(Make.Open());
        cluster.Loses = (from, to, input) => input.Kind switch
        {
            InputKind.Vote => input.Vote.Phase == VotePhase.Commit && deaf.Contains(to),
            InputKind.Checkpoint or InputKind.Chunks => poor.Contains(to) || (from > 4 && input.Kind == InputKind.Chunks),
            InputKind.Suspect => !mayLeave,
            InputKind.ViewChange => from is 3 or 4 && to == 1, // so 1 begins the view with those of 0, 1, 2, 5 and 6
            _ => false,
        };
        for (var i = 1; i <= 3; i++) cluster.Submit(Make.Request(i));
        cluster.Pass(TimeSpan.FromSeconds(3));
        Assert.Equal("1 4 1 1 1", Executed());

        mayLeave = true;
        poor = [0, 3, 4];
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => Executed() == "1 4 4 1 1"), cluster.ToString());
        mayLeave = false;
        deaf = [0, 1, 3, 4];
        for (var i = 4; i <= 7; i++) cluster.Submit(Make.Request(i));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => Executed() == "1 8 8 1 1"), cluster.ToString());
        deaf = [0, 2, 3, 4];
        for (var i = 8; i <= 11; i++) cluster.Submit(Make.Request(i));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => Executed() == "1 12 12 1 1"), cluster.ToString());
        Assert.All(Enumerable.Range(0, 5), i => Assert.Equal(4, cluster[i].Replica.StableCheckpoint.Value));

        cluster.Cut.UnionWith([5, 6]);
        cluster.Loses = static (_, _, _) => true;
        if (crash) cluster.Restart(1);
        if (crash) cluster.Restart(2);
        cluster.Loses = static (_, _, _) => false;
        cluster.Submit(Make.Request(12));
        var works = cluster.Pass(TimeSpan.FromMinutes(30), () => Enumerable.Range(0, 5).All(i => cluster[i].Replica.LastExecuted.Value >= 13), TimeSpan.FromMilliseconds(250));
        Assert.True(works, cluster.ToString());

        string Executed() => string.Join(' ', Enumerable.Range(0, 5).Select(i => cluster[i].Replica.LastExecuted.Value));
    }
}
