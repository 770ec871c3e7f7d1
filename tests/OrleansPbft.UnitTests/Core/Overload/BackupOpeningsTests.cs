namespace OrleansPbft.Core.Tests;

/// <summary>All clients are correct, and so is the primary, which is never replaced. Each client sends one request about once a minute, and opens a session for it, as
/// <c>PbftClient</c> does after a minute without requests. One backup is faulty: it forwards openings of the last ten minutes to the primary, as a backup may.</summary>
public sealed class BackupOpeningsTests
{
    private const int Liar = 3;

    /// <summary>A replica can repeat a client's old request as often as it likes, and the answer may be large. A client that lacks the answer asks for it itself.</summary>
    [Fact]
    public void An_executed_request_is_answered_again_only_if_the_client_itself_asks()
    {
        var backup = new ReplicaUnderTest().WithSession();
        backup.Execute(Make.PrePrepare(2, Make.Request(1)));

        backup.Step(Input.Of(Make.Request(1), passedOnBy: new(Liar)));
        Assert.Empty(backup.Replies);
        Assert.Equal([IgnoreReason.Duplicate], backup.Ignored);
        backup.Step(Input.Of(Make.Request(1)));
        Assert.Single(backup.Replies);
    }

    /// <param name="sessionsMax">How many sessions there may be.</param>
    /// <param name="clients">How many clients there are. Each sends one request a minute.</param>
    /// <param name="isFaulty">True if the backup is faulty. False is the control.</param>
    [Theory]
    [Trait("Category", "Nightly")]
    [InlineData(256, 40, false)]
    [InlineData(256, 40, true)]
    public void Clients_that_ask_now_and_then_are_served(int sessionsMax, int clients, bool isFaulty)
    {
        var step = TimeSpan.FromMilliseconds(5);
        var cluster = new ClusterUnderTest(configure: o => o with { SessionsMax = sessionsMax, CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        var random = new Random(1);
        var said = Enumerable.Range(0, clients).Select(static _ => new List<Request>()).ToArray(); // what the faulty backup saw of each client
        var relayed = new HashSet<RequestId>();
        var lies = false;
        var report = new List<string>();
        cluster.Loses = (_, to, input) =>
        {
            if (to != Liar || input.Kind != InputKind.PrePrepare) return false;
            if (!input.PrePrepare.Batch.Requests.Any(r => r.OpensSession && !relayed.Contains(r.Id)) || !lies) return false;

            // It knows which sessions are unused, and in which order they end. For each it repeats another opening of the same client. That ends the next
            // one, and the last of them ends the new session. Before that, it repeats openings of other clients, so that enough sessions are unused.
            var sessions = cluster[Liar].State.SessionState.Map.LeavesAt(0, default).Cast<SessionImage>();
            var unused = sessions.Where(static one => one.Highest == 0).OrderBy(static one => one.LastUse).ToArray();
            var others = Enumerable.Range(0, clients).Where(client => !Array.Exists(unused, one => one.Client == Make.Client(client + 1)));
            var more = others.Select(client => said[client].FindLast(IsUseful)).OfType<Request>().Take(Math.Max(3, (sessionsMax / 8) + 3 - unused.Length));
            var again = unused.Select(one => said[(int)one.Client.Value - 1].FindLast(IsUseful)).OfType<Request>();
            foreach (var one in more.Concat(again).ToArray())
            {
                relayed.Add(one.Id);
                cluster.PassOn(one, Liar, to: 0);
            }

            bool IsUseful(Request r) => cluster[Liar].State.WouldOpen(r.Id) && !input.PrePrepare.Batch.Requests.Contains(r);
            return false;
        };

        for (var minute = 1; minute <= 25; minute++)
        {
            lies = isFaulty && minute > 10;
            var served = 0;
            for (var client = 0; client < clients; client++)
            {
                var began = cluster.Now;
                for (var attempt = 1; attempt <= 3; attempt++)
                {
                    if (!Run(client)) continue;
                    served++;
                    break;
                }

                cluster.ForgetAll();
                var rest = TimeSpan.FromMinutes(1) / clients - cluster.Now.Since(began);
                if (rest > TimeSpan.Zero) cluster.Pass(rest, step: rest / 2);
            }

            report.Add($"{minute}: {served}");
            foreach (var one in said) one.RemoveAll(r => !cluster[Liar].State.WouldOpen(r.Id) && AgeOf(r.Id.Number) > 10);
        }

        Assert.All(cluster.Members, static member => Assert.Equal(View.Initial, member.Replica.View));
        Assert.True(report.TrueForAll(line => line.EndsWith($" {clients}", StringComparison.Ordinal)), $"of {clients} clients were served in minute {string.Join(", ", report)}");

        long AgeOf(long nonce) => (cluster.Now.Microseconds / 60_000_000) - (nonce >> 37); // in minutes

        bool Run(int client)
        {
            cluster.ForgetAll();
            var open = Make.Open(client + 1, SessionNonce.Draw(cluster.Now, random.NextInt64()));
            said[client].Add(open);
            cluster.Submit(open, to: 0);
            Assert.True(cluster.Pass(TimeSpan.FromSeconds(2), () => cluster.AnswerTo(open.Id) is not null, step));
            cluster.Pass(2 * step, step: step); // to the client, and back
            if (cluster.AnswerTo(open.Id)!.Status != ReplyStatus.SessionOpened) return false;
            var request = Make.Request(1, cluster.AnswerTo(open.Id)!.Session.Value, client + 1);
            for (var to = 0; to < 4; to++) cluster.Submit(request, to);
            Assert.True(cluster.Pass(TimeSpan.FromSeconds(2), () => cluster.AnswerTo(request.Id) is not null, step));
            return cluster.AnswerTo(request.Id)!.Status == ReplyStatus.Executed;
        }
    }
}
