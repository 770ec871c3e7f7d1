using OrleansPbft.Testing;
using static OrleansPbft.ReplicatedGrains.Tests.Indexes.AssetTester;

namespace OrleansPbft.ReplicatedGrains.Tests.Indexes;

public sealed class IndexTests
{
    private static readonly ValueRange Ann = ValueRange.Of("ann");

    private readonly ReplicatedGrainTester _tester = Start<IndexedAsset>();

    [Fact]
    public async Task Grains_are_found_by_value_prefix_and_range()
    {
        Assert.Equal("", await _tester.FindAsync(ValueRange.All));
        await StoreAssetsAsync();

        Assert.Equal("a c e", await _tester.FindAsync(Ann));
        Assert.Equal("b e c a", await _tester.FindAsync(ValueRange.All.StartingWith("an").Descending()));
        Assert.Equal("c b a", await _tester.FindAsync(ValueRange.Of("red"), "Look"));
        Assert.Equal("b", await _tester.FindAsync(ValueRange.Of(("red", 9)), "Look"));
        Assert.Equal("c b", await _tester.FindAsync(ValueRange.Of("red").From(-1L).Before(10), "Look"));
        Assert.Equal("e d c b a", await _tester.FindAsync(ValueRange.All, "Look"));
    }

    [Fact]
    public async Task A_changed_or_deleted_value_leaves_no_row()
    {
        await _tester.Asset("a").Store(new("first-marker"));
        await _tester.Asset("a").Store(new("second-marker"));
        Assert.Equal("a", await _tester.FindAsync(ValueRange.All));

        await _tester.Asset("a").Store(null);

        Assert.DoesNotContain("marker", _tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_query_in_a_transaction_sees_the_grains_on_the_call_stack()
    {
        await StoreAssetsAsync();

        Assert.Equal("a c e new", await _tester.Asset("new").StoreAndFind(new("ann"), "ann"));
        Assert.Equal("c e new", await _tester.Asset("a").StoreAndFind(new("bob"), "ann"));
        Assert.Equal("e new", await _tester.Asset("c").StoreAndFind(null, "ann"));
        Assert.Equal("b b-part e new / e new", await _tester.Asset("a").TryAndFind("b", new("ann")));
        Assert.Equal("e new", await _tester.FindAsync(Ann));
    }

    [Fact]
    public async Task States_and_collections_are_indexed_only_while_their_grain_exists()
    {
        var tester = Start<Basket>();

        Assert.Equal(" / ", await tester.GetGrain<IBasket>("none").LabelAndFind(null));
        Assert.Equal("a / a", await tester.GetGrain<IBasket>("a").LabelAndFind("fruit"));
        Assert.Equal("b", await tester.GetGrain<IBasket>("b").AddAndFind("pear", count: 1));
        Assert.Equal("a b", await tester.GetGrain<IBasket>("a").AddAndFind("plum", count: 1));
    }

    [Fact]
    public async Task A_huge_value_is_found_by_exactly_the_ranges_that_have_it()
    {
        var longest = new string('x', GrainIndex.MaxQueryChars);
        await _tester.Asset("exact").Store(new(longest));
        await _tester.Asset("huge").Store(new(longest + "😀" + new string('y', 50_000)));
        await _tester.Asset("\0\0").Store(new("\0\0"));

        Assert.Equal("exact", await _tester.FindAsync(ValueRange.Of(longest)));
        Assert.Equal("exact huge", await _tester.FindAsync(ValueRange.All.StartingWith(longest)));
        Assert.Equal("\0\0", await _tester.FindAsync(ValueRange.All.Before(longest)));
        await AssertRefusedAsync("at most 256", () => _tester.PageAsync(ValueRange.Of(longest + "x")));
    }

    [Fact]
    public async Task An_owner_finds_only_their_own_assets_whatever_the_cursor()
    {
        await StoreAssetsAsync();
        _tester.SignInAs("anna");
        var own = ValueRange.Of("anna");

        Assert.Null((await _tester.PageAsync(own, limit: 1)).Next);
        Assert.Equal(["b"], (await _tester.PageAsync(own, after: KeyBounds.CursorOf("a"))).Keys);
        Assert.Equal(["b"], (await _tester.PageAsync(own.Descending(), after: KeyBounds.CursorOf("z"))).Keys);
        foreach (
            var range in new[] { Ann, ValueRange.All, ValueRange.All.StartingWith("anna"), ValueRange.All.From("anna") }
        )
            await Assert.ThrowsAsync<UnauthorizedAccessException>(() => _tester.PageAsync(range));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => _tester.PageAsync(own, "Look"));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _tester.ListUnindexedKeysAsync<IAsset>(new("Owner"), cancellationToken: Cancelled)
        );
    }

