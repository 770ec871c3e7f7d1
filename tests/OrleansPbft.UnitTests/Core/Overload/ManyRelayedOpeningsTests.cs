namespace OrleansPbft.Core.Tests;

/// <summary>As in <see cref="RelayedOpeningsTests"/>, all clients are correct, and so is the primary. One backup is faulty: it kept requests
/// that once opened sessions, and forwards them, as a backup may. But here the victim once used more than one in 64 of all sessions.</summary>
public sealed class ManyRelayedOpeningsTests
{
    private const int Victim = 1;
    private const int Liar = 3;

    /// <summary>The same with one old opening of each of many clients, and none of the victim's.</summary>
    [Theory]
    [InlineData(false, 10)]
    [InlineData(true, 10)]
    [InlineData(true, 50)]
    public void Old_openings_of_many_clients_do_not_end_a_new_session(bool isFaulty, int milliseconds)
    {
        var old = Enumerable.Range(2, 300).Select(static client => Make.Open(client, SessionNonce.Draw(Make.Noon, client))).ToArray();
        Run(old, isFaulty ? old.Take(150) : [], old, isFaulty ? 150 : 0, milliseconds);
    }

    /// <summary>A faulty primary orders openings that correct replicas would refuse.</summary>
    [Theory]
    [InlineData(9, ReplyStatus.SessionOpened)]
    [InlineData(11, ReplyStatus.SessionUnknown)]
    [InlineData(-11, ReplyStatus.SessionUnknown)]
    internal void An_opening_off_by_more_than_ten_minutes_does_not_replace_an_unused_session(int minutes, ReplyStatus expected)
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = 8 });
        backup.Execute(Make.PrePrepare(1, [.. Enumerable.Range(1, 8).Select(static client => Make.Open(client))]));

        backup.Execute(Make.PrePrepare(2, Make.Open(client: 9, SessionNonce.Draw(Make.Noon.Plus(-TimeSpan.FromMinutes(minutes)), random: 1))));

        Assert.Equal(expected, Assert.Single(backup.Replies).Status);
    }

    [Fact]
    public void An_opening_that_is_older_than_the_unused_session_of_its_client_ends_no_session()
    {
        var backup = new ReplicaUnderTest(configure: static o => o with { SessionsMax = 8 });
        backup.Execute(Make.PrePrepare(1, [.. Enumerable.Range(1, 8).Select(static client => Make.Open(client))]));

        backup.Execute(Make.PrePrepare(2, Make.Open(client: 5, SessionNonce.Draw(Make.Noon.Plus(-TimeSpan.FromMinutes(3)), random: 1))));

        Assert.Equal(ReplyStatus.SessionUnknown, Assert.Single(backup.Replies).Status);
    }

    /// <param name="past">How many sessions the victim used long ago.</param>
    /// <param name="isFaulty">True if the backup does so. False is the control.</param>
    /// <param name="milliseconds">How long a message takes from the client to the cluster, and back.</param>
    [Theory]
    [InlineData(80, false, 10)]
    [InlineData(16, true, 10)]
    [InlineData(80, true, 10)]
    [InlineData(80, true, 2)]
    [InlineData(40, true, 10)]
    public void A_client_can_use_the_session_it_opens_under_a_correct_primary(int past, bool isFaulty, int milliseconds)
    {
        var longAgo = Make.Noon;
        var old = Enumerable.Range(2, 14).SelectMany(client => Enumerable.Range(1, 12).Select(i => Make.Open(client, SessionNonce.Draw(longAgo, i)))).ToArray();
        var oldOfVictim = Enumerable.Range(1, past).Select(i => Make.Open(Victim, SessionNonce.Draw(longAgo, i))).ToArray();

        // It forwards half of the victim's old openings, and then others, until just more than an eighth of all sessions are unused.
        var half = past / 2;
        Run([.. oldOfVictim, .. old], isFaulty ? [.. oldOfVictim.Take(half), .. old.Take((1024 / 8) + 1 - half)] : [], oldOfVictim, isFaulty ? half : 0, milliseconds);
    }

    /// <param name="worked">The openings of the sessions that clients used long ago.</param>
    /// <param name="before">Those that the faulty backup forwards first.</param>
    /// <param name="repeated">Those that it forwards in turn when it sees the victim's opening.</param>
    /// <param name="each">How many of them it forwards each time.</param>
    /// <param name="milliseconds">How long a message takes from the client to the cluster, and back.</param>
    private static void Run(Request[] worked, IEnumerable<Request> before, Request[] repeated, int each, int milliseconds)
    {
        var step = TimeSpan.FromMilliseconds(1);
        var second = TimeSpan.FromSeconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };

        // 1. Long ago clients used some sessions, one after another. Since then, as many other clients came as there is room for.
        cluster.OpenAndUse(worked);
        cluster.Pass(TimeSpan.FromMinutes(30), step: TimeSpan.FromSeconds(5));
        cluster.OpenAndUse([.. Enumerable.Range(1001, cluster[0].Options.SessionsMax).Select(client => Make.Open(client, SessionNonce.Draw(cluster.Now, 1)))]);
        Assert.Equal(cluster[0].Options.SessionsMax, cluster[0].State.Sessions);

        // 2. The faulty backup forwards old openings to the primary, once.
        foreach (var open in before)
        {
            cluster.Submit(open, to: 0);
            cluster.Pass(5 * step, step: step);
        }

        cluster.Pass(second, step: step);

        // 3. The victim opens a session. When the faulty backup sees the proposal, it forwards the victim's old openings.
        var next = each; // those that are open go last
        cluster.Loses = (_, to, input) =>
        {
            if (each > 0 && to == Liar && input.Kind == InputKind.PrePrepare
                && input.PrePrepare.Batch.Requests.Any(r => r.Id.Client == Make.Client(Victim) && r.OpensSession && !worked.Contains(r)))
            {
                for (var i = 0; i < each; i++) cluster.Submit(repeated[next++ % repeated.Length], to: 0);
            }

            return false;
        };
        var executed = 0;
        for (var attempt = 1; attempt <= 20; attempt++)
        {
            cluster.Forget();
            var open = Make.Open(Victim, SessionNonce.Draw(cluster.Now, attempt));
            for (var to = 0; to < 4; to++) cluster.Submit(open, to);
            Assert.True(cluster.Pass(second, () => cluster.AnswerTo(open.Id) is not null, step));
            cluster.Pass(2 * TimeSpan.FromMilliseconds(milliseconds), step: step);
            if (cluster.AnswerTo(open.Id)!.Status != ReplyStatus.SessionOpened) continue;
            var request = Make.Request(1, cluster.AnswerTo(open.Id)!.Session.Value, Victim);
            for (var to = 0; to < 4; to++) cluster.Submit(request, to);
            Assert.True(cluster.Pass(second, () => cluster.AnswerTo(request.Id) is not null, step));
            if (cluster.AnswerTo(request.Id)!.Status == ReplyStatus.Executed) executed++;
            else TestContext.Current.TestOutputHelper?.WriteLine($"{cluster.AnswerTo(request.Id)}");
            cluster.Pass(second, step: step);
        }

        Assert.All(cluster.Members, static member => Assert.Equal(View.Initial, member.Replica.View)); // the primary was always a correct one
        Assert.Equal(20, executed);
    }
}
