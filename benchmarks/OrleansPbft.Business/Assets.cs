using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

public interface IAsset : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Sell(long owner, int price);
}

/// <summary>Makes many sales in one call, so that a million assets take minutes.</summary>
public interface IDealer : IReplicatedGrain, IGrainWithIntegerKey
{
    /// <summary>Sells a page of assets to the owner with this key, and the first of them a page of times.</summary>
    Task Supply(long owners);
}

[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.History)]
public sealed class Asset : ReplicatedGrain, IAsset
{
    [Indexed]
    public long Owner { get; private set; }

    public int Price { get; private set; }

    public async Task Sell(long owner, int price) => (Owner, Price) = (owner, price);
}

public sealed class Dealer : ReplicatedGrain, IDealer
{
    public async Task Supply(long owners)
    {
        var owner = this.GetPrimaryKeyLong();
        for (var sale = 0; sale < AssetLoad.PageSize; sale++)
        {
            await GrainFactory.GetGrain<IAsset>(owner + (sale * owners)).Sell(owner, price: 1);
            await GrainFactory.GetGrain<IAsset>(owner).Sell(owner, price: 2 + sale);
        }
    }
}

/// <summary>Creates assets, and reads pages that are spread evenly over all of them.</summary>
internal static class AssetLoad
{
    public const int PageSize = 50;

    public static Task<Measurement> RunAsync(PbftClient client, Workload workload)
    {
        var owners = workload.Keys / PageSize;
        if (workload.Kind == WorkloadKind.OpenAssets)
            return LoadGenerator.RepeatAsync(workload.Callers, owners, SupplyAsync);

        return LoadGenerator.RunForAsync(workload.Callers, workload.Duration, async _ =>
        {
            var owner = Random.Shared.NextInt64(owners);
            var count =
                workload.Kind == WorkloadKind.FindAssets
                    ? (
                        await client.FindKeysAsync<IAsset>(
                            new(nameof(Asset.Owner)),
                            ValueRange.Of(owner),
                            limit: PageSize
                        )
                    )
                        .Keys
                        .Count
                    : (await client.GetHistoryAsync<IAsset>($"{owner}", new() { Limit = PageSize })).Entries.Count;
            if (count != PageSize)
                throw new InvalidOperationException($"The page of {owner} has {count} items.");
        });

        async Task SupplyAsync(long owner)
        {
            await client.GetGrain<IDealer>(owner).Supply(owners);
            if ((owner + 1) % 2000 == 0)
                await Console.Error.WriteLineAsync($"{(owner + 1) * PageSize:N0} assets");
        }
    }
}
