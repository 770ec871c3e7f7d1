using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The first call finds no stored state, and services that nobody has made yet.</summary>
public sealed class FirstUseTests
{
    public interface IShop : IReplicatedGrain, IGrainWithStringKey
    {
        [ReadOnly]
        Task<string> Name();

        Task<bool> WasClerkMadeInCall();
    }

    [Fact]
    public async Task A_grain_that_was_never_written_can_be_read_although_its_members_are_null() =>
        Assert.Equal("not opened yet", await GetShop().Name());

    /// <summary>
    /// Only one replica in a process constructs the singleton. If the construction could fail the call, the replicas
    /// would diverge.
    /// </summary>
    [Fact]
    public async Task A_singleton_is_created_outside_of_the_call_that_first_needs_it() =>
        Assert.False(await GetShop().WasClerkMadeInCall());

    private static IShop GetShop() =>
        new ReplicatedGrainTester(
            new ServiceCollection().AddSingleton<Clerk>().BuildServiceProvider(),
            typeof(Shop)
        ).GetGrain<IShop>("a");

    [Trusted]
    public sealed class Clerk
    {
        public bool WasMadeInCall { get; } = ExecutionScope.Current is not null;
    }

    public sealed class ShopState
    {
        public string Name { get; set; } = null!;
    }

    public sealed class Shop(Clerk clerk) : ReplicatedGrain<ShopState>, IShop
    {
        public Task<string> Name() => Task.FromResult(State.Name ?? "not opened yet");

        public Task<bool> WasClerkMadeInCall() => Task.FromResult(clerk.WasMadeInCall);
    }
}
