using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.Reporting;

public interface IShop : IReplicatedGrain, IGrainWithIntegerKey
{
    /// <summary>Changes each entry of the shop's collection, and as many customers.</summary>
    Task Sell(int sales);
}

public interface ICustomer : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Buy(string item, int purchases);
}

public sealed class CustomerState
{
    public string LastItem { get; set; } = "";
    public int Purchases { get; set; }
}

[AllowRead(GrainData.Changes)]
public sealed class Shop([FromKeyedServices("sold")] IReplicatedDictionary<string, int> sold) : ReplicatedGrain, IShop
{
    public const int Items = 100;

    public async Task Sell(int sales)
    {
        for (var item = 0; item < Items; item++)
        {
            sold[$"item {item}"] = sales;
            await GrainFactory
                .GetGrain<ICustomer>((this.GetPrimaryKeyLong() * Items) + item)
                .Buy($"item {item}", sales);
        }
    }
}

[AllowRead(GrainData.Changes)]
public sealed class Customer : ReplicatedGrain<CustomerState>, ICustomer
{
    public async Task Buy(string item, int purchases)
    {
        State.LastItem = item;
        State.Purchases = purchases;
    }
}
