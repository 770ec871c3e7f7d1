namespace OrleansPbft.Core.Tests;

/// <summary>A faulty primary censors a client. Whenever the client asks all replicas, the backups have no room. They make some, but then
/// evict its request again for a faulty client that has one opening waiting.</summary>
public sealed class OpeningsCrowdTests
{
    private const int Victim = 1;
    private const int Opener = 2;
    private const int Friends = 16; // they hold 256 places each, with requests of 250 bytes
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>C-5, C-6, ADR 0015: a backup keeps a timer for each request that it admitted until the request is executed. It never evicts a
    /// client's only request for others.</summary>
    /// <param name="opens">True if the faulty client has an opening waiting when it asks. False is the control.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_censor_is_suspected_even_if_a_client_with_a_waiting_opening_wants_room(bool opens)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = Step };
        Assert.Equal(4096, cluster[1].Options.PendingMax); // by default
        cluster.Submit(Make.Open(Victim), to: 0);
        cluster.Pass(TimeSpan.FromSeconds(0.2), step: Step);
        var session = cluster.RepliesOf(1).Single(static reply => reply.Request.Client == Make.Client(Victim)).Session.Value;

        // 1. From now on the primary hears neither the victim's request nor what backups forward.
        var wanted = new Request(Make.Id(1, session, Victim), [new byte[1]], new byte[100_000]);
        cluster.Loses = (from, to, input) => to == 0 && input.Kind == InputKind.Request && (from > 0 || input.Request.Id == wanted.Id);

        // 2. The client asks the primary first, and then all replicas: after 1 s, 3 s, 7 s, 15 s, and every 8 s from then on, as ClientSession does.
        var began = cluster.Now;
        var (wait, next, fills, nonce) = (1.0, 1.0, 0L, 0L);
        while (!IsOver() && cluster.Now.Since(began) < TimeSpan.FromSeconds(120))
        {
            Pass(next - 0.1 - cluster.Now.Since(began).TotalSeconds);

            // 3. Just before that, a faulty client opens a session. Others fill the room with requests in sessions that do not exist. Nobody blames the primary for these.
            var opening = Make.Open(Opener, ++nonce);
            if (opens) cluster.SubmitToBackups(opening);
            for (var i = 0; i < 256; i++)
            {
                for (var friend = 0; friend < Friends; friend++) cluster.SubmitToBackups(Small(100 + friend, 1_000_000 + ++fills));
                if (i % 16 == 15) Pass(0.005);
            }

            for (var friend = 0; friend < 9; friend++) // to the last place
            {
                for (var i = 0; i < 256 >> friend; i++) cluster.SubmitToBackups(Small(200 + friend, 1_000_000 + ++fills));
            }

            Pass(0.01);
            cluster.Submit(wanted, to: 0);
            cluster.SubmitToBackups(wanted);
            Pass(0.01);

            // 4. The faulty client sends another request.
            cluster.SubmitToBackups(Small(Opener, 1_000_000 + ++fills));
            Pass(0.05);

            // 5. The primary has that client's opening executed in time.
            if (opens) cluster.Submit(opening, to: 0);
            wait = Math.Min(8, 2 * wait);
            next += wait;
        }

        Assert.True(IsOver(), $"after {cluster.Now.Since(began)}: {cluster}; {cluster[1].Replica.Pending} wait");

        bool IsOver() => cluster[1].Replica.View > View.Initial || cluster[1].State.Answer(wanted, default, default) is not null;

        static Request Small(int client, long session) => new(Make.Id(1, session, client), [new byte[1]], new byte[250]);

        void Pass(double seconds) => cluster.PassUnrecorded(seconds, Step);
    }
}
