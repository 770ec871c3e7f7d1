namespace OrleansPbft.Core.Tests;

/// <summary>A client's turns at a correct primary go to requests that are refused, while a good request of it waits at the backups.</summary>
public sealed class RefusedTurnsTests
{
    private const int Others = 10;
    private const int Sessions = 400;

    /// <summary>VC-10, ADR 0015: the client gets its turns. It is not the primary's fault that it wastes them.</summary>
    /// <param name="died">Why the requests are refused. They are beyond the window, which ends the session and all other requests in it. Or they
    /// are below it, because the session went on before their turn. Or another client opened their session meanwhile. Or they are good.</param>
    [Theory]
    [InlineData("not")]
    [InlineData("beyond")]
    [InlineData("ended")]
    [InlineData("below")]
    [InlineData("another's")]
    public void A_client_that_wastes_its_turns_does_not_get_the_primary_suspected(string died)
    {
        var step = TimeSpan.FromMilliseconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        for (var client = 2; client <= 1 + Others; client++) cluster.Submit(Make.Open(client), to: 0);
        for (var nonce = 1; nonce <= 1 + Sessions; nonce++) cluster.Submit(Make.Open(client: 1, nonce), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == 1 + Sessions + Others, step));
        var ids = cluster.RepliesOf(1).ToLookup(static reply => reply.Request.Client, static reply => reply.Session.Value);
        var own = ids[Make.Client(1)].ToArray();
        var others = new HonestClients(cluster, first: 2, Others);
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.5), others.AskAgain, step); // now it is busy

        long[] numbers = died switch { "beyond" or "ended" => [1000, 1001, 1002], "below" => [64, 128, 1, 2, 3], _ => [1, 2, 3] };
        foreach (var session in died == "another's" ? [] : own[1..])
        {
            foreach (var number in numbers) cluster.Submit(Make.Request(number, session), to: 0);
        }

        if (died == "another's")
        {
            for (var number = 1; number <= 1200; number++) cluster.Submit(Make.Request(number, session: 1 + Sessions + Others + 1), to: 0);
            cluster.Submit(Make.Open(client: 2, nonce: 8), to: 0);
        }

        // Wait until the requests that are executed had their turns.
        cluster.Pass(TimeSpan.FromSeconds(died switch { "below" => 3.4, "ended" => 1.7, "another's" => 0.1, _ => 0.005 }), others.AskAgain, step);
        for (var to = 1; to < 4; to++) cluster.Submit(Make.Request(1, own[0]), to);

        Assert.False(cluster.Pass(TimeSpan.FromSeconds(2), () => others.AskAgain() || cluster[1].Replica.View != View.Initial, step), cluster.ToString());
    }

    /// <summary>C-2, C-6: sessions are numbered in order, so a faulty client can name one before another client opens it. The other client still gets its turns.</summary>
    [Fact]
    public void A_client_loses_no_turn_when_another_client_names_its_session()
    {
        var step = TimeSpan.FromMilliseconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { BatchMax = 1, Pipeline = 1, CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        cluster.Submit(Make.Open(client: 3), to: 0);
        cluster.Submit(Make.Open(client: 2), to: 0);
        for (var number = 1; number <= 20; number++) cluster.Submit(Make.Request(number, session: 2), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[0].State.Sessions == 2, step));

        var good = Make.Request(1, session: 2, client: 2);
        cluster.Submit(good, to: 0);
        for (var i = 1; i <= 60; i++)
        {
            cluster.Submit(Make.Request(i, session: 1, client: 3), to: 0);
            if (i == 10) cluster.Submit(good); // its client has waited long enough to ask all replicas
            cluster.Pass(TimeSpan.FromMilliseconds(50), step: step);
        }

        Assert.All(cluster.Members, static member => Assert.Equal(View.Initial, member.Replica.View));
        Assert.True(cluster.RepliesOf(0).First(reply => reply.Request == good.Id) is { Status: ReplyStatus.Executed, Sequence.Value: < 10 });
    }
}
