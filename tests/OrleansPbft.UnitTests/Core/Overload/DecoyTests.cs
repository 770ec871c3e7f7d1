namespace OrleansPbft.Core.Tests;

/// <summary>A faulty primary censors a client. Whenever the client asks all replicas, the backups have no room, and an old request of the
/// client waits there. So its new request is not its first.</summary>
public sealed class DecoyTests
{
    private const int Victim = 1;
    private const int Friends = 12; // they hold 2048, 1024, ..., 1 places
    private const int Old = 60;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>C-6, ADR 0015: there is always room for the first request of a client. A primary that does not order it is suspected.</summary>
    /// <param name="isReplayed">True if the primary first sends the backups an old opening of the client. False is the control.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_censor_is_suspected_even_if_it_repeats_old_openings_of_its_victim(bool isReplayed)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = Step };
        Assert.Equal(4096, cluster[1].Options.PendingMax); // by default

        // 1. Long ago the client used a few sessions, which other clients have ended since. Now it uses one.
        var old = new Queue<Request>(Enumerable.Range(1, Old).Select(static nonce => Make.Open(Victim, nonce)));
        foreach (var open in old) cluster.Submit(open, to: 0);
        Pass(0.1);
        for (var client = 1000; client < 2100; client++) cluster.Submit(Make.Open(client), to: 0);
        cluster.Pass(TimeSpan.FromSeconds(0.2), step: Step);
        foreach (var reply in cluster.RepliesOf(0).ToArray()) cluster.Submit(Make.Request(1, reply.Session.Value, (int)reply.Request.Client.Value), to: 0);
        Pass(0.2);
        Assert.All(old, open => Assert.Null(cluster[1].State.Answer(open, default, default)));
        cluster.Submit(Make.Open(Victim, nonce: 100), to: 0);
        cluster.Pass(TimeSpan.FromSeconds(0.1), step: Step);
        var session = cluster.RepliesOf(1).Single(static reply => reply.Request.Client == Make.Client(Victim)).Session.Value;
        cluster.Submit(Make.Request(1, session, Victim), to: 0);
        Pass(0.1);

        // 2. From now on the primary hears neither the client's requests nor what backups forward.
        var wanted = Make.Request(2, session, Victim);
        cluster.Loses = (from, to, input) => to == 0 && input.Kind == InputKind.Request && (from > 0 || input.Request.Id == wanted.Id);

        // 3. The client asks the primary first, and then all replicas: after 1 s, 3 s, 7 s, 15 s, and every 8 s from then on, as ClientSession does.
        var began = cluster.Now;
        var (wait, next, fills) = (1.0, 1.0, 0L);
        while (!IsOver() && cluster.Now.Since(began) < TimeSpan.FromSeconds(400))
        {
            Pass(next - 0.2 - cluster.Now.Since(began).TotalSeconds);

            // 4. Just before that, a few faulty clients fill the backups' room with requests in sessions that do not exist. Nobody blames the primary for these.
            for (var friend = 0; friend < Friends; friend++)
            {
                for (var i = 0; i < 2048 >> friend; i++)
                {
                    cluster.SubmitToBackups(Make.Request(1, 1_000_000 + ++fills, 10 + friend));
                    if (i % 256 == 255) Pass(0.005);
                }
            }

            Pass(0.01);
            var replayed = isReplayed ? old.Dequeue() : null;
            if (replayed is not null) cluster.SubmitToBackups(replayed);
            Pass(next - cluster.Now.Since(began).TotalSeconds);
            cluster.Submit(wanted, to: 0);
            cluster.SubmitToBackups(wanted);
            Pass(0.1);

            // 5. The primary has the old opening executed in time.
            if (replayed is not null)
            {
                cluster.Submit(replayed, to: 0);
                old.Enqueue(replayed);
            }

            wait = Math.Min(8, 2 * wait);
            next += wait;
        }

        Assert.True(IsOver(), $"after {cluster.Now.Since(began)}: {cluster}; {cluster[1].Replica.Pending} wait");

        bool IsOver() => cluster[1].Replica.View > View.Initial || cluster[1].State.Answer(wanted, default, default) is not null;

        void Pass(double seconds) => cluster.PassUnrecorded(seconds, Step);
    }
}
