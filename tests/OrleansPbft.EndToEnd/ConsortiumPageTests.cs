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
    public Task Without_npm_the_sample_says_what_to_install() =>
        ProgramProcess.Start("Consortium", [], ("PATH", "nowhere")).AssertRefusesAsync(1, "needs Node.js");

    internal static ProgramProcess StartSample(int dashboardPort)
    {
        Requires.Program("npm");
        return ProgramProcess.Start(
            "Consortium",
            ["--urls", "http://127.0.0.1:0", "--dashboard", $"http://127.0.0.1:{dashboardPort}"]
        );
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
