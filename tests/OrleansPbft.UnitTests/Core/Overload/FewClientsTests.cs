namespace OrleansPbft.Core.Tests;

/// <summary>A federation with a few clients, all correct. Each asks now and then, and opens a session each time, as <c>PbftClient</c> does after a minute
/// without requests. So each has more than an eighth of all sessions, all of them used. One replica is faulty.</summary>
public sealed class FewClientsTests
{
    private const int Victim = 1;

    /// <summary>The faulty primary has old openings of the same client ordered each time, but they end no newer session.</summary>
    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    [InlineData(6, true)]
    [InlineData(8, true)] // nobody has more than an eighth
    public void A_client_can_use_the_session_it_opens(int clients, bool isFaulty)
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { CheckpointInterval = 4096, LogWindow = 8192 });
        var max = backup.Options.SessionsMax;
        Assert.Equal(1024, max);
        var (n, nonce) = (0L, 0L);

        // 1. Yesterday the clients worked, by turns.
        var old = new List<Request>();
        foreach (var some in Enumerable.Range(0, max + (600 * clients)).Chunk(96))
        {
            Request[] openings = [.. some.Select(i => Make.Open(1 + (i % clients), SessionNonce.Draw(Make.Noon, ++nonce)))];
            Order(openings);
            Order([.. backup.Replies.Select(static r => Make.Request(1, r.Session.Value, (int)r.Request.Client.Value)).ToArray()]);
            Assert.All(backup.Replies, static r => Assert.Equal(ReplyStatus.Executed, r.Status));
            old.AddRange(openings.Where(static r => r.Id.Client == Make.Client(Victim)));
        }

        Assert.Equal(max, backup.State.Sessions);
        old.RemoveAll(r => !backup.State.WouldOpen(r.Id)); // those that are still open
        backup.Now = backup.Now.Plus(TimeSpan.FromDays(1));

        // 2. The victim asks once a minute. When it has opened a session, the faulty primary has old openings of it ordered, and then its request.
        var (served, next, suspects) = (0, 0, 0);
        for (var minute = 1; minute <= 60; minute++)
        {
            backup.Now = backup.Now.Plus(TimeSpan.FromMinutes(1));
            Order(Make.Open(Victim, SessionNonce.Draw(backup.Now, ++nonce)));
            var opened = backup.Replies.Single();
            if (opened.Status != ReplyStatus.SessionOpened) continue;
            var request = Make.Request(1, opened.Session.Value, Victim);
            backup.Step(request);
            if (isFaulty)
            {
                var again = Enumerable.Range(0, backup.Options.BatchMax).Select(_ => old[next++ % old.Count]).ToArray();
                Order(again);
            }

            Order(request);
            served += backup.Replies.Any(r => r.Request == request.Id && r.Status == ReplyStatus.Executed) ? 1 : 0;
            suspects += backup.Tick(TimeSpan.FromSeconds(10)).Count(static e => e is { Kind: EffectKind.Broadcast, IsVote: false, Message: Suspect });
        }

        Assert.True(served == 60, $"{served} of 60 requests were executed in an hour; {suspects} suspicions");

        void Order(params Request[] requests) => backup.Execute(Make.PrePrepare(++n, Make.Batch(backup.Now, requests)));
    }
}
