namespace OrleansPbft.Core.Tests;

/// <summary>A client's sessions were ended to make room for others, while requests in them wait at a correct primary.</summary>
public sealed class EvictedTurnsTests
{
    private const int Others = 10;
    private const int Sessions = 400;
    private const int Accomplice = 1000;

    /// <summary>VC-10, ADR 0015: the client gets its turns. It is not the primary's fault that its sessions had to end.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_whose_sessions_were_evicted_does_not_get_the_primary_suspected(bool areEvicted)
    {
        var step = TimeSpan.FromMilliseconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        for (var client = 2; client <= 1 + Others; client++) cluster.Submit(Make.Open(client), to: 0);
        for (var nonce = 1; nonce <= 1 + Sessions; nonce++) cluster.Submit(Make.Open(client: 1, nonce), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == 1 + Sessions + Others, step));
        var ids = cluster.RepliesOf(1).ToLookup(static reply => reply.Request.Client, static reply => reply.Session.Value);
        var own = ids[Make.Client(1)].ToArray();
        var others = new HonestClients(cluster, first: 2, Others);
        cluster.Submit(Make.Request(1, own[0]), to: 0); // this one is used, and stays
        var fill = cluster[0].Options.SessionsMax - cluster[1].State.Sessions;
        for (var i = 0; i < fill; i++) cluster.Submit(Make.Open(Accomplice + i), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == cluster[0].Options.SessionsMax, step));
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.5), others.AskAgain, step); // now it is busy

        foreach (var session in own[1..]) cluster.Submit(Make.Request(1, session), to: 0);
        if (areEvicted)
        {
            for (var i = 0; i < Sessions; i++) cluster.Submit(Make.Open(Accomplice + fill + i), to: 0);
        }

        cluster.Pass(TimeSpan.FromSeconds(0.1), others.AskAgain, step);
        for (var to = 1; to < 4; to++) cluster.Submit(Make.Request(2, own[0]), to);

        Assert.False(cluster.Pass(TimeSpan.FromSeconds(2), () => others.AskAgain() || cluster[1].Replica.View != View.Initial, step), cluster.ToString());
    }

    /// <summary>VC-10: the client named sessions before they were open, and they ended in the batch that opened them.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Early_requests_in_sessions_that_end_at_once_do_not_get_the_primary_suspected(bool areOpened)
    {
        var step = TimeSpan.FromMilliseconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { SessionsMax = 64, CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        for (var client = 1; client <= 1 + Others; client++) cluster.Submit(Make.Open(client), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == 1 + Others, step));
        var ids = cluster.RepliesOf(1).ToLookup(static reply => reply.Request.Client, static reply => reply.Session.Value);
        var own = ids[Make.Client(1)].First();
        var others = new HonestClients(cluster, first: 2, Others);
        cluster.Submit(Make.Request(1, own), to: 0);
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.1), step: step);
        for (var i = 1 + Others; i < 64; i++) cluster.Submit(Make.Open(Accomplice + i), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == 64, step));
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.5), others.AskAgain, step); // now it is busy

        for (var i = 0; i < 20; i++) cluster.Submit(Make.Request(1, session: 100_000 + i), to: 0); // refused one by one, until the sessions are open
        for (var i = 1; i <= Sessions; i++) cluster.Submit(Make.Request(1, session: 64 + i), to: 0);
        for (var i = 1; areOpened && i <= Sessions; i++) cluster.Submit(Make.Open(Accomplice + 64 + i), to: 0);
        cluster.Pass(TimeSpan.FromSeconds(0.15), others.AskAgain, step);
        for (var to = 1; to < 4; to++) cluster.Submit(Make.Request(2, own), to);

        Assert.False(cluster.Pass(TimeSpan.FromSeconds(2), () => others.AskAgain() || cluster[1].Replica.View != View.Initial, step), cluster.ToString());
    }
}
