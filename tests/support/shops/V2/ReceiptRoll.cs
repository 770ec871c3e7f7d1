using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;

namespace Shops;

[RetiredState("receipts")]
public sealed class ReceiptRoll([FromKeyedServices("printed")] IReplicatedList<int> printed)
    : ReplicatedGrain,
        IReceiptRoll
{
    public Task Print(int count)
    {
        for (var i = 0; i < count; i++)
            printed.Add(printed.Count);
        return Task.CompletedTask;
    }

    public Task<int[]> Numbers() => Task.FromResult(printed.ToArray());

    [Migration(1, PageSize = 2)]
    private Task MoveReceipts([FromState("receipts")] List<int> page)
    {
        page.ForEach(printed.Add);
        return GrainFactory.GetGrain<ITally>(Key).Add(page);
    }
}
