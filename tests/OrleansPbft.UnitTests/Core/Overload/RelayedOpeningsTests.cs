namespace OrleansPbft.Core.Tests;

/// <summary>All clients are correct, and so is the primary. One backup is faulty: it kept requests that once opened sessions, and forwards them, as a backup may.</summary>
public sealed class RelayedOpeningsTests
{
    private const int Victim = 1;
    private const int Liar = 3;

    /// <summary>A faulty primary can keep new clients out while it leads. If clients are listed, it needs openings of more than an eighth of <c>SessionsMax</c>
    /// clients (evidence.md, Open). A faulty backup must not be able to do so, whatever the primary is, because that would last for ever.</summary>
    /// <param name="isFaulty">True if the backup does so. False is the control.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_can_use_the_session_it_opens_under_a_correct_primary(bool isFaulty)
    {
        var step = TimeSpan.FromMilliseconds(1);
        var second = TimeSpan.FromSeconds(1);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };

        // 1. Long ago 14 clients used 12 sessions each, one after another, and the victim used two. Since then, as many other clients came as there is room for.
        var old = Enumerable.Range(2, 14).SelectMany(static client => Enumerable.Range(1, 12).Select(nonce => Make.Open(client, nonce))).ToArray();
        Request[] oldOfVictim = [Make.Open(Victim, nonce: 1), Make.Open(Victim, nonce: 2)];
        cluster.OpenAndUse([.. oldOfVictim, .. old]);
        cluster.OpenAndUse([.. Enumerable.Range(1001, cluster[0].Options.SessionsMax).Select(static client => Make.Open(client))]);
        Assert.Equal(cluster[0].Options.SessionsMax, cluster[0].State.Sessions);

        // 2. The faulty backup forwards the old openings to the primary, once.
        foreach (var open in isFaulty ? old : []) cluster.Submit(open, to: 0);
        cluster.Pass(second, step: step);

        // 3. The victim opens a session. When the faulty backup sees the proposal, it forwards one of the victim's two old openings, in turn: one message.
        var passedOn = 0;
        cluster.Loses = (_, to, input) =>
        {
            if (isFaulty && to == Liar && input.Kind == InputKind.PrePrepare
                && input.PrePrepare.Batch.Requests.Any(r => r.Id.Client == Make.Client(Victim) && r.OpensSession && !oldOfVictim.Contains(r)))
            {
                cluster.Submit(oldOfVictim[passedOn++ % 2], to: 0);
            }

            return false;
        };
        var executed = 0;
        for (var attempt = 1; attempt <= 20; attempt++)
        {
            cluster.Forget();
            var open = Make.Open(Victim, nonce: 1000 + attempt);
            for (var to = 0; to < 4; to++) cluster.Submit(open, to);
            Assert.True(cluster.Pass(second, () => cluster.AnswerTo(open.Id) is not null, step));
            var request = Make.Request(1, cluster.AnswerTo(open.Id)!.Session.Value, Victim);
            for (var to = 0; to < 4; to++) cluster.Submit(request, to);
            Assert.True(cluster.Pass(second, () => cluster.AnswerTo(request.Id) is not null, step));
            if (cluster.AnswerTo(request.Id)!.Status == ReplyStatus.Executed) executed++;
            cluster.Pass(second, step: step);
        }

        Assert.All(cluster.Members, static member => Assert.Equal(View.Initial, member.Replica.View)); // the primary was always a correct one
        Assert.Equal(20, executed);
    }
}
