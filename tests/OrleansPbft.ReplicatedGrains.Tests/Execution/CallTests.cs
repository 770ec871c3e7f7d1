using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What a grain's developer may expect. Two replicas execute each call, and must agree.</summary>
public sealed class CallTests
{
    private readonly ReplicatedGrainTester _grains = new(
        new ServiceCollection().AddSingleton(new Fees(0)).BuildServiceProvider(),
        typeof(Account)
    );

    private IAccount Alice => _grains.GetGrain<IAccount>("alice");

    private IAccount Bob => _grains.GetGrain<IAccount>("bob");

    [Fact]
    public async Task Each_grain_has_its_own_state()
    {
        Assert.Equal(100, await Alice.Deposit(100));
        Assert.Equal(105, await Alice.Deposit(5));
        Assert.Equal(1, await Bob.Deposit(1));
        Assert.Equal((105, 1), (await Alice.Balance(), await Bob.Balance()));
    }

    [Fact]
    public async Task A_call_and_its_nested_calls_succeed_or_fail_together()
    {
        await Alice.Deposit(100);
        await Alice.Transfer("bob", 30);
        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => Alice.Transfer("bob", 1000).AsTask());

        Assert.Equal("alice is 930 cents short.", refusal.Message);
        Assert.Equal((70, 30), (await Alice.Balance(), await Bob.Balance()));
    }

    [Fact]
    public async Task A_nested_call_that_throws_is_rolled_back_alone_and_can_be_caught()
    {
        Assert.Equal("bob is 5 cents short.", await Alice.TryTransfer("bob", 5));

        Assert.Equal(
            (1, 0, 0),
            (await Alice.Balance(), await Bob.Balance(), await _grains.GetGrain<IAccount>("nobody").Balance())
        );
    }

    [Fact]
    public async Task Records_lists_enums_decimals_and_missing_values_round_trip()
    {
        var profile = new Profile("Ålice \"A\"", 12.50m, Colour.Green, ["x", "y"], new() { ["chess"] = 3 });
        Assert.Null(await Alice.Who());
        await Alice.Rename(profile, TestContext.Current.CancellationToken);

        var who = (await Alice.Who())!;
        Assert.Equal(profile with { Tags = who.Tags, Scores = who.Scores }, who);
        Assert.Equal(profile.Tags, who.Tags);
        Assert.Equal(profile.Scores, who.Scores);
    }

    [Fact]
    public async Task Time_caller_and_random_numbers_are_agreed()
    {
        _grains.Client = new(7);

        Assert.Matches("^0{31}7 at 2026-01-01T12:00:00.0000000\\+00:00, [0-9]+$", await Alice.Meet());
    }

    [Fact]
    public void A_cleared_state_takes_no_room()
    {
        var service = CreateService();

        Apply(service, """{"grain":"Account","key":"a","call":"Deposit","args":[1]}"""u8);
        Assert.Equal(["Account/a", "~schema/Account"], service.Values.Keys(""));
        Apply(service, """{"grain":"Account","key":"a","call":"Close","args":[]}"""u8);
        Assert.Equal("~schema/Account"u8, Assert.Single(service.State.Rows).KeySpan);
    }

    [Theory]
    [InlineData("""{"grain":"Accoun","key":"a","call":"Deposit","args":[1]}""", "There is no grain Accoun.")]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Steal","args":[1]}""",
        "The grain Account has no method Steal."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Deposit","args":[]}""",
        "Deposit(Int64 cents): Int64 takes 1 argument, but the call has 0."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Deposit","args":["one"]}""",
        "The method is Deposit(Int64 cents): Int64, and cents is not a valid Int64."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Deposit","args":[null]}""",
        "The method is Deposit(Int64 cents): Int64, and cents is null."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Transfer","args":[null,1]}""",
        "The method is Transfer(String to, Int64 cents), and to is null."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Rename","args":[{"Name":"x"}]}""",
        "The method is Rename(Profile profile), and profile has no member 'Name', only: name, limit,"
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Deposit","args":{"cents":1,"cents":2}}""",
        "The method is Deposit(Int64 cents): Int64, and cents is specified twice."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Rename","args":[{"name":"x","name":"y"}]}""",
        "The method is Rename(Profile profile), and profile has the member 'name' twice."
    )]
    [InlineData(
        """{"grain":"","key":"","call":"Exists","args":{"key":"Account","grain":"a"}}""",
        "Argument 1 of Exists is missing or malformed."
    )]
    [InlineData("""{"grain":"","key":"a","call":"Deposit","args":[]}""", "The call names no grain.")]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Deposit","args":[1],"type":"System.Object"}""",
        "The operation is not valid JSON for this service."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Deposit"}""",
        "The operation is not valid JSON for this service."
    )]
    [InlineData(
        """{"grain":"Account","key":"a","call":"Deposit","args":[1""",
        "The operation is not valid JSON for this service."
    )]
    public void A_wrong_call_gets_a_clear_error(string call, string error)
    {
        var refusal = Assert.Throws<OperationRejectedException>(() =>
            Apply(CreateService(), System.Text.Encoding.UTF8.GetBytes(call))
        );

        Assert.StartsWith(error, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Nested_calls_do_not_exhaust_the_stack()
    {
        byte[] deep =
        [
            .. """{"grain":"Account","key":"a","call":"Deposit","args":["""u8,
            .. Enumerable.Repeat((byte)'[', 200_000),
        ];

        Assert.Throws<OperationRejectedException>(() => Apply(CreateService(), deep));
    }

    private static ReplicatedGrainService CreateService() =>
        new(new([typeof(Account)], new ServiceCollection().AddSingleton(new Fees(0)).BuildServiceProvider()))
        {
            Options = new() { Cluster = new(4) },
        };

    private static void Apply(ReplicatedGrainService service, ReadOnlySpan<byte> call) =>
        service.Apply(call, new(new(1), new(1), new(1), 0, 0, FormatVersions.Newest));
}
