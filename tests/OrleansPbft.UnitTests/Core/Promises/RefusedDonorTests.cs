namespace OrleansPbft.Core.Tests;

/// <summary>ST-1, N-8: openings that clients send to a backup, and that it passes on, must not use up what it may fetch from the primary. n = 4; 0 lies,
/// and no message of a correct replica is lost or late.</summary>
public sealed class RefusedDonorTests
{
    private const int K = 128;
    private const int Openings = 16; // as many as the primary takes from a backup in a status interval

    /// <summary>Only 1 and the liar, 0, have the state at which view 1 begins, as in <see cref="DonorOrderTests"/>. 2 and 3 fetch it. The liar gives nothing,
    /// and sees when it is asked.</summary>
    /// <param name="isFlooded">True if 32 of 128 faulty clients each send an opening to 2 or 3 just before these ask again.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_cluster_continues_while_clients_open_sessions(bool isFlooded)
    {
        var cluster = DonorOrderTests.WithBaseAtReplica1();
        const int next = 2 * K;
        var asked = new int[4]; // how often the liar was asked
        var flood = new Instant[4]; // when the next openings are sent, by what the liar sees
        Array.Fill(flood, Instant.Never);
        var start = cluster.Now;
        cluster.Loses = (from, to, input) =>
        {
            if (input.Kind == InputKind.FetchChunks && to == 0)
            {
                var wait = TimeSpan.FromSeconds(1 << Math.Min(asked[from]++, 4));
                flood[from] = cluster.Now.Plus(wait - TimeSpan.FromMilliseconds(20));
            }

            return from == 0 && to != 0 && input.Kind != InputKind.ViewChange;
        };
        cluster.Delay = static (from, to) => TimeSpan.FromMilliseconds(from >= 0 && from != to ? 5 : 0);
        if (isFlooded) for (var to = 2; to < 4; to++) Flood(to, 0);
        foreach (var to in new[] { 2, 3 })
        {
            foreach (var what in new[] { "this", "that" }) cluster.Give(to, Input.Of(Make.PrePrepare(2 * K, Make.Request(next, operations: what))));
        }

        var request = Make.Request(next);
        var isAnswered = cluster.Pass(TimeSpan.FromMinutes(10), step: TimeSpan.FromMilliseconds(5), until: () =>
        {
            cluster.ForgetAll();
            if (cluster.Now.Microseconds / 5_000 % 200 == 0)
            {
                for (var i = 0; i < 4; i++) cluster.Submit(request, i); // the client asks again
            }

            for (var to = 2; isFlooded && to < 4; to++)
            {
                if (cluster.Now < flood[to]) continue;
                flood[to] = Instant.Never;
                Flood(to, asked[to]);
            }

            return Enumerable.Range(1, 3).Count(i => cluster[i].State.Answer(request, View.Initial, new(i)) is not null) >= 2;
        });

        var took = cluster.Now.Since(start);
        Assert.True(isAnswered && took < TimeSpan.FromMinutes(1), $"{took}: {cluster}");

        // 64 clients for each replica take turns, 16 at a time. Each replaces its opening by one that was drawn a minute or more nearer to now.
        void Flood(int to, int times)
        {
            var ahead = Math.Max(0, 10 - (times / 4 * 5));
            for (var i = 0; i < Openings; i++)
            {
                var nonce = SessionNonce.Draw(cluster.Now.Plus(TimeSpan.FromMinutes(ahead)), 1000 + times);
                cluster.Submit(Make.Open((100 * to) + (times % 4 * Openings) + i, nonce), to);
            }
        }
    }
}
