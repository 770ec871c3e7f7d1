using Consortium;
using OrleansPbft.Testing;

namespace OrleansPbft.EndToEnd;

/// <summary>The rules of the consortium sample, in the tester. All users sign their calls.</summary>
public sealed class ConsortiumGrainTests : IAsyncLifetime
{
    private static readonly byte[] Salt = new byte[32];

    private readonly ReplicatedGrainTester _grains = new(
        typeof(Account),
        typeof(Asset),
        typeof(Catalog),
        typeof(Token),
        typeof(Auction)
    );
    private readonly User _ada;
    private readonly User _sam;
    private readonly User _bob;
    private readonly User _eve;

    public ConsortiumGrainTests()
    {
        _ada = Enroll("ada@gallery", "minter", "registrar");
        _sam = Enroll("sam@gallery", "minter");
        _bob = Enroll("bob@bank", "minter");
        _eve = Enroll("eve@bank");
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ICatalog Catalog => _ada.Client.GetGrain<ICatalog>("all");

    /// <summary>Bob has 100 coins. Sam has a lamp and a vase, and Eve has a rug.</summary>
    public async ValueTask InitializeAsync()
    {
        await OpenAccountsAsync(_ada, _sam, _bob, _eve);
        await _bob.Coin.ProposeMint(100);
        await _ada.Coin.ApproveMint(_bob.Name, number: 1);
        await _ada.Asset("lamp").Create(new("red", 60, _sam.Name, 10));
        await _ada.Asset("rug").Create(new("reddish", 60, _eve.Name, 20));
        await _ada.Asset("vase").Create(new("red", 40, _sam.Name, 30));
    }

    public ValueTask DisposeAsync() => default;

    [Fact]
    public async Task Assets_are_found_by_their_facts_and_their_ids_page_by_page()
    {
        var first = await Catalog.Find("owner", _sam.Name, limit: 1);
        var second = await Catalog.Find("owner", _sam.Name, limit: 1, first.Next);

        Assert.Equal(("lamp", "vase", null), (Ids(first), Ids(second), second.Next));
        Assert.Equal("lamp rug", Ids(await Catalog.Find("size", "60")));
        Assert.Equal("lamp vase", Ids(await Catalog.Find("colour", "red")));
        Assert.Equal("lamp rug", Ids(await Catalog.Between("", "vase")));
        Assert.Equal("rug vase", Ids(await Catalog.Between("rug", "")));
        Assert.Equal("vase", Ids(await Catalog.Between("", "", 2, (await Catalog.Between("", "", 2)).Next)));
    }

    [Fact]
    public async Task Only_a_registrar_creates_an_asset_and_only_under_a_free_name()
    {
        Facts facts = new("blue", 1, _eve.Name, 1);

        await RefusedAsync(_eve.Asset("cup").Create(facts), "registrar");
        await RefusedAsync(_ada.Asset("lamp").Create(facts), "taken");
        await RefusedAsync(_ada.Asset("cup").Create(facts with { Owner = "" }), "1 to 100");
        await RefusedAsync(_ada.Asset(new('x', 41)).Create(facts), "at most");
    }

    [Fact]
    public async Task A_deleted_asset_leaves_the_indexes_and_only_an_entry_that_says_who_deleted_it()
    {
        await RefusedAsync(_bob.Asset("lamp").Give(_bob.Name), "not yours");
        await _sam.Asset("lamp").Give(_bob.Name);
        await RefusedAsync(_sam.Asset("lamp").Delete(), "not yours");
        Assert.True(await _eve.Asset("lamp").IsThere());
        await _bob.Asset("lamp").Delete();

        Assert.False(await _eve.Asset("lamp").IsThere());
        await RefusedAsync(_eve.Asset("lamp").Read(), "no asset");
        Assert.Equal("rug vase", Ids(await Catalog.Between("", "")));
        var history = await _eve.Client.GetHistoryAsync<IAsset>("lamp", cancellationToken: Cancelled);
        Assert.True(history is { ErasedThrough: 2, Entries: [{ Method: "Delete", Caller.ClientName: "bob@bank" }] });
    }

    [Fact]
    public async Task A_registrar_gives_all_assets_of_a_colour_or_none_and_never_those_of_another_organisation()
    {
        Assert.Equal(2, await Catalog.GiveAll("red", _ada.Name));
        await _ada.Asset("vase").Give(_bob.Name);

        await RefusedAsync(Catalog.GiveAll("red", _sam.Name), "vase is not yours");

        Assert.Equal("lamp", Ids(await Catalog.Find("owner", _ada.Name)));
    }

    [Fact]
    public async Task Money_is_minted_when_a_minter_of_another_organisation_approves_the_proposal()
    {
        await RefusedAsync(_ada.Client.GetGrain<IToken>("other").ProposeMint(1), "only token");
        await RefusedAsync(_eve.Coin.ProposeMint(1), "minter");
        await _ada.Coin.ProposeMint(5);
        await _ada.Coin.ProposeMint(50);

        await RefusedAsync(_sam.Coin.ApproveMint(_ada.Name, 3), "other than gallery");
        await RefusedAsync(_eve.Coin.ApproveMint(_ada.Name, 3), "minter");
        await RefusedAsync(_bob.Coin.ApproveMint(_ada.Name, 2), "no proposal");
        await _bob.Coin.ApproveMint(_ada.Name, 3);
        await _ada.Coin.Burn(20);
        await RefusedAsync(_ada.Coin.Burn(31), "needed");

        Assert.Equal((130, 30), (await _eve.Coin.Supply(), await _ada.BalanceAsync()));
    }

    [Fact]
    public async Task A_second_approval_does_not_mint_a_proposal_that_was_repeated_meanwhile()
    {
        await _bob.Coin.ProposeMint(100); // as before, when Ada approved it

        await RefusedAsync(_sam.Coin.ApproveMint(_bob.Name, number: 1), "no proposal");
    }

    [Fact]
    public async Task A_payment_needs_the_money_and_a_spender_also_needs_an_allowance()
    {
        await RefusedAsync(_bob.Account.Pay(_eve.Name, 101), "needed");
        await RefusedAsync(_bob.Account.Pay(_bob.Name, 1), "same");
        await RefusedAsync(_eve.AccountOf(_bob).Pay(_eve.Name, 1), "Only bob@bank");
        await RefusedAsync(_eve.AccountOf(_bob).Approve(_eve.Name, 0, 1), "Only bob@bank");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => _eve.Account.Book(new(null, _eve.Name, 1)));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => _eve.Account.Pay(_bob.Name, -1));
        await _bob.Account.Approve(_eve.Name, 0, 30);
        await RefusedAsync(_eve.AccountOf(_bob).Spend(_sam.Name, 31), "not allowed");

