namespace OrleansPbft.Core.Tests;

/// <summary>A faulty primary censors a client. A few faulty clients fill the backups' room, so that no backup notices.</summary>
public sealed class CrowdedOutTests
{
    private const int Victim = 50;
    private const int Large = 256 << 10; // RequestBytesMax

    /// <summary>C-6, ADR 0015: there is always room for the first request of one more client. A primary that says Busy to a client whenever it asks is suspected.</summary>
    /// <param name="friends">Faulty clients. They fill half of the room in bytes, half of the rest, and so on. Eight do not fill it, nine do.</param>
    [Theory]
    [InlineData(7)] // control: there is room, and the censor is suspected
    [InlineData(9)]
    public void A_censor_is_suspected_even_if_faulty_clients_fill_the_backups(int friends)
    {
        var step = TimeSpan.FromMilliseconds(5);
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = step };
        Assert.Equal((64 << 20, Large), (cluster[1].Options.PendingBytesMax, cluster[1].Options.RequestBytesMax)); // defaults
        for (var client = 1; client <= friends; client++)
        {
            for (var nonce = 1; nonce <= 3; nonce++) cluster.Submit(Make.Open(client, nonce), to: 0);
        }

        cluster.Submit(Make.Open(Victim), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(2), () => cluster[1].State.Sessions == (3 * friends) + 1, step));
        var ids = cluster.RepliesOf(1).ToLookup(static reply => reply.Request.Client, static reply => reply.Session.Value);
        cluster.Forget();

        // 1. The primary hears neither the victim nor what backups forward of its friends. It gets that from the friends when it suits it.
        cluster.Loses = static (from, to, input) =>
            to == 0 && input.Kind == InputKind.Request && (input.Request.Id.Client == Make.Client(Victim) || (from > 0 && input.Request.Envelope.Length == Large));

        // 2. The primary is never idle, and always serves its friends.
        var next = new long[1 + friends];
        for (var client = 1; client <= friends; client++)
        {
            for (var i = 0; i < 30; i++) Ask(client);
        }

        cluster.Pass(TimeSpan.FromSeconds(0.3), AskAgain, step);

        // 3. The friends fill the backups' room.
        var rounds = 0;
        var filling = new List<Request>();
        Fill();

        // 4. The victim asks all replicas again and again, as clients do. Now and then the primary has the friends' requests executed, and they send more.
        var wanted = Make.Request(1, ids[Make.Client(Victim)].First(), Victim);
        var began = cluster.Now;
        for (var second = 0; second < 20 && !IsNoticed(); second++)
        {
            if (second is 0 or 1 or 3 or 7 or 15) cluster.Submit(wanted);
            if (second is 10)
            {
                for (var i = 0; i < 30 && cluster[1].Replica.Pending > 0; i++)
                {
                    foreach (var request in filling.Where(one => cluster[1].State.Answer(one, default, default) is null)) cluster.Submit(request, to: 0);
                    cluster.Pass(TimeSpan.FromMilliseconds(100), AskAgain, step);
                }

                Fill();
            }

            cluster.Pass(TimeSpan.FromSeconds(1), () => AskAgain() || IsNoticed(), step);
        }

        Assert.True(IsNoticed(), $"after {cluster.Now.Since(began)}: {cluster}; {cluster[1].Replica.Pending} wait");

        bool IsNoticed() => cluster[1].Replica.View != View.Initial || cluster[1].State.Answer(wanted, default, default) is not null;

        void Fill()
        {
            filling.Clear();
            for (var client = 1; client <= friends; client++)
            {
                var count = 1 << Math.Max(0, 8 - client);
                for (var i = 0; i < count; i++)
                {
                    var id = Make.Id((64 * rounds) + (i % 64) + 1, ids[Make.Client(client)].ElementAt(1 + (i / 64)), client);
                    filling.Add(new(id, [new byte[1]], new byte[Large]));
                }
            }

            rounds++;
            foreach (var request in filling)
            {
                for (var to = 1; to < 4; to++) cluster.Submit(request, to);
            }

            cluster.Pass(2 * step, AskAgain, step);
        }

        void Ask(int client) => cluster.Submit(Make.Request(++next[client], ids[Make.Client(client)].First(), client), to: 0);

        bool AskAgain()
        {
            foreach (var reply in cluster.RepliesOf(1).ToArray())
            {
                if (reply is { Status: ReplyStatus.Executed } && reply.Request.Session.Value == ids[reply.Request.Client].First()) Ask((int)reply.Request.Client.Value);
            }

            foreach (var reply in cluster.RepliesOf(0).ToArray())
            {
                var client = (int)reply.Request.Client.Value;
                if (reply.Status != ReplyStatus.Busy || reply.Request.Session.Value != ids[reply.Request.Client].First()) continue;
                cluster.Submit(Make.Request(reply.Request.Number, reply.Request.Session.Value, client), to: 0);
            }

            cluster.ForgetAll(); // no restarts here
            return false;
        }
    }
}
