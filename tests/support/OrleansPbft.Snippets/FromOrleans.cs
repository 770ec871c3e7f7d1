// The code of docs/guides/from-orleans.md.
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Snippets.FromOrleans.Before
{
    [GenerateSerializer]
    public sealed class StockState
    {
        [Id(0)]
        public int Count { get; set; }

        [Id(1)]
        public DateTime Changed { get; set; }
    }
}

namespace Snippets.FromOrleans.After
{
    using StockState = Before.StockState;

    public interface IStock : IReplicatedGrain, IGrainWithStringKey // 1. the marker interface
    {
        Task<int> Add(int count);

        [ReadOnly]
        Task<int> Count(); // 2. optional: read without ordering
    }

    [AllowAnonymous] // 3. who may call
    public sealed class Stock([PersistentState("stock")] IPersistentState<StockState> stock) : ReplicatedGrain, IStock // 4. the base class
    {
        public async Task<int> Add(int count)
        {
            stock.State.Count += count;
            stock.State.Changed = DateTime.UtcNow; // 5. the build refuses the machine's clock
            await stock.WriteStateAsync();
            return stock.State.Count;
        }

        public Task<int> Count() => Task.FromResult(stock.State.Count);
    }
}
