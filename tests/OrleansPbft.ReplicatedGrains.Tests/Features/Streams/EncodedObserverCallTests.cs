using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization.Invocation;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class EncodedObserverCallTests
{
    [Fact]
    public void A_forged_call_reaches_no_interface_but_those_of_observers()
    {
        using var services = new ServiceCollection().BuildServiceProvider();
        var method = GrainMethod.Of(typeof(ILocalCache).GetMethod(nameof(ILocalCache.Clear))!);
        using var forged = new EncodedObserverCall(
            services,
            new("", ObserverCalls.NameOf(typeof(ILocalCache)), [], []),
            method
        );

        Assert.Throws<PbftResultUnreadableException>(() => forged.SetTarget(new Target()));
    }

    private interface ILocalCache
    {
        Task Clear();
    }

    private sealed class Target : ILocalCache, ITargetHolder
    {
        public Task Clear() => Task.CompletedTask;

        public object GetTarget() => this;

        public object? GetComponent(Type componentType) => null;
    }
}
