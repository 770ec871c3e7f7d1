using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;

namespace Shops;

public sealed class ReceiptRoll([FromKeyedServices("receipts")] IReplicatedList<int> receipts)
    : ReplicatedGrain,
        IReceiptRoll
{
    public Task Print(int count)
    {
        for (var i = 0; i < count; i++)
            receipts.Add(receipts.Count);
        return Task.CompletedTask;
    }

    public Task<int[]> Numbers() => Task.FromResult(receipts.ToArray());
}
