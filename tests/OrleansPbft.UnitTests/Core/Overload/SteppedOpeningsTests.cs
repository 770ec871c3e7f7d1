namespace OrleansPbft.Core.Tests;

/// <summary>C-2, C-5: a faulty primary keeps a client out whose clock is ahead. It gives the backups one old opening after another, each a minute newer. None of them may start a
/// timer afresh.</summary>
public sealed class SteppedOpeningsTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    [Theory]
    [InlineData(9)]
    [InlineData(6)]
    [InlineData(3)]
    public void A_client_whose_clock_is_ahead_is_not_kept_out(int ahead)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 });
        var others = BlockedOpeningsTests.IgnoreVictim(cluster);

        // The client tried every ten seconds for a quarter of an hour. Only the primary heard it.
        var random = 100;
        var heard = new List<Request>();
        for (var s = -900; s < 0; s += 10) heard.Add(Open(s));
        var start = cluster.Now;
        Request? current = null;
        Request? held = null;
        Instant next = Instant.Never;
        var isOpen = false;
        for (var i = 0; i < 120_000 && !isOpen && cluster[1].Replica.View == View.Initial; i++)
        {
            if (i % 1000 == 0) // the client gives up after ten seconds, and begins again
            {
                if (current is not null) heard.Add(current);
                current = Open(0);
            }

            if (i % 1000 is 100 or 300 or 700)
            {
                cluster.Submit(current!); // to all replicas
                if (held is null) (held, next) = (current, cluster.Now.Plus(TimeSpan.FromSeconds(0.85)));
            }

            if (held is not null && cluster.Now >= next)
            {
                var nearer = heard.Where(one => cluster[1].State.Answer(one, View.Initial, new(1)) is null && Distance(one) < Distance(held)).MaxBy(Distance);
                if (nearer is null)
                {
                    cluster.Give(0, Input.Of(held)); // ordered in time
                    held = null;
                }
                else
                {
                    for (var to = 1; to < 4; to++) cluster.Submit(nearer, to);
                    (held, next) = (nearer, cluster.Now.Plus(TimeSpan.FromSeconds(0.85)));
                }
            }

            isOpen = Enumerable.Range(1, 3).Count(to => cluster.RepliesOf(to).Any(reply => reply.Request == current!.Id && reply.Status == ReplyStatus.SessionOpened)) > 1;
            others.AskAgain();
            cluster.Pass(Step, step: Step);
            foreach (var member in cluster.Members) member.Journal.Clear();
        }

        Assert.True(isOpen || cluster[1].Replica.View > View.Initial, $"kept out for {cluster.Now.Since(start)}: {cluster}");

        Request Open(int seconds) => Make.Open(BlockedOpeningsTests.Victim, SessionNonce.Draw(cluster.Now.Plus(TimeSpan.FromSeconds(seconds + (60 * ahead))), ++random));

        long Distance(Request one) => Math.Abs((one.Id.Number >> 37) - (cluster.Now.Microseconds / 60_000_000));
    }
}
