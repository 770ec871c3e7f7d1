using Microsoft.Playwright;
using OrleansPbft.EndToEnd.Dashboard;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd;

/// <summary>The consortium sample as its own process, with its page in a real browser.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class ConsortiumPageTests(BrowserFixture browser)
{
    private const string Unproven = "Not shown, because no receipt proves it.";

    private IPage _page = null!;

    private ILocator Newest => _page.Locator("#activity article").First;

    private ILocator Balance => _page.Locator("#balance");

    [Fact]
    public async Task Users_trade_with_their_own_keys_and_detect_a_lying_web_server()
    {
        await using var sample = StartSample(Federation.FreePorts().HttpPort);
        var address = new Uri((await sample.LineAsync("The market is at")).Split(' ')[^1]);
        await using var window = await browser.OpenAsync(address, isLive: false);
        _page = window.Page;

        await CheckKeyAsync();
        await CheckMintAsync();
        await CheckAuctionAsync();
        await CheckReceiptAsync(address);
        await CheckLiesAboutReadsAsync();
        await CheckLiesAboutWritesAsync();
        await CheckProofsOfPaymentAsync(address);

        Assert.Contains("503", Assert.Single(window.Complaints), StringComparison.Ordinal); // the withheld receipt
    }

    [Fact]
    public async Task One_intention_is_one_payment_and_nothing_is_shown_under_another_name()
    {
        await using var sample = StartSample(Federation.FreePorts().HttpPort);
        var address = new Uri((await sample.LineAsync("The market is at")).Split(' ')[^1]);
        await using var window = await browser.OpenAsync(address, isLive: false);
        _page = window.Page;

        await CheckRepeatedClicksAsync();
        await CheckOlderPaymentsAsync();
        await CheckOfflineAsync();
        await CheckVerdictsAsync();
    }

    [Fact]
    public async Task The_planned_rotations_of_a_market_with_pauses_are_no_warnings()
    {
        var silo = new Uri($"http://127.0.0.1:{Federation.FreePorts().HttpPort}");
        // Only a failure reaches these time-outs, however slow the machine is.
        await using var sample = StartSample(
            silo.Port,
            ("Pbft__PrimaryTerm", "00:00:01"),
            ("Pbft__RequestTimeout", $"{SafetyNet.Limit}"),
            ("Pbft__ViewChangeTimeout", "00:00:30")
        );
        await using var market = await browser.OpenAsync(
            new((await sample.LineAsync("The market is at")).Split(' ')[^1]),
            isLive: false
        );
        await using var dashboard = await browser.OpenAsync(silo);
        _page = market.Page;
        var rotations = dashboard.Events.Filter(new() { HasText = "in the planned rotation" });

        await Poll.UntilNoneAsync(async () =>
        {
            await Button("Refresh").ClickAsync();
            await Task.Delay(500, TestContext.Current.CancellationToken); // longer than progress counts as recent
            return await rotations.CountAsync() >= 4 * 12 ? null : "too few rotations";
        });

        Assert.Empty(await dashboard.Page.Locator("#event-list [data-severity=warning]").AllTextContentsAsync());
    }

    [Fact]
    public Task Without_npm_the_sample_says_what_to_install() =>
        ProgramProcess.Start("Consortium", [], ("PATH", "nowhere")).AssertRefusesAsync(1, "needs Node.js");

    internal static ProgramProcess StartSample(int dashboardPort, params (string Name, string Value)[] environment)
    {
        Requires.Program("npm");
        return ProgramProcess.Start(
            "Consortium",
            ["--urls", "http://127.0.0.1:0", "--dashboard", $"http://127.0.0.1:{dashboardPort}"],
            environment
        );
    }

    private async Task CheckRepeatedClicksAsync()
    {
        await _page.GetByLabel("Amount").FillAsync("10.0");
        await ClickAsync("Pay", "Done: ada@gallery pays 10 coins");
        await Button("Pay").ClickAsync();
        await Expect(_page.Locator("#problem")).ToContainTextAsync("Nothing was sent");
        await Button("New call").ClickAsync();
        await Expect(Balance).ToHaveTextAsync("990 coins");
        await Expect(_page.Locator("#activity article")).ToHaveCountAsync(1);
        await Button("Pay").ClickAsync();
        await Expect(Balance).ToHaveTextAsync("980 coins");

        await SwitchAsync("NoReceipt");
        await _page.GetByLabel("Amount").FillAsync("1");
        await ClickAsync("Pay", "Unknown: ada@gallery pays 1 coin to");
        await SwitchAsync("None");
        await ClickAsync("Pay", "Done: ada@gallery pays 1 coin to");
        await Expect(Balance).ToHaveTextAsync("979 coins");
        await DashboardPage.SaveWideAndNarrowAsync(_page, "consortium-paid");

        // The second half of this double click meets the button of the next asset.
        await Expect(_page.Locator("#assets b")).ToHaveCountAsync(2);
        await Button("Give to").First.ClickAsync();
        await Expect(_page.Locator("#assets b")).ToHaveCountAsync(1);
        await Expect(Button("Give to")).ToBeEnabledAsync();
        await Button("Give to").HoverAsync();
        await _page.Mouse.DownAsync(new() { ClickCount = 2 });
        await _page.Mouse.UpAsync(new() { ClickCount = 2 });
        await Button("Refresh").ClickAsync();
        await Expect(_page.Locator("#activity article")).ToHaveCountAsync(4);
    }

    private async Task CheckOlderPaymentsAsync()
    {
        await Expect(Button("Prove")).ToHaveCountAsync(3);
        await Button("Show older").ClickAsync();
        await Expect(_page.Locator("#payments article").Last).ToContainTextAsync("4,000 coins from the mint");
        await Expect(Button("Show older")).ToHaveCountAsync(0);
    }

    private async Task CheckOfflineAsync()
    {
        await _page.Context.SetOfflineAsync(true);
        foreach (var (label, part) in new[] { ("Account of", "#payments"), ("Owned by", "#assets") })
        {
            await _page.GetByLabel(label).SelectOptionAsync("sam@gallery");
            await Expect(_page.Locator(part)).ToHaveTextAsync(Unproven);
            await Expect(Balance).ToHaveTextAsync(Unproven);
        }

        foreach (
            var (select, chosen, kept) in new[]
            {
                ("#person", "bob@bank", "ada@gallery"),
                ("#lie", "NoReceipt", "None"),
            }
        )
        {
            await _page.Locator(select).SelectOptionAsync(chosen);
            await Expect(_page.Locator("#problem")).Not.ToBeEmptyAsync();
            await Expect(_page.Locator(select)).ToHaveValueAsync(kept);
        }

        await _page.Context.SetOfflineAsync(false);
        await BecomeAsync("bob@bank");
        await ClickAsync("Pay", "Done: bob@bank pays");
    }

    /// <summary>Begins after a payment of Bob's.</summary>
    private async Task CheckVerdictsAsync()
    {
        await SwitchAsync("NoReceipt");
        await ClickAsync("Pay", "Unknown: bob@bank pays");
        await SwitchAsync("None");
        await ClickAsync("Ask again", "Done: bob@bank pays");

        await BecomeAsync("ada@gallery");
        await _page.GetByLabel("New owner").SelectOptionAsync("eve@bank");
        await Button("Refresh").ClickAsync();
        await Expect(Button("Refresh")).ToBeEnabledAsync();
        await Expect(_page.GetByLabel("New owner")).ToHaveValueAsync("eve@bank");

        await _page.RouteAsync("**/relay*", static route =>
            route.Request.Method == "POST" ? route.AbortAsync() : route.ContinueAsync()
        );
        await ClickAsync("Pay", "Unknown: ada@gallery pays");
        await Expect(Balance).ToHaveTextAsync(Unproven);
        await DashboardPage.SaveAsync(_page, "consortium-cut.png");
    }

    private async Task CheckKeyAsync()
    {
        await Expect(Balance).ToHaveTextAsync("1,000 coins");
        var identity = await _page.Locator("#identity").TextContentAsync();
        await _page.ReloadAsync();
        await Expect(_page.Locator("#identity")).ToHaveTextAsync(identity!);

        var export = await _page.EvaluateAsync<string>(
            """
            async () => {
              const result = request => new Promise(resolve => request.onsuccess = () => resolve(request.result));
              const database = await result(indexedDB.open('consortium'));
              const [keys] = await result(database.transaction('keys').objectStore('keys').getAll());
              return crypto.subtle.exportKey('pkcs8', keys.privateKey).then(() => 'exported', error => error.name);
            }
            """
        );
        Assert.Equal("InvalidAccessError", export);
    }

    private async Task CheckMintAsync()
    {
        await ClickAsync("Approve", "Done: ada@gallery approves 500 coins for bob@bank");
        await ClickAsync("Propose", "Done: ada@gallery proposes 100 coins");
        await BecomeAsync("sam@gallery");
        await ClickAsync("Approve", "An organisation other than gallery must approve");
        await BecomeAsync("bob@bank");
        await ClickAsync("Approve", "Done: bob@bank approves");
        await Expect(Balance).ToHaveTextAsync("1,500 coins");
    }

    private async Task CheckAuctionAsync()
    {
        (string Name, string Price)[] bids = [("bob@bank", "0300"), ("eve@bank", "400")];
        foreach (var (name, price) in bids)
        {
            await BecomeAsync(name);
            await _page.GetByLabel("Price").FillAsync(price);
            await ClickAsync("Bid", $"Done: {name} makes a sealed bid");
            await Expect(_page.Locator("#auctions")).ToContainTextAsync($"{name}: sealed as");
        }

        await BecomeAsync("sam@gallery");
        await ClickAsync("Close bidding", "Done: sam@gallery closes");
        await HideAuctionAsync();
        await _page.ReloadAsync(); // the prices and their salts survive that
        foreach (var (name, _) in bids)
        {
            await BecomeAsync(name);
            await ClickAsync("Reveal", $"Done: {name} reveals");
        }

        await BecomeAsync("sam@gallery");
        await ClickAsync("End auction", "Done: sam@gallery ends");
        await Expect(Balance).ToHaveTextAsync("1,400 coins");
        await _page.GetByLabel("Owned by").SelectOptionAsync("eve@bank");
        await Expect(_page.Locator("#assets b")).ToHaveTextAsync(["lamp"]);
        await Button("History").ClickAsync();
        await Expect(_page.Locator("#history article"))
            .ToContainTextAsync(["Release → eve@bank", "signed by sam@gallery", "Create → sam@gallery"]);
    }

    /// <summary>Ada displaces the running auction from the catalog, with four that have ended.</summary>
    private async Task HideAuctionAsync()
    {
        await _page.EvaluateAsync(
            """
            async () => {
              const { client } = await (await import('/users.js')).signIn('ada@gallery');
              for (const id of ['a', 'b', 'c', 'd']) {
                const auction = client.grain('Auction', id);
                await auction.call('Open', { asset: 'Asset/vase' });
                await auction.call('Close', { secondsToReveal: 600 });
                await auction.call('End');
              }
            }
            """
        );
    }

    private async Task CheckReceiptAsync(Uri address) =>
        Assert.Matches(@"\.End\(\) with the id .*, signed by", $"{await VerifyNewestAsync(address)}");

    private async Task CheckProofsOfPaymentAsync(Uri address)
    {
        await BecomeAsync("eve@bank");
        await _page.GetByLabel("Payee").SelectOptionAsync("sam@gallery");
        await ClickAsync("Pay", "Done: eve@bank pays");
        (string Reader, string Holder)[] readers =
        [
            ("eve@bank", "eve@bank"),
            ("sam@gallery", "sam@gallery"),
            ("auditor@bank", "eve@bank"),
        ];
        foreach (var (reader, holder) in readers)
        {
            await BecomeAsync(reader);
            await _page.GetByLabel("Account of").SelectOptionAsync(holder);
            await Button("Prove").First.ClickAsync();
            await Expect(Newest).ToContainTextAsync($"Done: {reader} proves 10 coins from eve@bank to sam@gallery");
            var page = (await VerifyNewestAsync(address)).History!;
            Assert.Equal(holder, page.Key);
            Assert.True(page.Entries is [{ Changes: null, Events: [{ Name: "Moved" }] }]);
        }

        await DashboardPage.SaveWideAndNarrowAsync(_page, "consortium-auditor");
        await _page.GetByLabel("Account of").SelectOptionAsync("sam@gallery");
        await Expect(Newest).ToContainTextAsync("Refused: auditor@bank reads");
        await Expect(Balance).ToHaveTextAsync(Unproven);
    }

    private async Task<VerifiedReceipt> VerifyNewestAsync(Uri address)
    {
        var (_, receipt) = await DashboardPage.DownloadAsync(Newest.GetByRole(AriaRole.Link));
        var file = await _page.APIRequest.GetAsync($"{address}cluster.json");
        Assert.True(ClusterInfo.TryParse(await file.BodyAsync(), out var trusted, out var problem), problem);
        return Receipt.Verify(receipt, trusted);
    }

    private async Task CheckLiesAboutReadsAsync()
    {
        foreach (var (lie, part) in new[] { ("FalseBalance", "balance"), ("ShortHistory", "history") })
        {
            await SwitchAsync(lie);
            await Expect(Newest).ToContainTextAsync($"Caught: sam@gallery reads the {part}");
            await Expect(Newest).ToContainTextAsync("call or result was changed");
            await Expect(_page.Locator($"#{part}")).ToHaveTextAsync(Unproven);
        }

        await DashboardPage.SaveWideAndNarrowAsync(_page, "consortium");
    }

    private async Task CheckLiesAboutWritesAsync()
    {
        (string Lie, string Shown, bool HasRun)[] lies =
        [
            ("ChangedCall", "lied. The receipt is that of another call.", false),
            ("OldReceipt", "lied. The receipt is that of another call.", false),
            ("FalseFailure", "lied. The receipt's call or result was changed.", true),
            ("NoReceipt", "Unknown: ada@gallery pays", true),
        ];
        await BecomeAsync("ada@gallery");
        var balance = 1100;
        foreach (var (lie, shown, hasRun) in lies)
        {
            await SwitchAsync(lie);
            await ClickAsync("Pay", shown);
            await Expect(Balance).ToHaveTextAsync($"{(hasRun ? balance - 10 : balance):N0} coins");

            await _page.ReloadAsync(); // the token survives that
            await SwitchAsync("None");
            await ClickAsync("Ask again", "Done: ada@gallery pays 10 coins");
            balance -= 10;
            await Expect(Balance).ToHaveTextAsync($"{balance:N0} coins");
        }
    }

    private async Task BecomeAsync(string name) => await _page.Locator("#person").SelectOptionAsync(name);

    private async Task SwitchAsync(string lie) => await _page.Locator("#lie").SelectOptionAsync(lie);

    private async Task ClickAsync(string button, string expected)
    {
        await Button(button).ClickAsync();
        await Expect(Newest).ToContainTextAsync(expected);
    }

    private ILocator Button(string name) => _page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });
}
