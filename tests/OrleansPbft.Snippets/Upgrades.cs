// The code of docs/guides/upgrades.md.
using Orleans.Concurrency;
using OrleansPbft;
using OrleansPbft.Testing;
using Xunit;

namespace Snippets.Upgrades;

public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task Deposit(decimal euros);

    [ReadOnly]
    Task<decimal> Balance();
}

public interface IConvertingAccount : IReplicatedGrain, IGrainWithStringKey
{
    Task<decimal> Deposit(decimal euros);
}

public sealed class ConvertingAccount : ReplicatedGrain, IConvertingAccount
{
    [Id(0)]
    private long _cents; // of version 1

    [Id(1)]
    private decimal? _euros; // null until this grain is next written

    private decimal Euros
    {
        get => _euros ?? _cents / 100m;
        set => (_euros, _cents) = (value, 0);
    }

    public Task<decimal> Deposit(decimal euros) => Task.FromResult(Euros += euros);
}

[Retired(0)] // _cents of version 1. Without an id: [Retired("_cents")]
public sealed class Account : ReplicatedGrain, IAccount
{
    [Id(1)]
    private decimal? _euros;

    public Task Deposit(decimal euros)
    {
        _euros = (_euros ?? 0) + euros;
        return Task.CompletedTask;
    }

    public Task<decimal> Balance() => Task.FromResult(_euros ?? 0);
}

public static class Examples
{
    public static void CheckSchema()
    {
        new ReplicatedGrainTester(typeof(Account)).CheckSchema("grains.schema");
    }

    public static async Task TestMigration(ReplicatedGrainTester grains)
    {
        File.WriteAllText("version-1.jsonl", grains.Export()); // once, in a test of version 1

        grains.Import(File.ReadAllText("version-1.jsonl")); // in the tests of version 2
        Assert.Equal(1.50m, await grains.GetGrain<IAccount>("alice").Balance());
    }
}
