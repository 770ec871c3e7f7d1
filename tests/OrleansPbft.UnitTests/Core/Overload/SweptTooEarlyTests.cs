namespace OrleansPbft.Core.Tests;

/// <summary>A correct primary forgets a request because its session is not open yet, though the backups wait for that request. Then the session is opened.</summary>
public sealed class SweptTooEarlyTests
{
    private const int Others = 10; // honest; each has one request at a time
    private const int Sessions = 60;

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    public void Only_the_primary_keeps_an_overdue_request_for_a_session_that_is_not_open(int self, int kept)
    {
        var replica = new ReplicaUnderTest(self: self);
        replica.Step(Make.Request(1, session: 99));

        replica.Tick(replica.Options.RequestTimeout);

        Assert.Equal(kept, replica.Replica.Pending);
    }

    /// <summary>VC-10: one client is faulty, and no replica is.</summary>
    /// <param name="isEarly">True if the client names its last session before it is open. Otherwise it opens the session first (control).</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Naming_a_session_before_opening_it_does_not_get_the_primary_suspected(bool isEarly)
    {
        var step = TimeSpan.FromMilliseconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        for (var client = 2; client <= 1 + Others; client++) cluster.Submit(Make.Open(client), to: 0);
        for (var nonce = 1; nonce <= Sessions; nonce++) cluster.Submit(Make.Open(client: 1, nonce), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == Sessions + Others, step));
        var ids = cluster.RepliesOf(1).ToLookup(static reply => reply.Request.Client, static reply => reply.Session.Value);
        var others = new HonestClients(cluster, first: 2, Others);
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.5), others.AskAgain, step); // now it is busy

        // 1. The client ends its sessions, one after another. It has more requests waiting in each.
        foreach (var session in ids[Make.Client(1)])
        {
            foreach (var number in new[] { 1000, 1001 }) cluster.Submit(Make.Request(number, session), to: 0);
        }

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(2), () => others.AskAgain() || cluster[0].State.Sessions <= Others + (Sessions / 3), step));

        // 2. It asks all replicas for something in the session that it will open next.
        var last = Make.Open(client: 1, nonce: 9999);
        if (!isEarly)
        {
            cluster.Submit(last, to: 0);
            Assert.True(cluster.Pass(TimeSpan.FromSeconds(2), () => others.AskAgain() || cluster[1].State.Answer(last, default, default) is not null, step));
        }

        var good = Make.Request(1, session: Sessions + Others + 1);
        for (var to = 0; to < 4; to++) cluster.Submit(good, to);

        // 3. The client's first turn is wasted, so the primary looks through the requests that wait.
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(2), () => others.AskAgain() || !cluster[0].Replica.IsActive || cluster[0].Replica.Pending <= Others, step));
        cluster.Pass(TimeSpan.FromMilliseconds(20), others.AskAgain, step);

        // 4. It opens the session.
        if (isEarly) cluster.Submit(last, to: 0);
        var began = cluster.Now;
        var isOver = cluster.Pass(TimeSpan.FromSeconds(3), () => others.AskAgain() || cluster[1].Replica.View != View.Initial, step);
        Assert.False(isOver, $"after {cluster.Now.Since(began)}: {cluster}");
    }
}
