namespace OrleansPbft.Core.Tests;

/// <summary>
/// The leader of a new view may queue copies of requests that the view already re-proposes. Once those requests are
/// executed, the copies must not use up their client's turns in the round-robin queue.
/// </summary>
public sealed class CarriedOverRequestTests
{
    private const int Others = 10; // the number of correct clients, each with one request at a time
    private const int Sessions = 300;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_that_repeats_carried_over_requests_does_not_get_the_primary_suspected(bool repeats)
    {
        var step = TimeSpan.FromMilliseconds(5);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 })
        {
            Latency = step,
        };
        cluster.WarmUp(1, step);
        var others = new HonestClients(cluster, first: 2, Others) { To = [1, 2, 3] };
        cluster.Forget();

        // 1. When the primary dies, the faulty client has many requests in flight. They are prepared, but not
        // committed.
        cluster.Drop(MessageKind.Commit);
        Request[] carried =
        [
            .. from number in Enumerable.Range(1, 4)
            from session in Enumerable.Range(1, Sessions)
            select Make.Request(number, session),
        ];
        foreach (var request in carried)
            cluster.Submit(request, to: 0);
        cluster.Pass(TimeSpan.FromMilliseconds(100), step: step);
        cluster.Cut.Add(0);

        // 2. The others' requests lead to view 1. COMMITs are still lost there, so the requests that it carries over
        // are executed a moment later.
        others.Ask();
        Assert.True(
            cluster.Pass(
                TimeSpan.FromSeconds(10),
                () => cluster[1].Replica is { View.Number: 1, IsActive: true },
                step
            ),
            cluster.ToString()
        );
        cluster.Pass(TimeSpan.FromMilliseconds(250), others.AskAgain, step);

        // 3. Meanwhile the client sends the same requests to the new primary.
        foreach (var request in repeats ? carried : [])
            cluster.Submit(request, to: 1);
        cluster.Pass(TimeSpan.FromMilliseconds(20), others.AskAgain, step);
        cluster.AllowAll();
        var isExecuted = cluster.Pass(
            TimeSpan.FromSeconds(1.5),
            () => others.AskAgain() || cluster[1].State.Answer(carried[^1], default, default) is not null,
            step
        );
        Assert.True(isExecuted, cluster.ToString());
        cluster.Pass(TimeSpan.FromMilliseconds(300), others.AskAgain, step);
        // Each correct client's request can arrive three times: from the client, and forwarded by two backups.
        Assert.InRange(cluster.LeaderOf(1).Queued, 0, 3 * Others);

        // 4. Then the faulty client sends a valid new request to all replicas.
        for (var to = 1; to < 4; to++)
            cluster.Submit(Make.Request(1, session: Sessions + 1), to);
        var began = cluster.Now;
        Assert.False(
            cluster.Pass(TimeSpan.FromSeconds(3), () => others.AskAgain() || cluster[2].Replica.View.Number != 1, step),
            $"after {cluster.Now.Since(began)}: {cluster}"
        );
    }
}
