namespace OrleansPbft.Core.Tests;

/// <summary>
/// A Byzantine replica cannot make a transfer last. Otherwise it could halt the cluster, because the others may need
/// the votes of the replica that fetches the state (n = 4, f = 1).
/// </summary>
[Trait("Category", "Long")]
public sealed class SlowDonorTests
{
    private const int K = 128;

    /// <summary>
    /// Replica 3 sends its COMMIT for the last request only to replica 0. Replica 2 was away, and fetches the newest
    /// checkpoint. Replica 1 needs replica 2's vote for the last request, which is just beyond replica 2's window.
    /// </summary>
    [Fact]
    public void A_slow_donor_does_not_halt_the_cluster_while_a_vote_beyond_the_window_is_needed()
    {
        const int last = 257;
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = K, LogWindow = 2 * K });
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(2);
        var next = 1;
        for (; next < K; next++)
            Ask(
                cluster,
                Make.Request(
                    next,
                    operations: [.. Enumerable.Range(0, 3).Select(part => $"{next} {part}".PadRight(40_000))]
                )
            );
        for (; next < last - 1; next++)
            Ask(cluster, Make.Request(next));
        cluster.Drop(MessageKind.Commit, from: 3, to: 1);
        var request = Make.Request(next);
        Ask(cluster, request);
        Assert.Equal((last, last - 1, 1), (At(cluster, 0), At(cluster, 1), At(cluster, 2)));

        Heal(cluster, request);
    }

    /// <summary>
    /// Replicas 0 and 3 sign a checkpoint beyond replica 2's window. If that moved the window, replica 2 would drop the
    /// part of its log in which replica 1 needs its votes.
    /// </summary>
    [Fact]
    public void A_slow_donor_does_not_halt_the_cluster_when_a_needed_vote_is_below_an_uncertified_checkpoint()
    {
        const int at = 300;
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = K, LogWindow = 2 * K });
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(2);
        var next = 1;
        for (; next < K; next++)
            Ask(
                cluster,
                Make.Request(
                    next,
                    operations: [.. Enumerable.Range(0, 3).Select(part => $"{next} {part}".PadRight(40_000))]
                )
            );
        for (; next < at - 1; next++)
            Ask(cluster, Make.Request(next));
        cluster.Loses = static (from, to, input) =>
            from == 3
            && (
                input.Kind == InputKind.Checkpoint
                || (
                    to == 1
                    && input is { Kind: InputKind.Vote, Vote.Phase: VotePhase.Commit }
                    && input.Vote.Sequence.Value >= at
                )
            );
        for (; next < 3 * K; next++)
            Ask(cluster, Make.Request(next));
        Assert.Equal((3 * K, at - 1, 1), (At(cluster, 0), At(cluster, 1), At(cluster, 2)));
        cluster.Give(2, Input.Of(new Checkpoint(new(3 * K), cluster[3].State.ComputeDigest(), new(3))));

        Heal(cluster, Make.Request(at - 1));
    }

    /// <summary>
    /// From now on, replica 3 only sends replica 2 one chunk per second. The first answers of the other donors are
    /// lost.
    /// </summary>
    private static void Heal(ClusterUnderTest cluster, Request request)
    {
        const int fetching = 2;
        const int donor = 3;
        var isLossy = true;
        Chunks? little = null;
        cluster.Loses = (from, to, input) =>
        {
            if (from < 0)
                return false;
            if (from != donor)
                return isLossy && to == fetching && input.Kind == InputKind.Chunks;
            if (input is { Kind: InputKind.Chunks, Chunks.Items: [var first, _, ..] })
                little = input.Chunks with { Items = [first] };
            return input.Kind != InputKind.Chunks || input.Chunks.Items.Length > 1;
        };
        cluster.Cut.Clear();
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(60), () => little is not null || At(cluster, fetching) == At(cluster, 0)),
            cluster.ToString()
        );
        isLossy = false; // the network is good again

        var healed = cluster.Now;
        while (cluster.Now < healed.Plus(TimeSpan.FromMinutes(30)) && !IsAnswered())
        {
            for (var i = 0; i < donor; i++)
                cluster.Submit(request, i); // the client asks again
            if (little is { } chunk)
                cluster.Send(donor, fetching, chunk);
            little = null;
            cluster.Pass(TimeSpan.FromSeconds(0.9));
            cluster.ForgetAll();
        }

        Assert.True(
            cluster.Now.Since(healed) < TimeSpan.FromMinutes(1),
            $"Nobody got an answer for {cluster.Now.Since(healed)}: {cluster}"
        );

        bool IsAnswered() =>
            Enumerable.Range(0, donor).Count(i => cluster[i].State.Answer(request, View.Initial, new(i)) is not null)
            >= 2;
    }

    /// <summary>
    /// Sends a request only to the primary. The client does not retransmit, because the replies of the primary and the
    /// Byzantine replicas are enough.
    /// </summary>
    private static void Ask(ClusterUnderTest cluster, Request request)
    {
        cluster.Submit(request, to: 0);
        cluster.Settle();
    }

    private static int At(ClusterUnderTest cluster, int replica) => (int)cluster[replica].Replica.LastExecuted.Value;
}
