namespace OrleansPbft.Core.Tests;

/// <summary>C-2, C-5: a faulty primary ignores a client that wants to open a session. Now and then it has an old opening of this client ordered, so that nobody suspects it.
/// It also sends that one to the backups, as if it came from the client. The new opening must count all the same.</summary>
public sealed class BlockedOpeningsTests
{
    /// <summary>The client that the primary ignores.</summary>
    internal const int Victim = 1;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    /// <summary>Others use 880 sessions, and nine clients hold 16 each that they do not use. So an opening can be refused when it is ordered.</summary>
    internal static ClusterUnderTest WithFewSessions()
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { SessionsMax = 1024, CheckpointInterval = 128, LogWindow = 256 });
        ClockSetBackTests.UseSessions(cluster);
        ClockSetBackTests.OccupyTheRest(cluster);
        cluster.ForgetAll();
        return cluster;
    }

    /// <summary>From now on the primary hears nothing from the victim. Another client is always served.</summary>
    internal static HonestClients IgnoreVictim(ClusterUnderTest cluster)
    {
        cluster.Submit(Make.Open(client: 500));
        ClockSetBackTests.Pass(cluster);
        var others = new HonestClients(cluster, first: 500, 1);
        others.Ask();
        cluster.Latency = Step;
        cluster.Loses = static (_, to, input) => to == 0 && input.Kind == InputKind.Request && input.Request.Id.Client == Make.Client(Victim);
        return others;
    }

    /// <param name="wasClockWrong">True if the primary has one opening that is refused each time, because the client's clock was an hour ahead. False if it has
    /// several that only it heard: it has one opened, and then repeats the one before that.</param>
    /// <param name="tellsBackups">False if it only has old openings ordered, and also the one that the client gave up last, which backups still hold.</param>
    /// <param name="ahead">How many minutes the client's clock is ahead.</param>
    [Theory]
    [InlineData(true, true, 0)]
    [InlineData(false, true, 0)]
    [InlineData(false, true, 2)]
    [InlineData(false, false, 0)]
    public void A_primary_that_repeats_old_openings_is_replaced(bool wasClockWrong, bool tellsBackups, int ahead)
    {
        var cluster = WithFewSessions();
        var others = IgnoreVictim(cluster);

        var heard = wasClockWrong ? [Open(1, 60)] : new List<Request> { Open(1, ahead), Open(2, ahead) };
        Request? current = null;
        Request? old = null;
        RequestId? opened = null; // of a session that the client does not know of
        var random = 100;
        var isOpen = false;
        for (var i = 0; i < 12_000 && !isOpen && cluster[1].Replica.View == View.Initial; i++)
        {
            if (i % 1000 == 0) // the client gives up after ten seconds, and begins again
            {
                if (current is not null) heard.Add(current);
                current = Open(++random, ahead);
            }

            if (i % 1000 is 50 or 150 or 350 or 750) cluster.Submit(current!); // to all replicas
            if (i % 50 == 25)
            {
                if (old is not null) cluster.Give(0, Input.Of(old));
                old = Next();
            }

            if (i % 1000 == 45 && !tellsBackups) cluster.Give(0, Input.Of(heard[^1]));
            for (var to = 1; to < 4 && tellsBackups && old is not null; to++) cluster.Submit(old, to);
            isOpen = Enumerable.Range(1, 3).Count(to => cluster.RepliesOf(to).Any(reply => reply.Request == current!.Id && reply.Status == ReplyStatus.SessionOpened)) > 1;
            others.AskAgain();
            cluster.Pass(Step, step: Step);
            foreach (var member in cluster.Members) member.Journal.Clear();
        }

        Assert.True(isOpen || cluster[1].Replica.View > View.Initial, cluster.ToString());

        Request Open(int bits, int minutes) => Make.Open(Victim, SessionNonce.Draw(cluster.Now.Plus(TimeSpan.FromMinutes(minutes)), bits));

        Request? Next()
        {
            if (wasClockWrong) return heard[0];
            var useful = heard.Where(one => cluster[1].State.Answer(one, View.Initial, new(1)) is null).ToArray(); // not opened so far
            if (useful.Where(one => one.Id.Number < opened?.Number).MaxBy(static one => one.Id.Number) is { } again) return again;
            var newest = useful.MaxBy(static one => one.Id.Number);
            opened = newest?.Id;
            return newest;
        }
    }
}
