// The code of docs/guides/state.md.
using Orleans.Streams;
using OrleansPbft;

namespace Snippets.GrainValues;

public interface ITill : IReplicatedGrain, IGrainWithStringKey
{
    Task Add(long cents);
}

public sealed class Till : ReplicatedGrain, ITill
{
    private long _cents;

    private decimal Euros => _cents / 100m;
    private IStreamProvider Streams => this.GetStreamProvider("orders");

    public Task Add(long cents)
    {
        _cents += cents;
        return Streams.GetStream<decimal>("totals", Key).OnNextAsync(Euros);
    }
}
