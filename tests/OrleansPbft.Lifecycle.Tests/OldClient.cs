using System.Collections.Concurrent;
using OrleansPbft.Tests;
using Shops;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>A caller, subscriber and observer of version 1, which keeps running while the replicas get version 2.</summary>
internal static class OldClient
{
    public static async Task OutliveAsync(Func<Task> upgrade, IPbftClient session)
    {
        ConcurrentQueue<string> received = [];
        var type = ShopSilo.Versions[0].GetType(typeof(KioskClient).FullName!)!;
        var old = Activator.CreateInstance(type, session, (Action<string>)received.Enqueue);
        var redeemAsOld = type.GetMethod(nameof(KioskClient.RedeemAsync))!.CreateDelegate<Func<int, Task<int>>>(old);
        var redeemAsNew = new KioskClient(session, received.Enqueue).RedeemAsync;
        await type.GetMethod(nameof(KioskClient.ListenAsync))!.CreateDelegate<Func<Task>>(old)();
        Assert.Equal(1, await redeemAsOld(1));

        await upgrade();

        Assert.Equal(11, await redeemAsOld(10));
        Assert.Equal(111, await redeemAsNew(100));
        foreach (var repeat in new[] { redeemAsOld, redeemAsNew })
            Assert.Equal((1, 11, 111), (await repeat(1), await repeat(10), await repeat(100)));
        string[] expected = ["item 1", "item 11", "item 111", "observed 1", "observed 11", "observed 111"];
        await Poll.UntilNoneAsync(() =>
            Task.FromResult(
                received.Order(StringComparer.Ordinal).SequenceEqual(expected)
                    ? null
                    : $"The old client has received: {string.Join(", ", received)}"
            )
        );
        GC.KeepAlive(old); // a client holds its observers weakly
    }
}
