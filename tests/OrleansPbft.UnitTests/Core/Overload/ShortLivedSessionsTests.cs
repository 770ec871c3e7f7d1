namespace OrleansPbft.Core.Tests;

/// <summary>Faulty clients open sessions that they never use, so that the sessions of honest newcomers end before their first request. All replicas are correct.</summary>
public sealed class ShortLivedSessionsTests
{
    private const int Faulty = 1;
    private const int Accomplice = 2;
    private const int Newcomer = 10;

    /// <summary>C-2, ADR 0015: such openings cost others at most the eighth of all sessions that was used least recently, and they end one another.</summary>
    /// <param name="openings">How many openings the faulty client sends in 100 ms. A client port looks at 20 of a client in that time over one connection.</param>
    [Theory]
    [InlineData(0)] // control
    [InlineData(100)]
    public void A_newcomer_can_use_the_session_it_opened(int openings)
    {
        var step = TimeSpan.FromMilliseconds(5);
        var tenth = TimeSpan.FromMilliseconds(100);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };

        // 1. There is no room left, as always after a while: 880 sessions were used, and 144 of the faulty client were not.
        for (var client = 1000; client < 1880; client++) cluster.Submit(Make.Open(client), to: 0);
        cluster.Pass(tenth, step: step);
        foreach (var opened in cluster.RepliesOf(0).ToArray()) cluster.Submit(Make.Request(1, opened.Session.Value, (int)opened.Request.Client.Value), to: 0);
        long nonce = 0;
        for (var i = 0; i < 144; i++) cluster.Submit(Make.Open(Faulty, ++nonce), to: 0);
        cluster.Pass(2 * tenth, step: step);
        Assert.Equal(cluster[0].Options.SessionsMax, cluster[0].State.Sessions);

        var used = 0;
        for (var newcomer = Newcomer; newcomer < Newcomer + 20; newcomer++)
        {
            // 2. An honest client opens a session. It is 100 ms away.
            cluster.Forget();
            cluster.Submit(Make.Open(newcomer), to: 0);
            cluster.Pass(tenth, step: step);
            var session = cluster.RepliesOf(0).Single(reply => reply.Request.Client == Make.Client(newcomer)).Session.Value;

            // 3. Before its first request comes, the faulty client renews all of its own sessions. An accomplice opens one and uses it.
            for (var i = 0; i < 2 * openings; i++) cluster.Submit(Make.Open(Faulty, ++nonce), to: 0);
            cluster.Pass(tenth, step: step);
            if (openings > 0) cluster.Submit(Make.Open(Accomplice, ++nonce), to: 0);
            cluster.Pass(tenth, step: step);
            foreach (var opened in cluster.RepliesOf(0).Where(static reply => reply.Request.Client == Make.Client(Accomplice)).ToArray())
            {
                cluster.Submit(Make.Request(1, opened.Session.Value, Accomplice), to: 0);
            }

            // 4. The first request of the honest client comes.
            cluster.Submit(Make.Request(1, session, newcomer), to: 0);
            cluster.Pass(tenth, step: step);
            used += cluster.RepliesOf(0).Any(reply => reply.Request == Make.Id(1, session, newcomer) && reply.Status == ReplyStatus.Executed) ? 1 : 0;
        }

        Assert.Equal((View.Initial, 20), (cluster[1].Replica.View, used));
    }
}
