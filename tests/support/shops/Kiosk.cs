using Orleans.Streams;
using OrleansPbft;

namespace Shops;

public interface IVoucherWatcher : IGrainObserver
{
    Task OnRedeemed(Takings total);
}

public interface IKiosk : IReplicatedGrain, IGrainWithStringKey
{
    Task Watch(IVoucherWatcher watcher);

    /// <summary>Returns the total of all vouchers, publishes it, and tells the observer.</summary>
    Task<Takings> Redeem(Voucher voucher);
}

[AllowRead(GrainData.Events)]
public sealed class Kiosk : ReplicatedGrain, IKiosk
{
    public const string Name = "kiosk";

    private int _cents;
    private IVoucherWatcher? _watcher;

    public Task Watch(IVoucherWatcher watcher) => Task.FromResult(_watcher = watcher);

    public async Task<Takings> Redeem(Voucher voucher)
    {
        var total = new Takings(_cents += voucher.Cents);
        await this.GetStreamProvider("any").GetStream<Takings>(Name, Key).OnNextAsync(total);
        await _watcher!.OnRedeemed(total);
        return total;
    }
}

/// <summary>A client with this version's types. Its own signatures have none of them, so a test can use either version.</summary>
public sealed class KioskClient(IPbftClient client, Action<string> received) : IVoucherWatcher
{
    private readonly IKiosk _kiosk = client.GetGrain<IKiosk>(Kiosk.Name);

    public async Task ListenAsync()
    {
        await _kiosk.Watch(client.GetGrainFactory().CreateObjectReference<IVoucherWatcher>(this));
        await client
            .GetStreamProvider()
            .GetStream<Takings>(Kiosk.Name, Kiosk.Name)
            .SubscribeAsync((total, _) => Note($"item {total.Cents}"), failure => Note($"{failure}"));
    }

    public async Task<int> RedeemAsync(int cents) =>
        (await _kiosk.WithCallId($"voucher {cents}").Redeem(new(cents))).Cents;

    public Task OnRedeemed(Takings total) => Note($"observed {total.Cents}");

    private Task Note(string text)
    {
        received(text);
        return Task.CompletedTask;
    }
}
