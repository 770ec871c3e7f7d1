namespace OrleansPbft.Core.Tests;

/// <summary>
/// The Byzantine replicas 5 and 6 of seven send correct messages to only some replicas, and later fall silent.
/// </summary>
public sealed class LostStateTests
{
    /// <summary>
    /// A view starts at checkpoint 4, whose state replicas 3 and 4 lack. Replica 0 stays at that checkpoint, while
    /// replicas 1 and 2 execute further in turn. They are too few to certify a later state, so the state at checkpoint
    /// 4 must remain available.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Replicas_that_execute_further_still_serve_the_starting_checkpoint_of_the_view(bool crash)
    {
        int[] deaf = [3, 4]; // these replicas receive no COMMIT
        var cluster = new ClusterUnderTest(7, static o => o with { MaxBatchSize = 1, Pipeline = 8 });
        cluster.Submit(Make.Ping());
        cluster.Loses = (_, to, input) =>
            input.Kind switch
            {
                InputKind.Vote => input.Vote.Phase == VotePhase.Commit && deaf.Contains(to),
                InputKind.Checkpoint or InputKind.StableCheckpoint or InputKind.Chunks => to is 3 or 4,
                InputKind.Suspect => cluster[to].Replica.View != View.Initial,
                _ => false,
            };
        for (var i = 1; i <= 3; i++)
            cluster.Submit(Make.Request(i));
        Assert.Equal("4 4 4 1 1", Executed());

        cluster.Give(0, Input.Resign);
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(10), () =>
                cluster.Members.All(static member => member.Replica is { IsActive: true, View.Number: 1 })
            ),
            cluster.ToString()
        );
        deaf = [0, 2, 3, 4];
        for (var i = 4; i <= 7; i++)
            cluster.Submit(Make.Request(i));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => Executed() == "4 8 4 1 1"), cluster.ToString());
        deaf = [0, 1, 3, 4];
        for (var i = 8; i <= 11; i++)
            cluster.Submit(Make.Request(i));
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => Executed() == "4 8 12 1 1"), cluster.ToString());
        Assert.All(Enumerable.Range(0, 5), i => Assert.Equal(4, cluster[i].Replica.StableCheckpoint.Value));

        cluster.Cut.UnionWith([5, 6]);
        cluster.Drop();
        foreach (var i in crash ? new[] { 0, 1, 2 } : [])
            cluster.Restart(i);
        cluster.AllowAll();
        cluster.Submit(Make.Request(12));
        var works = cluster.Pass(
            TimeSpan.FromMinutes(30),
            () => Enumerable.Range(0, 5).All(i => cluster[i].Replica.LastExecuted.Value >= 13),
            TimeSpan.FromMilliseconds(250)
        );
        Assert.True(works, cluster.ToString());

        string Executed() =>
            string.Join(' ', Enumerable.Range(0, 5).Select(i => cluster[i].Replica.LastExecuted.Value));
    }
}
