namespace OrleansPbft.Core.Tests;

/// <summary>
/// Replica 3 is Byzantine, so replica 1 cannot commit without the votes of replica 2, which is fetching the state.
/// Replica 2 must vote during the transfer, however far the proposals are beyond the stable checkpoint.
/// </summary>
[Trait("Category", "Long")]
public sealed class VotingDuringTransferTests
{
    /// <param name="ahead">
    /// How many batches replica 1 is past the stable checkpoint when replica 3 begins to send COMMITs only to replica
    /// 0. Values up to 15 are control cases.
    /// </param>
    /// <param name="away">How many more seconds replica 2 stays disconnected after that.</param>
    [Theory]
    [InlineData(10, 0)]
    [InlineData(20, 0, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    [InlineData(20, 60, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void Requests_are_executed_while_a_replica_fetches_the_state(int ahead, int away)
    {
        const int Stable = 128;
        // These are the production defaults.
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 });
        cluster.Cut.Add(2);
        cluster.Submit(Make.Ping());
        var next = 1;
        for (; next < Stable; next++)
            cluster.Submit(
                Make.Request(
                    next,
                    operations: [.. Enumerable.Range(0, 3).Select(part => $"{next} {part}".PadRight(40_000))]
                )
            );
        for (var i = 0; i < ahead; i++)
            cluster.Submit(Make.Request(next++));
        cluster.AssertAllAt(Stable + ahead, 0, 1, 3);
        Assert.Equal(Stable, cluster[1].Replica.StableCheckpoint.Value);

        // Replica 3 sends its COMMIT only to replica 0. The client accepts the replies of these two replicas.
        var isSilent = false;
        Chunks? little = null;
        cluster.Loses = (from, to, input) =>
        {
            if (from != 3)
                return to == 2 && input.Kind == InputKind.Chunks;
            if (!isSilent)
                return to == 1 && input.Kind == InputKind.Vote && input.Vote.Phase == VotePhase.Commit;
            if (input is { Kind: InputKind.Chunks, Chunks.Items: [var first, _, ..] })
                little = input.Chunks with { Items = [first] };
            return input.Kind != InputKind.Chunks || input.Chunks.Items.Length > 1;
        };
        cluster.Submit(Make.Request(next++));
        Assert.Equal(
            (Stable + ahead + 1, Stable + ahead),
            (cluster[0].Replica.LastExecuted.Value, cluster[1].Replica.LastExecuted.Value)
        );

        // From now on replica 3 only sends replica 2 one chunk a second. The chunks of replicas 0 and 1 are lost.
        isSilent = true;
        cluster.Pass(TimeSpan.FromSeconds(away));
        cluster.Cut.Clear();
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(10), () => little is not null), cluster.ToString());

        var healed = cluster.Now;
        var request = Make.Request(next);
        while (cluster.Now < healed.Plus(TimeSpan.FromMinutes(30)) && !IsAnswered())
        {
            for (var i = 0; i < 4; i++)
                cluster.Submit(request, i); // the client asks again
            if (little is { } chunk)
                cluster.Send(3, 2, chunk);
            little = null;
            cluster.Pass(TimeSpan.FromSeconds(0.9));
            cluster.ForgetAll();
        }

        Assert.True(
            cluster.Now.Since(healed) < TimeSpan.FromMinutes(1),
            $"Nobody got an answer for {cluster.Now.Since(healed)}: {cluster}"
        );

        // True once f + 1 correct replicas can answer the request.
        bool IsAnswered() =>
            Enumerable.Range(0, 3).Count(i => cluster[i].State.Answer(request, View.Initial, new(i)) is not null) >= 2;
    }
}
