namespace OrleansPbft.Core.Tests;

/// <summary>C-5: an opening that is replaced again and again must not stay its client's oldest request. The request behind it would never be hurried, and nobody blamed.</summary>
public sealed class ShieldingOpeningTests
{
    private const int Victim = BlockedOpeningsTests.Victim;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_request_behind_a_replaced_opening_is_not_censored(bool replaces)
    {
        var cluster = BlockedOpeningsTests.WithFewSessions();
        var (censored, served) = (Session(1), Session(2));
        var others = BlockedOpeningsTests.IgnoreVictim(cluster);
        var start = cluster.Now;

        // One opening of the victim for every five seconds, which only the primary has. It uses each nine minutes later.
        var used = 0;
        Request NextOpening() => Make.Open(Victim, SessionNonce.Draw(start.Plus(TimeSpan.FromSeconds(-540 + (5 * ++used))), 100 + used));

        var request = Make.Request(2, censored, Victim);
        var number = 1;
        cluster.SubmitToBackups(NextOpening());
        for (var i = 1; i < 10_000 && cluster[1].Replica.View == View.Initial; i++)
        {
            if (i % 100 == 10) cluster.Submit(request); // repeated to all replicas
            if (i % 90 == 20) cluster.Give(0, Input.Of(Make.Request(++number, served, Victim))); // its other session is served
            if (replaces && i % 1000 == 900) cluster.Give(0, Input.Of(NextOpening())); // opens a session: now the held opening would be refused
            if (replaces && i % 1000 == 950) cluster.SubmitToBackups(NextOpening()); // takes its place
            Assert.DoesNotContain(cluster.RepliesOf(1), reply => reply.Request == request.Id);
            others.AskAgain();
            cluster.Pass(Step, step: Step);
            foreach (var member in cluster.Members) member.Journal.Clear();
        }

        Assert.True(cluster[1].Replica.View > View.Initial, $"censored for {cluster.Now.Since(start)}: {cluster}");

        long Session(int nonce)
        {
            var session = cluster.Open(Victim, Step, SessionNonce.Draw(cluster.Now, nonce));
            cluster.Submit(Make.Request(1, session, Victim), to: 0);
            cluster.Pass(10 * Step, step: Step);
            return session;
        }
    }
}