    [Theory]
    [InlineData("lister", false)]
    [InlineData("viewer", false)]
    [InlineData("lister viewer", true)]
    [InlineData("painter", true)]
    public async Task A_query_needs_keys_and_states_or_a_rule_on_the_index(string roles, bool isAllowed)
    {
        _tester.SignInAs("eve", roles.Split(' '));

        var refusal = await Record.ExceptionAsync(() => _tester.PageAsync(ValueRange.All, "Look"));

        Assert.Equal(isAllowed ? null : typeof(UnauthorizedAccessException), refusal?.GetType());
        Assert.Equal(
            isAllowed ? ["Look", "Owner"] : ["Owner"],
            (await _tester.ListIndexesAsync<IAsset>(Cancelled)).Select(static index => index.Name)
        );
    }

    [Fact]
    public async Task An_invalid_query_is_refused_with_the_reason()
    {
        await AssertRefusedAsync("It has: Look, Owner", () => _tester.PageAsync(Ann, "owner"));
        await AssertRefusedAsync("uses 2 parts", () => _tester.PageAsync(Ann.From("b")));
        await AssertRefusedAsync("not a string", () => _tester.PageAsync(Ann.StartingWith("1"), "Look"));
        await AssertRefusedAsync("cursor is malformed", () => _tester.PageAsync(Ann, after: "?"));
        await AssertRefusedAsync("cursor is malformed", () => _tester.PageAsync(Ann, after: "_w"));
        await AssertRefusedAsync("1 to 1000", () => _tester.PageAsync(Ann, limit: 0));
        foreach (var size in new object[] { "big", "", "null", 1.5m, long.MaxValue })
            await AssertRefusedAsync("Part 2", () => _tester.PageAsync(Ann.From(size), "Look"));
        Assert.Throws<ArgumentException>(static () => ValueRange.Of(1.5));
        Assert.Throws<ArgumentException>(static () => ValueRange.All.From(("red", 1)));
    }

    [Theory]
    [InlineData("throw", "Asset.Owner throws ArgumentOutOfRangeException for Asset/a")]
    [InlineData("loop", "steps")]
    [InlineData("time", "may only read")]
    [InlineData("random", "may only read")]
    [InlineData("caller", "may only read")]
    [InlineData("call", "may only read")]
    [InlineData("query", "may only read")]
    [InlineData("delete", "may only read")]
    public async Task A_call_fails_if_its_getter_fails(string mistake, string message)
    {
        var tester = Start<FaultyAsset>();
        await tester.Asset("a").Store(new("ann"));

        await AssertRefusedAsync(message, () => tester.Asset("a").Store(new(mistake)));

        Assert.Equal("a", await tester.FindAsync(Ann));
    }

    [Fact]
    public async Task Changes_made_by_a_getter_are_never_stored()
    {
        var tester = Start<FaultyAsset>();

        await tester.Asset("a").Store(new("change"));
        await AssertRefusedAsync("changes its grain", () => tester.Asset("a").StoreAndFind(new("change"), "ann"));

        Assert.Contains(
            "\"size\":1",
            $"{await tester.GetStateAsync<IAsset>("a", Cancelled)}",
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void The_check_of_a_class_reports_each_invalid_index() =>
        Assert.Matches(
            "(?s)Cached uses _cached.*Owned has OwnerOnly.*Readable is an index.*Shared .* instance.*Unmarked .* not an index.*Weight .* no stored order.*Wide has 9 parts",
            Assert.Throws<NotSupportedException>(static () => Start<InvalidAsset>()).Message
        );

    [Fact]
    public void A_getter_may_not_read_an_unstored_member_of_a_stored_object()
    {
        var problems = Assert.Throws<NotSupportedException>(static () => Start<CachingAsset>()).Message;

        Assert.Contains("Cached uses Cache of CachingState, which is not stored", problems, StringComparison.Ordinal);
        Assert.DoesNotContain(nameof(CachingAsset.Initializing), problems, StringComparison.Ordinal);
    }

    [Fact]
    public void The_contract_lists_each_index_with_its_parts() =>
        Assert.Equal(
            "Look(String Colour, Int32 Size) Owner(String Owner)",
            string.Join(' ', new GrainClass(typeof(IndexedAsset)).Contract.Indexes.AsEnumerable())
        );

    private static async Task AssertRefusedAsync(string message, Func<Task> call) =>
        Assert.Contains(
            message,
            (await Assert.ThrowsAsync<PbftOperationException>(call)).Message,
            StringComparison.Ordinal
        );

    private async Task StoreAssetsAsync()
    {
        await _tester.Asset("a").Store(new("ann", "red", 10));
        await _tester.Asset("b").Store(new("anna", "red", 9));
        await _tester.Asset("c").Store(new("ann", "red", -1));
        await _tester.Asset("d").Store(new("bob", "blue"));
        await _tester.Asset("e").Store(new("ann", Colour: null));
    }
}
