using System.Text.Json;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>Reads the states of all assets, and fails unless their owners add up.</summary>
internal static class StateLoad
{
    public static async Task<Measurement> RunAsync(PbftClient client, Workload workload)
    {
        var (owners, sum) = (workload.Keys / AssetLoad.PageSize, 0L);
        var measurement = await (
            workload.Callers == 1
                ? LoadGenerator.RepeatAsync(1, 1, ReadPagesAsync)
                : LoadGenerator.RepeatAsync(workload.Callers, workload.Keys, ReadOneAsync)
        );
        return sum != AssetLoad.PageSize * owners * (owners - 1) / 2
            ? throw new InvalidOperationException($"The owners of the assets add up to {sum}.")
            : measurement with
            {
                Rate = workload.Callers == 1 ? measurement.Rate * workload.Keys : measurement.Rate,
            };

        async Task ReadPagesAsync(long _)
        {
            string? after = null;
            do
            {
                var page = await client.ListStatesAsync<IAsset>(after, limit: 1000);
                sum += page.Grains.Sum(static grain => OwnerIn(grain.State));
                after = page.Next;
            } while (after is not null);
        }

        async Task ReadOneAsync(long key) =>
            Interlocked.Add(ref sum, OwnerIn((await client.GetStateAsync<IAsset>($"{key}"))!.Value));
    }

    private static long OwnerIn(JsonElement state) => state.GetProperty("$fields").GetProperty("owner").GetInt64();
}
