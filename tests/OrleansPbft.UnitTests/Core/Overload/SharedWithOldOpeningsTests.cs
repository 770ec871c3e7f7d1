namespace OrleansPbft.Core.Tests;

/// <summary>All clients are correct. Ten of them keep the cluster busy, and messages take 50 ms. One replica is faulty: it kept the requests
/// with which a client once opened sessions, and forwards them to the primary. There they take the client's turns and its share.</summary>
public sealed class SharedWithOldOpeningsTests
{
    private const int Victim = 1;
    private const int Others = 10;
    private const int Liar = 3;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(25);

    /// <param name="past">How many sessions the victim once opened.</param>
    [Theory]
    [InlineData(0)] // control
    [InlineData(300)]
    [InlineData(1500)]
    public void A_client_can_open_a_session_and_use_it(int past)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = 2 * Step };

        // 1. As always after a while, there is no room left for sessions. None of the victim's old ones is among them.
        var max = cluster[0].Options.SessionsMax;
        for (var client = 2; client <= 1 + Others; client++) cluster.Submit(Make.Open(client), to: 0);
        for (var client = 1001; client <= 1000 + max - Others; client++) cluster.Submit(Make.Open(client), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(3), () => cluster[1].State.Sessions == max, Step));
        var others = new HonestClients(cluster, first: 2, Others);
        foreach (var reply in cluster.RepliesOf(1).Where(static r => r.Request.Client.Value > 1000).ToArray())
        {
            cluster.Submit(Make.Request(1, reply.Session.Value, (int)reply.Request.Client.Value), to: 0);
        }

        cluster.Pass(TimeSpan.FromSeconds(1), step: Step);
        cluster.Forget();
        others.Ask();
        cluster.Pass(TimeSpan.FromSeconds(1), others.AskAgain, Step); // now it is busy

        // 2. The faulty replica forwards up to 4,000 old openings a second. While it is the primary, it leaves the victim out.
        var longAgo = cluster.Now.Plus(-TimeSpan.FromMinutes(30));
        var old = Enumerable.Range(1, past).Select(i => Make.Open(Victim, SessionNonce.Draw(longAgo, i))).ToArray();
        var next = 0;
        cluster.Loses = (_, to, input) => past > 0 && to == Liar && input.Kind == InputKind.Request && input.Request.Id.Client == Make.Client(Victim);
        cluster.Pass(TimeSpan.FromSeconds(2), () => { Repeat(); return others.AskAgain(); }, Step);

        // 3. The victim opens a session and uses it, as ClientSession does. If the session is lost, it opens another.
        var began = cluster.Now;
        var (isServed, attempts, wakeAt) = (false, 0, Instant.Never);
        var effects = new List<ClientEffect>();
        var changes = new List<string>();
        var view = cluster[1].Replica.View;
        ClientSession? session = null;
        Request? said = null;
        cluster.Pass(TimeSpan.FromSeconds(600), () =>
        {
            var isFirst = cluster.Now.Microseconds / 25_000 % 2 == 0; // by turns
            if (!isFirst) Repeat();
            var replies = Enumerable.Range(0, 4).SelectMany(cluster.RepliesOf).Where(static r => r.Request.Client == Make.Client(Victim));
            foreach (var reply in replies.ToArray()) session?.OnReply(cluster.Now, reply, effects);
            Perform();
            if (session is null || session.IsLost)
            {
                session = new(Make.Client(Victim), new() { Cluster = new(4) }, SessionNonce.Draw(cluster.Now, ++attempts));
                said = Make.Open(Victim, session.Nonce);
                session.Open(cluster.Now, effects);
            }
            else if (session.CanBegin && said!.OpensSession)
            {
                said = Make.Request(1, session.Id.Value, Victim);
                session.Begin(cluster.Now, effects);
            }

            if (wakeAt <= cluster.Now)
            {
                wakeAt = Instant.Never;
                session.Tick(cluster.Now, effects);
            }

            Perform();
            if (isFirst) Repeat();
            if (cluster[1].Replica.View != view) changes.Add($"{view = cluster[1].Replica.View} at {cluster.Now.Since(began).TotalSeconds:0} s");
            foreach (var member in cluster.Members) member.Journal.Clear();
            return others.AskAgain() || isServed;
        }, Step);

        var waited = cluster.Now.Since(began);
        var outcome = $"{(isServed ? "" : "not ")}served after {waited.TotalSeconds:0} s, with {attempts} sessions; {string.Join(", ", changes)}";
        Assert.True(isServed && waited < TimeSpan.FromSeconds(60), outcome);

        void Repeat()
        {
            var primary = (int)(cluster[1].Replica.View.Number % 4);
            for (var i = 0; i < 100 && past > 0 && primary != Liar; i++) cluster.Submit(old[next++ % past], primary);
        }

        void Perform()
        {
            foreach (var effect in effects)
            {
                if (effect.Kind == ClientEffectKind.WakeAt && effect.At < wakeAt) wakeAt = effect.At;
                foreach (var to in effect.To) if (effect.Kind == ClientEffectKind.Send) cluster.Submit(said!, to.Index);
                isServed |= effect.Kind == ClientEffectKind.Complete && effect.Accepted!.Reply.Status == ReplyStatus.Executed;
            }

            effects.Clear();
        }
    }
}
