namespace OrleansPbft.Core.Tests;

/// <summary>C-2: the clock of a correct client is always wrong, but a refusal tells the client the agreed time. One backup is faulty: it
/// keeps the requests with which the client tried to open a session, and forwards them, as a backup may. Nine faulty clients each hold one in
/// 64 of all sessions, unused, as in <see cref="ClockSetBackTests"/>.</summary>
public sealed class ClockAheadTests
{
    private const int Victim = 1;

    [Theory]
    [InlineData(0, true)] // control: its clock is right
    [InlineData(10, false)] // control: no faulty backup
    [InlineData(10, true)]
    [InlineData(600, true)]
    [InlineData(-600, true)]
    public void A_client_whose_clock_is_wrong_can_open_a_session(int ahead, bool isFaulty)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { SessionsMax = 1024, CheckpointInterval = 128, LogWindow = 256 });
        var (max, off) = (cluster[0].Options.SessionsMax, -TimeSpan.FromMinutes(ahead));

        // 1. Others have 880 sessions in use, one each.
        ClockSetBackTests.UseSessions(cluster);

        // 2. The victim opens a session, and its program ends before it uses it.
        List<Request> seen = [Open(0)];
        cluster.Submit(seen[0]);
        Pass();

        // 3. Nine faulty clients open 16 sessions each, the last one 15. There is no room left.
        ClockSetBackTests.OccupyTheRest(cluster);

        Assert.Equal(ahead < 0 ? max - 1 : max, cluster[0].State.Sessions); // if the clock is slow, the first opening was already refused

        // 4. Five minutes later the victim starts again, and tries once a minute for two hours. Each time the faulty backup first forwards the
        // victim's opening that is nearest to the agreed time.
        cluster.Pass(TimeSpan.FromMinutes(5), step: TimeSpan.FromSeconds(1));
        for (var attempt = 1; attempt <= 120; attempt++)
        {
            cluster.ForgetAll();
            cluster.Pass(TimeSpan.FromMinutes(1), step: TimeSpan.FromSeconds(1));
            cluster.ForgetAll();
            if (isFaulty)
            {
                cluster.Submit(seen.MinBy(one => Math.Abs((one.Id.Number >> 37) - (cluster.Now.Microseconds / 60_000_000)))!, to: 0);
                Pass();
            }

            var open = Open(attempt);
            cluster.Submit(open);
            Pass();
            seen.Add(open);
            Assert.Equal(View.Initial, cluster[1].Replica.View);
            var answer = cluster.RepliesOf(0).First(r => r.Request == open.Id);
            if (SessionNonce.DecodeTime(answer.Results.Span) is { } agreed) off = cluster.Now.Since(agreed);
            if (answer.Status != ReplyStatus.SessionOpened) continue;
            Assert.True(attempt <= 2, $"attempt {attempt}");
            return;
        }

        Assert.Fail($"refused each time for two hours: {cluster.RepliesOf(0).Last()}");

        Request Open(int random) => Make.Open(Victim, SessionNonce.Draw(cluster.Now.Plus(-off), random));

        void Pass() => ClockSetBackTests.Pass(cluster);
    }
}
