using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// Loads state that an earlier version of a grain has stored. Data that the new version would drop must be explicitly
/// marked as retired.
/// </summary>
public sealed class OldVersionTests
{
    private const string Line = """{"service":"ReplicatedGrains/5","key":"KEY","version":1,"json":JSON}""";

    private readonly ReplicatedGrainTester _grains = new(typeof(Wallet));

    private IWallet Wallet => _grains.GetGrain<IWallet>("w");

    [Fact]
    public async Task Exported_state_and_events_are_usable_in_another_tester()
    {
        await Wallet.Add(1);
        await Wallet.Add(2);
        var next = new ReplicatedGrainTester(typeof(Wallet));

        next.Import(_grains.Export());

        Assert.Equal(7, await next.GetGrain<IWallet>("w").Add(4));
        await using var events = next.WatchAsync<IWallet>(cancellationToken: TestContext.Current.CancellationToken)
            .GetAsyncEnumerator(TestContext.Current.CancellationToken);
        foreach (var euros in (int[])[1, 2, 4])
        {
            Assert.True(await events.MoveNextAsync());
            Assert.True(events.Current.TryGet<WalletEvent>(out var read));
            Assert.Equal(new Added(euros), read);
            Assert.False(events.Current.TryGet<Elsewhere.Added>(out _));
        }
    }

    [Fact]
    public async Task Retired_data_is_ignored_and_deleted_with_the_next_write()
    {
        _grains.Import(
            Entry("Wallet/w", """{"$fields":{"0":250,"1":3,"note":"old"},"coupons/":[1,1,0],"profile":{"a":1}}""")
                + Entry("~entry/Wallet/1/w/coupons/1/x", "1"),
            "*"
        );

        Assert.Equal(4, await Wallet.Add(1));

        Assert.Contains("""{"$fields":{"1":4}}""", _grains.Export());
        Assert.DoesNotContain("coupons/", _grains.Export());
    }

    [Theory]
    [InlineData("""{"$fields":{"2":1}}""", "name it in [Retired]")]
    [InlineData("""{"note/":[1,1,0]}""", "no longer has the collection 'note'")] // only the field is retired
    [InlineData("""{"points/":[1,1,0]}""", "no longer has the collection 'points'")]
    public void Unknown_data_that_is_not_retired_is_refused(string record, string problem) =>
        Assert.Contains(
            problem,
            Assert.Throws<InvalidDataException>(() => _grains.Import(Entry("Wallet/w", record))).Message
        );

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("\"euros\"", "\"pounds\"", "has a kept event Added that cannot be read: $ has no member 'pounds'")]
    [InlineData("\"Added\"", "\"Topped\"", "Topped, which is gone")]
    [InlineData("\"Added\"", "\"Spent\"", null)]
    public async Task Kept_events_must_stay_readable_or_be_retired(string now, string before, string? problem)
    {
        await Wallet.Add(1);

        var refusal = Record.Exception(() =>
            _grains.Import(_grains.Export().Replace(now, before, StringComparison.Ordinal))
        );

        Assert.Equal(problem is null, refusal is null);
        Assert.Contains(problem ?? "", refusal?.Message ?? "");
    }

    [Fact]
    public void A_bad_line_is_refused_with_its_number() =>
        Assert.StartsWith(
            "Line 2 cannot be imported.",
            Assert.Throws<InvalidDataException>(() => _grains.Import(Entry("Wallet/w", "{}") + "{}")).Message
        );

    [Fact]
    public void A_retired_name_cannot_be_used_again() =>
        Assert.Contains(
            "has the member cents, and also retires",
            Codecs.For(typeof(Reused).Assembly).Of<Reused>().Problem
        );

    private static string Entry(string key, string json) =>
        Line.Replace("KEY", key, StringComparison.Ordinal).Replace("JSON", json, StringComparison.Ordinal) + "\n";

    [Retired("_cents")]
    private sealed record Reused(long Cents);

    private static class Elsewhere
    {
        public sealed record Added(int Euros);
    }
}

public abstract record WalletEvent;

public sealed record Added(int Euros) : WalletEvent;

public interface IWallet : IReplicatedGrain, IGrainWithStringKey
{
    Task<int> Add(int euros);
}

[AllowRead(GrainData.Events)]
[Retired(0)]
[Retired("_note")]
[RetiredState("coupons")]
[RetiredState("profile")]
[RetiredEvent("Spent")]
[RetiredEvent("Euros")] // no clash with the field
public sealed class Wallet : ReplicatedGrain, IWallet
{
    [Id(1)]
    private int _euros;

    public Task<int> Add(int euros)
    {
        Publish(new Added(euros));
        return Task.FromResult(_euros += euros);
    }
}
