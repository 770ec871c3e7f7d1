namespace OrleansPbft.Core.Tests;

/// <summary>C-2, ADR 0015: all replicas are correct. Nine clients are faulty. Each holds one in 64 of all sessions, unused, and no more. Then they are silent.</summary>
public sealed class ClockSetBackTests
{
    private const int Victim = 1;

    /// <param name="ahead">How far the victim's clock was ahead, in minutes, when it last opened a session. It never used that session.</param>
    /// <param name="isRepeated">True if other clients open sessions too, and one faulty backup repeats that old opening of the victim.</param>
    [Theory]
    [InlineData(0, false)]
    [InlineData(60 * 24 * 30, false)]
    [InlineData(0, true)]
    [InlineData(60 * 24 * 30, true)]
    public void A_client_whose_clock_was_set_right_can_open_a_session(long ahead, bool isRepeated)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { SessionsMax = 1024 });
        var max = cluster[0].Options.SessionsMax;
        Assert.Equal(1024, max);

        // 1. Others have 880 sessions in use, one each.
        UseSessions(cluster);

        // 2. The victim opens a session with the time of its clock, and its program ends before it uses the session. Then its clock is set right.
        var early = Make.Open(Victim, SessionNonce.Draw(cluster.Now.Plus(TimeSpan.FromMinutes(ahead)), random: 0));
        cluster.Submit(early);
        Pass();

        // 3. Nine faulty clients open 16 sessions each, the last one 15. There is no room left.
        OccupyTheRest(cluster);

        Assert.Equal(max, cluster[0].State.Sessions);

        // 4. The victim starts again, and tries some more times.
        for (var attempt = 1; attempt <= 20; attempt++)
        {
            if (isRepeated)
            {
                cluster.Submit([.. Enumerable.Range(0, 20).Select(i => Make.Open(10_000 + (20 * attempt) + i))]);
                Pass();
                cluster.Submit(early, to: 0);
                Pass();
            }

            cluster.Forget();
            var open = Make.Open(Victim, SessionNonce.Draw(cluster.Now, random: attempt));
            cluster.Submit(open);
            Pass();
            if (cluster.RepliesOf(0).Any(r => r.Request == open.Id && r.Status == ReplyStatus.SessionOpened)) return;
        }

        Assert.Fail($"refused each time: {cluster.RepliesOf(0).Last()}");

        void Pass() => ClockSetBackTests.Pass(cluster);
    }

    /// <summary>Other clients use all sessions except 16 for each of the nine faulty clients.</summary>
    internal static void UseSessions(ClusterUnderTest cluster)
    {
        foreach (var some in Enumerable.Range(1001, cluster[0].Options.SessionsMax - (9 * 16)).Chunk(50))
        {
            cluster.Forget();
            cluster.Submit([.. some.Select(static client => Make.Open(client))]);
            Pass(cluster);
            cluster.Submit([.. cluster.RepliesOf(0).Where(static r => r.Status == ReplyStatus.SessionOpened).DistinctBy(static r => r.Session)
                .Select(static r => Make.Request(1, r.Session.Value, (int)r.Request.Client.Value))]);
            Pass(cluster);
        }
    }

    /// <summary>The faulty clients open the sessions that are left, and do not use them.</summary>
    internal static void OccupyTheRest(ClusterUnderTest cluster)
    {
        for (var client = 2; client <= 10; client++)
        {
            cluster.Submit([.. Enumerable.Range(1, client == 10 ? 15 : 16).Select(nonce => Make.Open(client, nonce))]);
            Pass(cluster);
        }
    }

    internal static void Pass(ClusterUnderTest cluster) => cluster.Pass(TimeSpan.FromMilliseconds(200));
}
