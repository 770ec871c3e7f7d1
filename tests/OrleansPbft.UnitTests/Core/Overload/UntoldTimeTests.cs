namespace OrleansPbft.Core.Tests;

/// <summary>C-2: a faulty primary keeps a client out whose clock is ahead. The backups always hold an old opening that finds no room, so they refuse the new one. Then they must
/// tell the client the agreed time.</summary>
public sealed class UntoldTimeTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    [Theory]
    [InlineData(2)]
    [InlineData(4)]
    public void A_client_whose_clock_is_ahead_is_told_the_time(int ahead)
    {
        var cluster = BlockedOpeningsTests.WithFewSessions();
        var others = BlockedOpeningsTests.IgnoreVictim(cluster);

        // The client tried every ten seconds for ten minutes. Only the primary heard it.
        var random = 100;
        var heard = new List<Request>();
        for (var s = -600; s < 0; s += 10) heard.Add(Open(s));
        var start = cluster.Now;
        Request? current = null;
        Request? old = null;
        Request? opened = null;
        var isAnswered = false;
        for (var i = -100; i < 60_000 && !isAnswered && cluster[1].Replica.View == View.Initial; i++)
        {
            if (i >= 0 && i % 1000 == 0) // the client gives up after ten seconds, and begins again
            {
                if (current is not null) heard.Add(current);
                current = Open(0);
            }

            if (i >= 0 && i % 1000 is 100 or 300 or 700) cluster.Submit(current!); // to all replicas

            // The primary sees to it that the client has an unused session that is nearer to the time than its new opening.
            if (opened is null || Distance(opened) >= ahead - 1)
            {
                opened = heard.Where(one => Distance(one) == 0).MaxBy(static one => one.Id.Number);
                if (opened is not null) cluster.Give(0, Input.Of(opened));
            }

            // The backups always hold one that finds no room. It is ordered, and refused, twice a second.
            old ??= heard.Last(one => Distance(one) > ahead);
            if (Distance(old) > 8)
            {
                cluster.Give(0, Input.Of(old)); // backups may hold it
                old = heard.Last(one => Distance(one) > ahead);
            }

            for (var to = 1; to < 4; to++) cluster.Submit(old, to);
            if ((i + 100) % 50 == 25) cluster.Give(0, Input.Of(old));

            isAnswered = Enumerable.Range(1, 3).Count(to => cluster.RepliesOf(to).Any(reply => reply.Request == current?.Id && reply.Status != ReplyStatus.Busy)) > 1;
            others.AskAgain();
            cluster.Pass(Step, step: Step);
            foreach (var member in cluster.Members) member.Journal.Clear();
        }

        Assert.True(isAnswered || cluster[1].Replica.View > View.Initial, $"kept out for {cluster.Now.Since(start)}: {cluster}");

        Request Open(int seconds) => Make.Open(BlockedOpeningsTests.Victim, SessionNonce.Draw(cluster.Now.Plus(TimeSpan.FromSeconds(seconds + (60 * ahead))), ++random));

        long Distance(Request one) => Math.Abs((one.Id.Number >> 37) - (cluster.Now.Microseconds / 60_000_000));
    }
}
