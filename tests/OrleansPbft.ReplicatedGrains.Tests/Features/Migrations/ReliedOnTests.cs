using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

public interface ICustomer : IReplicatedGrain, IGrainWithStringKey
{
    Task Set(int value);

    Task Clear();

    [ReadOnly]
    Task<string> Describe();
}

/// <summary>What a grain has relied on is stored, so that a later version's activation and defaults reach only new grains.</summary>
public sealed class ReliedOnTests
{
    [Fact]
    public async Task An_upgrade_activates_no_existing_grain()
    {
        var old = new ReplicatedGrainTester(typeof(Wallet));
        await old.GetGrain<ICustomer>("old").Set(5000);

        var tester = Upgrade<WelcomingWallet>(old);

        Assert.Equal("5000 True", await DescribeAsync(tester, "old"));
        Assert.Equal("100 False", await DescribeAsync(tester, "new"));
    }

    [Fact]
    public async Task A_changed_default_reaches_only_new_grains()
    {
        var old = new ReplicatedGrainTester(typeof(TwoStates<Zero>));
        await old.GetGrain<ICustomer>("assigned").Set(0);
        await old.GetGrain<ICustomer>("other").Set(7);
        await DescribeAsync(old, "read");

        var tester = Upgrade<TwoStates<One>>(old);

        Assert.Equal("0 False 0", await DescribeAsync(tester, "assigned"));
        Assert.Equal("7 True 0", await DescribeAsync(tester, "other"));
        Assert.Equal("1 False 1", await DescribeAsync(tester, "read"));
    }

    [Fact]
    public async Task A_grain_outlasts_the_purge_of_all_that_it_has_written()
    {
        var old = new ReplicatedGrainTester(typeof(TwoStates<Zero>));
        await old.GetGrain<ICustomer>("a").Set(7);
        var tester = Upgrade<SecondState>(old);

        tester.RunScheduledWork();

        Assert.Equal("0", await DescribeAsync(tester, "a"));
        Assert.Equal("1", await DescribeAsync(tester, "new"));
    }

    [Fact]
    public async Task A_stored_default_does_not_keep_a_cleared_grain()
    {
        var tester = new ReplicatedGrainTester(typeof(TwoStates<Zero>));
        await tester.GetGrain<ICustomer>("a").Set(7);

        await tester.GetGrain<ICustomer>("a").Clear();

        Assert.DoesNotContain("Customer/a", tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_default_of_a_state_that_an_upgrade_has_added_cannot_change()
    {
        var old = new ReplicatedGrainTester(typeof(Wallet));
        await old.GetGrain<ICustomer>("a").Set(5);
        var added = Upgrade<TwoStates<Zero>>(old);
        await DescribeAsync(added, "a");

        var refusal = Assert.Throws<InvalidDataException>(() => Upgrade<TwoStates<One>>(added));

        Assert.Contains("is 0 in the values that were stored without it", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_migration_reads_the_default_and_the_former_key_of_a_member_that_a_quiet_grain_lacks()
    {
        var old = new ReplicatedGrainTester(typeof(Limits<Unnumbered>));
        await old.GetGrain<ICustomer>("a").Set(5);
        var added = Upgrade<Limits<Numbered>>(old);
        await DescribeAsync(added, "a");

        await added.GetGrain<ICustomer>("b").Set(6);

        var removals = Assert.Throws<InvalidDataException>(() =>
            new ReplicatedGrainTester(typeof(MigratedLimits)).Import(added.Export())
        );
        var tester = Upgrade<MigratedLimits>(added);

        Assert.Contains("have had its default (500)", removals.Message, StringComparison.Ordinal);
        Assert.Equal("6 of 500 6", await DescribeAsync(tester, "b"));
        Assert.Equal("5 of 500 5", await DescribeAsync(tester, "a"));
    }

    private static Task<string> DescribeAsync(ReplicatedGrainTester tester, string key) =>
        tester.GetGrain<ICustomer>(key).Describe();

    private static ReplicatedGrainTester Upgrade<TGrain>(ReplicatedGrainTester old) =>
        MigrationTests.Upgrade<TGrain>(old);

    internal interface IValue
    {
        int Value { get; set; }
    }

    internal sealed class Zero : IValue
    {
        public int Value { get; set; }
    }

    internal sealed class One : IValue
    {
        public int Value { get; set; } = 1;
    }

    internal sealed class Unnumbered : IValue
    {
        public int Value { get; set; }
    }

    internal sealed class Numbered : IValue
    {
        [Id(0)]
        public int Value { get; set; }

        [Id(1)]
        public int Limit { get; set; } = 500;
    }

    [Retired(0), Retired("Value"), Retired(1)]
    internal sealed class Summary
    {
        [Id(2)]
        public string Text { get; set; } = "";
    }

    internal sealed class Limits<T> : ReplicatedGrain<T>, ICustomer
        where T : class, IValue, new()
    {
        public Task Set(int value)
        {
            State.Value = value;
            return Task.CompletedTask;
        }

        public Task Clear() => ClearStateAsync();

        public Task<string> Describe() => Task.FromResult($"{State.Value}");
    }

    internal sealed class MigratedLimits : ReplicatedGrain<Summary>, ICustomer
    {
        public Task Set(int value) => Task.CompletedTask;

        public Task Clear() => ClearStateAsync();

        public Task<string> Describe() => Task.FromResult(State.Text);

        [Migration(1)]
        private void Summarize(
            [FromField(0, State = "state")] int value,
            [FromField(1, State = "state")] int limit,
            [FromField("Value", State = "state")] int byName = 0
        ) => State.Text = $"{value} of {limit} {byName}";
    }

    internal class Wallet([PersistentState("first")] IPersistentState<Zero> first) : ReplicatedGrain, ICustomer
    {
        public Task Set(int value)
        {
            first.State.Value = value;
            return Task.CompletedTask;
        }

        public Task Clear() => first.ClearStateAsync();

        public Task<string> Describe() => Task.FromResult($"{first.State.Value} {first.RecordExists}");
    }

    [RetiredState("first")]
    internal sealed class SecondState([PersistentState("second")] IPersistentState<One> second)
        : ReplicatedGrain,
            ICustomer
    {
        public Task Set(int value) => Task.CompletedTask;

        public Task Clear() => second.ClearStateAsync();

        public Task<string> Describe() => Task.FromResult($"{second.State.Value}");
    }

    internal sealed class WelcomingWallet([PersistentState("first")] IPersistentState<Zero> first) : Wallet(first)
    {
        public override Task OnActivateAsync(CancellationToken cancellationToken) => Set(100);
    }

    internal sealed class TwoStates<T>(
        [PersistentState("first")] IPersistentState<T> first,
        [PersistentState("second")] IPersistentState<T> second
    ) : ReplicatedGrain, ICustomer
        where T : IValue, new()
    {
        public Task Set(int value)
        {
            first.State.Value = value;
            return Task.CompletedTask;
        }

        public Task Clear() => first.ClearStateAsync();

        public Task<string> Describe() =>
            Task.FromResult($"{first.State.Value} {first.RecordExists} {second.State.Value}");
    }
}
