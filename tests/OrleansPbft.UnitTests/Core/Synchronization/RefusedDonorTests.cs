namespace OrleansPbft.Core.Tests;

/// <summary>
/// The requests that a backup forwards for clients must not use up its allowance for fetching state from the primary.
/// Replica 0 of four is Byzantine, and no message of a correct replica is lost or late.
/// </summary>
[Trait("Category", "Long")]
public sealed class RefusedDonorTests
{
    private const int K = 128;
    private const int Burst = RequestPool.ForwardBurst;

    /// <summary>
    /// Replica 3 fetches the state at which view 1 begins. The Byzantine replica sends no chunks, and uses the fetch
    /// requests that it receives to time the attack.
    /// </summary>
    /// <param name="isFlooded">
    /// True if faulty clients send replica 3 as many requests as it may forward, just before it asks for chunks again.
    /// </param>
    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void A_replica_gets_the_state_while_clients_flood_it(bool isFlooded)
    {
        var cluster = DonorOrderTests.WithReplicasBehind(firstBehind: 3);
        const int next = 2 * K;
        var asked = new int[4]; // how often the Byzantine replica was asked
        var flood = new Instant[4]; // when the faulty clients next flood each replica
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
        if (isFlooded)
            Flood(3, 0);
        foreach (var to in new[] { 2, 3 })
        {
            foreach (var what in new[] { "this", "that" })
                cluster.Give(to, Input.Of(Make.PrePrepare(next + 1, Make.Request(next, operations: what))));
        }

        var request = Make.Request(next);
        var isAnswered = cluster.Pass(TimeSpan.FromMinutes(10), step: TimeSpan.FromMilliseconds(5), until: () =>
        {
            cluster.ForgetAll();
            if (cluster.Now.Microseconds / 5_000 % 200 == 0)
            {
                for (var i = 0; i < 4; i++)
                    cluster.Submit(request, i); // the client asks again
            }

            for (var to = 2; isFlooded && to < 4; to++)
            {
                if (cluster.Now < flood[to])
                    continue;
                flood[to] = Instant.Never;
                Flood(to, asked[to]);
            }

            return Enumerable.Range(1, 3).All(i => cluster[i].State.Answer(request, View.Initial, new(i)) is not null);
        });

        var took = cluster.Now.Since(start);
        Assert.True(isAnswered && took < TimeSpan.FromMinutes(1), $"{took}: {cluster}");

        void Flood(int to, int times)
        {
            for (var i = 0; i < Burst; i++)
                cluster.Submit(Make.Ping(client: 100 + i, session: times), to);
        }
    }
}
