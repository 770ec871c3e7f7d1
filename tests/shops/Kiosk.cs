using Orleans.Streams;
using OrleansPbft;

namespace Shops;

public interface IVoucherWatcher : IGrainObserver
{
    Task OnRedeemed(Voucher total);
}

public interface IKiosk : IReplicatedGrain, IGrainWithStringKey
{
    Task Watch(IVoucherWatcher watcher);

    /// <summary>Returns the total of all vouchers, publishes it, and tells the observer.</summary>
    Task<Voucher> Redeem(Voucher voucher);
}

[AllowRead(GrainData.Events)]
public sealed class Kiosk : ReplicatedGrain, IKiosk
{
    public const string Name = "kiosk";

    private int _cents;
    private IVoucherWatcher? _watcher;

    public Task Watch(IVoucherWatcher watcher) => Task.FromResult(_watcher = watcher);

    public async Task<Voucher> Redeem(Voucher voucher)
    {
        var total = new Voucher(_cents += voucher.Cents);
        await this.GetStreamProvider("any").GetStream<Voucher>(Name, Key).OnNextAsync(total);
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
            .GetStream<Voucher>(Kiosk.Name, Kiosk.Name)
            .SubscribeAsync((total, _) => Note($"item {total.Cents}"), failure => Note($"{failure}"));
    }

    public async Task<int> RedeemAsync(int cents) =>
        (await _kiosk.WithCallId($"voucher {cents}").Redeem(new(cents))).Cents;

    public Task OnRedeemed(Voucher total) => Note($"observed {total.Cents}");

    private Task Note(string text)
    {
        received(text);
        return Task.CompletedTask;
    }
}
