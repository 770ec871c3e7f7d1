namespace OrleansPbft.Core.Tests;

/// <summary>
/// A faulty primary censors a victim client. Colluding clients fill the backups' pools, so
/// that no backup would admit the victim's request and notice the censorship.
/// </summary>
[Trait("Category", "Long")]
public sealed class PoolEvictionTests
{
    private const int Victim = 50;
    private const int Large = 256 << 10; // MaxRequestBytes

    /// <summary>There is always room for the first request of one more client.</summary>
    /// <param name="colluders">
    /// Faulty clients. They fill half of the room in bytes, half of the rest, and so on. Eight do not fill it, nine do.
    /// </param>
    [Theory]
    [InlineData(7)] // control: there is room
    [InlineData(9, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void A_censored_request_executes_under_the_next_primary_even_if_faulty_clients_fill_the_backups(
        int colluders
    )
    {
        var step = TimeSpan.FromMilliseconds(5);
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                CheckpointInterval = 128,
                LogWindow = 256,
                MaxPendingBytes = 64 << 20,
            }
        )
        {
            Latency = step,
        };
        Assert.Equal((64 << 20, Large), (cluster[1].Options.MaxPendingBytes, cluster[1].Options.MaxRequestBytes));
        cluster.WarmUp(Victim, step);
        cluster.Forget();

        // 1. The primary ignores the victim, and the colluders' requests that backups forward.
        cluster.Loses = static (from, to, input) =>
            to == 0
            && input.Kind == InputKind.Request
            && (input.Request.Id.Client == Make.Client(Victim) || (from > 0 && input.Request.Envelope.Length == Large));

        // 2. The primary is never idle, and always serves its colluders.
        var next = new long[1 + colluders];
        for (var client = 1; client <= colluders; client++)
        {
            for (var i = 0; i < 30; i++)
                Ask(client);
        }

        cluster.Pass(TimeSpan.FromSeconds(0.3), AskAgain, step);

        // 3. The colluders fill the backups' room.
        var filling = new List<Request>();
        Fill();

        // 4. The victim asks all replicas again and again, as clients do.
        var wanted = Make.Request(1, session: 1, Victim);
        var began = cluster.Now;
        for (var second = 0; second < 7 && !IsExecuted(); second++)
        {
            if (second is 0 or 1 or 3)
                cluster.Submit(wanted);
            cluster.Pass(TimeSpan.FromSeconds(1), () => AskAgain() || IsExecuted(), step);
        }

        Assert.True(IsExecuted(), $"after {cluster.Now.Since(began)}: {cluster}; {cluster[1].Replica.Pending} wait");
        Assert.Equal(new View(1), cluster[1].Replica.View);

        bool IsExecuted() => cluster[1].State.Answer(wanted, default, default) is not null;

        void Fill()
        {
            for (var client = 1; client <= colluders; client++)
            {
                var count = 1 << Math.Max(0, 8 - client);
                for (var i = 0; i < count; i++)
                {
                    var id = Make.Id((i % 64) + 1, session: 2 + (i / 64), client);
                    filling.Add(new(id, [new byte[1]], new byte[Large]));
                }
            }

            foreach (var request in filling)
            {
                for (var to = 1; to < 4; to++)
                    cluster.Submit(request, to);
            }

            cluster.Pass(2 * step, AskAgain, step);
        }

        void Ask(int client) => cluster.Submit(Make.Request(++next[client], session: 1, client), to: 0);

        bool AskAgain()
        {
            foreach (var reply in cluster.RepliesOf(1).ToArray())
            {
                if (
                    reply is { Status: ReplyStatus.Executed }
                    && reply.Request.Session == Make.Session()
                    && reply.Request.Client != Make.Client(Victim)
                )
                    Ask((int)reply.Request.Client.Value);
            }

            foreach (var reply in cluster.RepliesOf(0).ToArray())
            {
                var client = (int)reply.Request.Client.Value;
                if (reply.Status != ReplyStatus.Busy || reply.Request.Session != Make.Session())
                    continue;
                cluster.Submit(Make.Request(reply.Request.Number, session: 1, client), to: 0);
            }

            cluster.ForgetAll(); // no restarts here
            return false;
        }
    }
}
