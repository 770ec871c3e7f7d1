using System.Collections.Concurrent;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.ClientConsole.Tests.Bench;

public sealed class LoadGeneratorTests
{
    [Fact]
    public async Task Concurrent_callers_make_each_numbered_call_exactly_once()
    {
        ConcurrentBag<int> indexes = [];

        await LoadGenerator.RepeatAsync(callers: 8, calls: 1000, async index =>
        {
            await Task.Yield();
            indexes.Add((int)index);
        });

        Assert.Equal(Enumerable.Range(0, 1000), indexes.Order());
    }

    [Fact]
    public async Task One_failed_call_stops_all_callers_and_fails_the_run()
    {
        var never = new TaskCompletionSource().Task;

        var run = LoadGenerator.RunUntilAsync(callers: 4, never, static async caller =>
        {
            await Task.Yield();
            if (caller == 3)
                throw new IOException();
        });

        await Assert.ThrowsAsync<IOException>(() => run);
    }

    [Fact]
    public void A_measurement_has_the_rate_and_the_quantiles_of_its_calls()
    {
        var latencies = Enumerable.Range(1, 200).Reverse().Select(static seconds => TimeSpan.FromSeconds(seconds));

        Assert.Equal(
            new(Rate: 0.5, Median: 100, P99: 198, Slowest: 200) { Calls = 200 },
            Measurement.Of(latencies, TimeSpan.FromSeconds(400))
        );
    }
}
