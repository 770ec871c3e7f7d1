using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft;

namespace Shops;

/// <summary>Version 2 moves its receipts into another collection, in pages.</summary>
public interface IReceiptRoll : IReplicatedGrain, IGrainWithStringKey
{
    Task Print(int count);

    [ReadOnly]
    Task<int[]> Numbers();
}

public interface ITally : IReplicatedGrain, IGrainWithStringKey
{
    Task Add(List<int> page);

    [ReadOnly]
    Task<int[]> Numbers();
}

/// <summary>Gets each page of a migration too, and so shows its progress while the migrated grain refuses calls.</summary>
public sealed class Tally([FromKeyedServices("numbers")] IReplicatedList<int> numbers) : ReplicatedGrain, ITally
{
    public Task Add(List<int> page)
    {
        page.ForEach(numbers.Add);
        return Task.CompletedTask;
    }

    public Task<int[]> Numbers() => Task.FromResult(numbers.ToArray());
}