        await _eve.AccountOf(_bob).Spend(_sam.Name, 20);

        Assert.Equal((80, 20), (await _bob.BalanceAsync(), await _sam.BalanceAsync()));
        Assert.Equal(10, await _eve.AccountOf(_bob).Allowance(_eve.Name));
    }

    [Fact]
    public async Task A_spender_who_is_quick_does_not_get_both_the_old_and_the_lowered_allowance()
    {
        await _bob.Account.Approve(_eve.Name, current: 0, amount: 60);
        await _eve.AccountOf(_bob).Spend(_eve.Name, 60);

        await RefusedAsync(_bob.Account.Approve(_eve.Name, current: 60, amount: 30), "is not 60");
    }

    [Fact]
    public async Task Nothing_goes_to_a_name_without_an_account_and_such_a_name_stores_nothing()
    {
        var stranger = Enroll("kim@bank");
        await OpenAsync();

        await RefusedAsync(_bob.Account.Pay("eve@bnak", 1), "no account");
        await RefusedAsync(_eve.Asset("rug").Give("bob"), "no account");
        await RefusedAsync(_bob.Account.Approve("eve@bnak", 0, 1), "no account");
        await RefusedAsync(_bob.Account.Approve("Auction/none", 0, 1), "no auction");
        await RefusedAsync(stranger.Account.Approve(_eve.Name, 0, 1), "no account");
        await RefusedAsync(stranger.Sale.Bid(stranger.Seal(1)), "no account");
        await RefusedAsync(stranger.Account.Open(), "minter");
        await RefusedAsync(_ada.AccountOf(stranger).Open(), "not of your organisation");
    }

    [Fact]
    public async Task Both_parties_and_their_own_auditors_read_a_payment_and_nobody_else_does()
    {
        var (ofBank, ofGallery) = (Enroll("auditor@bank"), Enroll("auditor@gallery"));
        await _bob.Account.Pay(_sam.Name, 7);

        foreach (var (holder, auditor) in new[] { (_bob, ofBank), (_sam, ofGallery) })
        {
            foreach (var reader in new[] { _ada, _sam, _bob, _eve, ofBank, ofGallery })
            {
                var reading = reader.Client.GetHistoryAsync<IAccount>(holder.Name, cancellationToken: Cancelled);
                if (reader != holder && reader != auditor)
                {
                    await RefusedAsync(reading, "may not read");
                    await RefusedAsync(reader.AccountOf(holder).Balance(), "can read");
                    continue;
                }

                Assert.True(Assert.Single((await reading).Entries[0].Events!).TryGet<Moved>(out var moved));
                Assert.Equal(new(_bob.Name, _sam.Name, 7), moved);
                Assert.Equal(await holder.BalanceAsync(), await reader.AccountOf(holder).Balance());
            }
        }
    }

    [Fact]
    public async Task In_a_full_state_accounts_assets_and_auctions_free_space_and_no_coin_is_lost()
    {
        await _bob.Account.Approve(_eve.Name, 0, 30);
        await _bob.Account.Pay(_eve.Name, 1);
        await _bob.Account.Pay(_eve.Name, 1);
        await OpenAsync();
        await RefusedAsync(_sam.Sale.Delete(), "is Open");
        await _sam.Sale.Close(60);
        await _sam.Sale.End();
        await RefusedAsync(_ada.AccountOf(_bob).Prune(), "not of your organisation");
        await RefusedAsync(_bob.Sale.Delete(), "not of your organisation");

        _grains.IsStateFull = true;
        await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => _bob.Account.Pay(_eve.Name, 1));
        await _bob.Account.Prune();
        await _eve.Asset("rug").Delete();
        await _ada.Sale.Delete();

        Assert.Equal((98, 0), (await _bob.BalanceAsync(), await _bob.Account.Allowance(_eve.Name)));
        Assert.False(await _eve.Asset("rug").IsThere());
        Assert.Null(await _eve.Sale.Show());
    }

    [Fact]
    public async Task An_auction_that_its_seller_never_closes_ends_by_itself_and_releases_the_asset()
    {
        await OpenAsync((_bob, 30));

        _grains.Time += TimeSpan.FromDays(7);
        _grains.RunScheduledWork();
        Assert.Equal(Phase.Closed, (await _bob.Sale.Show())!.Outcome.Phase);
        _grains.Time += TimeSpan.FromDays(1);
        _grains.RunScheduledWork();

        await _ada.Asset("lamp").Give(_ada.Name);
    }

    [Fact]
    public async Task The_highest_bidder_pays_and_gets_the_asset_once_all_bids_are_revealed()
    {
        await _bob.Account.Pay(_eve.Name, 60);
        await OpenAsync((_bob, 30), (_eve, 50));
        await RefusedAsync(_bob.Sale.Close(60), "seller");
        await _sam.Sale.Close(60);
        await _bob.Sale.Reveal(30, Salt);
        await RefusedAsync(_sam.Sale.End(), "sealed");
        await _eve.Sale.Reveal(50, Salt);

        Assert.Equal(new(Phase.Ended, _eve.Name, 50), await _sam.Sale.End());

        PassDeadline(); // sells nothing again
        Assert.Equal("lamp rug", Ids(await Catalog.Find("owner", _eve.Name)));
        Assert.Equal((50, 10), (await _sam.BalanceAsync(), await _eve.BalanceAsync()));
    }

    [Fact]
    public async Task A_bid_opens_only_for_its_bidder_with_its_price_and_in_time()
    {
        await OpenAsync((_bob, 30));
        await _eve.Sale.Bid(_bob.Seal(30));
        await RefusedAsync(_sam.Sale.Bid(_sam.Seal(1)), "seller");
        await RefusedAsync(_bob.Sale.Reveal(30, Salt), "is Open");
        await _sam.Sale.Close(60);

        await RefusedAsync(_bob.Sale.Bid(_bob.Seal(31)), "is Closed");
        await RefusedAsync(_bob.Sale.Reveal(31, Salt), "not your bid");
        await RefusedAsync(_eve.Sale.Reveal(30, Salt), "not your bid");
        _grains.Time += TimeSpan.FromSeconds(60);
        await RefusedAsync(_bob.Sale.Reveal(30, Salt), "is over");
    }

    [Fact]
    public async Task At_the_deadline_an_auction_skips_bidders_who_do_not_reveal_or_cannot_pay()
    {
        await OpenAsync((_ada, 90), (_eve, 50), (_bob, 30));
        await _sam.Sale.Close(60);
        await _eve.Sale.Reveal(50, Salt);
        await _bob.Sale.Reveal(30, Salt);

        PassDeadline();

        Assert.Equal(new(Phase.Ended, _bob.Name, 30), Assert.Single(await Catalog.LatestAuctions()).Outcome);
        Assert.Equal(_bob.Name, (await _eve.Asset("lamp").Read()).Owner);
        Assert.Equal(50, await _eve.Account.Allowance("Auction/sale"));
    }

    [Fact]
    public async Task Only_its_owner_offers_an_asset_and_it_cannot_leave_until_the_auction_ends()
    {
        var lamp = _sam.Asset("lamp");
        await RefusedAsync(_ada.Sale.Open(lamp), "Only its owner");
        await RefusedAsync(_sam.Client.GetGrain<IAuction>("sale@gallery").Open(lamp), "no @");
        await OpenAsync();

        await RefusedAsync(lamp.Give(_eve.Name), "at auction");
        await RefusedAsync(_sam.Client.GetGrain<IAuction>("other").Open(lamp), "at auction");
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => lamp.Release(_eve.Name));

        await _sam.Sale.Close(60);
        Assert.Equal(new(Phase.Ended), await _sam.Sale.End());
        await lamp.Give(_eve.Name);
    }

    [Fact]
    public async Task Long_names_can_neither_lock_an_asset_nor_overflow_the_catalog()
    {
        var name = new string('x', 41);
        await RefusedAsync(_sam.Client.GetGrain<IAuction>(name).Open(_sam.Asset("lamp")), "at most");
        await RefusedAsync(OpenAccountsAsync(Enroll($"{name}@gallery")), "at most");
    }

    [Fact]
    public async Task A_full_auction_ends_although_no_bidder_can_pay()
    {
        var bidders = Enumerable.Range(0, Auction.MaxBids).Select(i => Enroll($"user{i}@bank")).ToArray();
        await OpenAccountsAsync(bidders);
        await OpenAsync([.. bidders.Select(static bidder => (bidder, 1L))]);
        await RefusedAsync(_bob.Sale.Bid(_bob.Seal(1)), "bids already");
        await _sam.Sale.Close(60);
        foreach (var bidder in bidders)
            await bidder.Sale.Reveal(1, Salt);

        Assert.Equal(new(Phase.Ended), await _sam.Sale.End());
    }

    private static string Ids(AssetPage page) => string.Join(' ', page.Items.Select(static item => item.Id));

    private static async Task RefusedAsync(Task call, string reason) =>
        Assert.Contains(reason, (await Assert.ThrowsAnyAsync<Exception>(() => call)).Message, StringComparison.Ordinal);

    private User Enroll(string name, params string[] roles) => new(name, _grains.EnrollSigningUser(name, roles));

    private async Task OpenAccountsAsync(params User[] holders)
    {
        foreach (var holder in holders)
            await (holder.Name.EndsWith("@bank", StringComparison.Ordinal) ? _bob : _ada).AccountOf(holder).Open();
    }

    /// <summary>Sam offers the lamp. Each bidder bids, and lets the auction collect that price.</summary>
    private async Task OpenAsync(params (User Bidder, long Price)[] bids)
    {
        await _sam.Sale.Open(_sam.Asset("lamp"));
        foreach (var (bidder, price) in bids)
        {
            await bidder.Sale.Bid(bidder.Seal(price));
            await bidder.Account.Approve("Auction/sale", 0, price);
        }
    }

    private void PassDeadline()
    {
        _grains.Time += TimeSpan.FromSeconds(61);
        _grains.RunScheduledWork();
    }

    private sealed record User(string Name, SigningClient Client)
    {
        public IToken Coin => Client.GetGrain<IToken>("coin");

        public IAuction Sale => Client.GetGrain<IAuction>("sale");

        public IAccount Account => AccountOf(this);

        public IAccount AccountOf(User holder) => Client.GetGrain<IAccount>(holder.Name);

        public IAsset Asset(string id) => Client.GetGrain<IAsset>(id);

        public Commitment Seal(long price) => Commitment.Create(Salt, Sale, Name, $"{price}");

        public Task<long> BalanceAsync() => Account.Balance();
    }
}
