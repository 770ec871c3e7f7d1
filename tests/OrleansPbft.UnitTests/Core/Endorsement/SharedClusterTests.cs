namespace OrleansPbft.Core.Tests;

/// <summary>What clients get beside each other (ADR 0081), from four whole nodes on a virtual clock.</summary>
[Trait("Category", "Long")]
public sealed class SharedClusterTests : DraftTestBase
{
    private static readonly Load Light = new(Milliseconds: 1, Calls: 1, Pause: 100);

    [Theory]
    [InlineData(40)]
    [InlineData(200)]
    public void A_busy_client_keeps_its_rate_beside_a_light_client(int milliseconds)
    {
        var busy = new Load(milliseconds, Calls: 10);

        var beside = Run(busy, Light);

        Assert.InRange(beside[0].Rate / Run(busy)[0].Rate, 0.85, 1.05);
        Assert.InRange(beside[1].Median / beside[0].Median, 0, 1.05);
    }

    [Theory]
    [InlineData(100, 100)]
    [InlineData(200, 40)]
    [InlineData(900, 40)]
    [InlineData(200, 1, Traits = ["Category", "Nightly"])]
    public void Two_busy_clients_get_about_half_each_however_long_their_calls_take(int first, int second)
    {
        Load[] loads = [new(first, Calls: 30), new(second, Calls: 4)];

        var beside = Run(loads);

        Assert.All(loads.Zip(beside), static pair =>
            Assert.InRange(pair.Second.Rate / Run(pair.First)[0].Rate, 0.4, 0.65)
        );
    }

    [Fact]
    public void A_client_with_long_calls_yields_even_to_a_light_client()
    {
        var beside = Run(new(Milliseconds: 900, Calls: 1), Light);

        Assert.InRange(beside[0].Rate * 0.9, 0.3, 0.5);
        Assert.InRange(beside[1].Rate / Run(Light)[0].Rate, 0.5, 1);
    }

    /// <summary>Returns each client's requests a second and median latency, after the bursts are used up.</summary>
    private static (double Rate, TimeSpan Median)[] Run(params Load[] loads)
    {
        var (warmUp, measured) = loads.Length == 1 ? (1, 4) : (8, 28); // a lone client has an even pace
        using var cluster = NewCluster(seed: 4);
        cluster.TimingOf = (_, client) =>
            new(TimeSpan.FromMilliseconds(loads[client].Milliseconds), Calls: loads[client].Calls);
        var latencies = Array.ConvertAll(loads, static _ => new List<TimeSpan>());
        for (var client = 0; client < loads.Length; client++)
            Call(client);
        var start = PassWholeTurns(warmUp);
        Array.ForEach(latencies, static list => list.Clear());
        var period = PassWholeTurns(measured).Since(start);
        return Array.ConvertAll(latencies, list =>
            (list.Count / period.TotalSeconds, list.Order().ElementAt(list.Count / 2))
        );

        // Ends with an answer to the first client, whose turns are so long that a part of one would distort the rates.
        Instant PassWholeTurns(int seconds)
        {
            cluster.Pass(TimeSpan.FromSeconds(seconds));
            var (answers, deadline) = (latencies[0].Count, cluster.Time.Now.Plus(TimeLimits.Client));
            while (latencies[0].Count == answers)
                Assert.True(cluster.Time.RunNext(deadline), "The first client starves.");
            return cluster.Time.Now;
        }

        void Call(int client)
        {
            var began = cluster.Time.Now;
            cluster.Call(client, _ =>
            {
                latencies[client].Add(cluster.Time.Now.Since(began));
                cluster.Time.After(TimeSpan.FromMilliseconds(loads[client].Pause), () => Call(client));
            });
        }
    }

    /// <summary>A client with one request at a time, and a pause in milliseconds after each answer.</summary>
    private sealed record Load(int Milliseconds, int Calls, int Pause = 0);
}
