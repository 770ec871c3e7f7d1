namespace OrleansPbft.Core.Tests;

/// <summary>The queue of a correct leader is filled with requests that its replica has long forgotten.</summary>
public sealed class FullQueueTests
{
    private const int Others = 10;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(1);

    /// <summary>C-6, VC-10: a client that names sessions that do not exist keeps no other client out, and gets no primary suspected.</summary>
    [Theory]
    [Trait("Category", "Nightly")]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_that_names_unknown_sessions_does_not_keep_others_out(bool floods)
    {
        var cluster = new ClusterUnderTest(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = Step };
        var next = new int[2 + Others];
        var asked = new Instant[2 + Others];
        var longest = TimeSpan.Zero;
        for (var client = 2; client <= 1 + Others; client++) cluster.Submit(Make.Open(client), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[1].State.Sessions == Others, Step));
        cluster.Forget();
        for (var client = 2; client <= 1 + Others; client++) Ask(client);
        cluster.Pass(TimeSpan.FromSeconds(0.5), AskAgain, Step);
        var began = cluster.Now;
        var sent = 0;
        var ticks = 0;

        var isSuspected = cluster.Pass(
            TimeSpan.FromSeconds(20),
            () =>
            {
                if (floods && ++ticks % 10 == 0)
                {
                    for (var i = 0; i < 20; i++) cluster.Submit(Make.Request(1, session: 1_000_000 + ++sent), to: 0);
                }

                AskAgain();
                return cluster[1].Replica.View != View.Initial;
            },
            Step);

        Assert.False(
            isSuspected || longest > TimeSpan.FromSeconds(1),
            $"after {cluster.Now.Since(began)}: view {cluster[1].Replica.View}; longest wait of others {longest}; {cluster}");

        void Ask(int client)
        {
            asked[client] = cluster.Now;
            var request = Make.Request(++next[client], session: client - 1, client);
            for (var to = 0; to < (client == 2 ? 4 : 1); to++) cluster.Submit(request, to);
        }

        bool AskAgain()
        {
            for (var client = 2; client <= 1 + Others; client++) longest = cluster.Now.Since(asked[client]) > longest ? cluster.Now.Since(asked[client]) : longest;
            foreach (var reply in cluster.RepliesOf(1).ToArray())
            {
                if ((int)reply.Request.Client.Value is > 1 and <= 1 + Others and var client && reply.Request.Number == next[client]) Ask(client);
            }

            cluster.Forget();
            return false;
        }
    }
}
