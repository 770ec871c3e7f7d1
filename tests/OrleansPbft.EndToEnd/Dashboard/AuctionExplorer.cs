using System.Text.Json.Nodes;
using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>Explores the auction sample in its dashboard. Its only lot has one accepted bid, 1,500 cents by ada.</summary>
internal sealed class AuctionExplorer(DashboardPage dashboard, ClusterInfo cluster)
{
    private const string Markup = "<img src=x onerror=alert(1)>";
    private const string NewLot = "00000000-0000-0000-0000-00000000002a";

    private IPage Page => dashboard.Page;

    private ILocator Keys => Page.Locator("#grain-keys a");

    private ILocator History => Page.Locator(".history > li");

    private ILocator Bids => Page.GetByRole(AriaRole.Region, new() { Name = "bids" });

    public async Task CheckAsync()
    {
        await Expect(dashboard.Diagram).ToBeInViewportAsync();
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-protocol");
        await dashboard.Tab("Grains").ClickAsync();
        await Keys.ClickAsync();
        await CheckCallsForUsersAsync();
        await CheckReceiptsAsync();
        await CheckPagesAsync();
        await CheckHostileValuesAsync();
        await CheckConsoleAsync();
        await CheckSearchAsync();
        await CheckOrganisationsAsync();
        Assert.All(dashboard.Complaints, static complaint =>
            Assert.Contains("403", complaint, StringComparison.Ordinal)
        );
        await CheckNoticesAsync();
    }

    private async Task CheckCallsForUsersAsync()
    {
        await Expect(History.Locator(".origin b")).ToHaveTextAsync(["ada@site", "sam@site"]);
        await Expect(Page.Locator("#grain-methods form > button")).ToHaveTextAsync(["Show"]);
        await Expect(Page.Locator("#grain-methods")).ToContainTextAsync("Bid: only for clients with the role bidder.");
        var shown = Page.GetByRole(AriaRole.Form, new() { Name = "Show" }).Locator("output");
        await Button("Show").ClickAsync();
        await Expect(shown).ToContainTextAsync("1500");

        await BidAsync("bob", 1800);

        await Expect(shown).ToBeEmptyAsync();
        await Expect(Page.Locator("#grain-state")).ToContainTextAsync("bidderbob@site");
        await Expect(History.First).ToContainTextAsync("by bob@site, says dashboard@site");
        await Expect(Bids.Locator("td")).ToHaveTextAsync(["ada@site", "1500", "bob@site", "1800"]);
        await Expect(History.First).ToContainTextAsync("1500 → 1800");
        await Expect(Page.Locator("#grain-calls")).ToContainTextAsync("ada@site");
        await ScreenshotTests.TakeIfWantedAsync(Page, "dashboard-grain.png");
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-grain");
    }

    private async Task CheckReceiptsAsync()
    {
        await Page.GetByRole(AriaRole.Checkbox, new() { Name = "values" }).CheckAsync();
        var proven = Assert.Single(Receipt.Verify(await DownloadAsync("Receipt of entry 2"), cluster).History!.Entries);
        Assert.Equal((2, "ada@site"), (proven.Number, proven.Caller!.User));
        Assert.Contains(proven.Changes!, static change => change.Name == "bids");

        // The silo's own key may not read the history. The receipt of the call reveals more, so it is only suggested.
        await Page.GetByLabel("For the user").ClearAsync();
        await Button("Receipt of entry 2").ClickAsync();
        await Expect(Page.Locator("#history-problem")).ToContainTextAsync("reveals its arguments and its result");
        await Expect(Page.Locator("#receipt-dialog")).ToBeHiddenAsync();
        await DashboardPage.SaveAsync(Page, "explorer-refused.png");
        Assert.Contains(
            ".Bid(cents: 1500)",
            Receipt.Verify(await DownloadAsync("Get the call’s receipt"), cluster).Entry.Call!.OperationText,
            StringComparison.Ordinal
        );

        async Task<string> DownloadAsync(string button)
        {
            await Button(button).ClickAsync();
            var (_, text) = await DashboardPage.DownloadAsync(Button("Download"));
            await Button("Close").ClickAsync();
            return text;
        }
    }

    private async Task CheckPagesAsync()
    {
        for (var i = 1; i <= 9; i++)
            await BidAsync($"user{i}", 2000 + i);

        await Button("More entries").ClickAsync();
        await Expect(Bids.Locator("tbody tr")).ToHaveCountAsync(11);
        await Button("Older entries").ClickAsync();
        await Expect(History).ToHaveCountAsync(12);
        await Bids.GetByText("Filter").ClickAsync();
        await Bids.GetByLabel("Compare").SelectOptionAsync("begins with");
        await SubmitAsync(Bids.GetByLabel("prefix"), "b");
        await Expect(Bids.Locator("td")).ToHaveTextAsync(["bob@site", "1800"]);
    }

    private async Task CheckHostileValuesAsync()
    {
        await SubmitAsync(Page.GetByLabel("Grain key"), NewLot);
        await Expect(Page.Locator("#grain-state")).ToContainTextAsync("Nothing is stored");
        await ActForAsync("zoë", "seller");
        var offer = Page.GetByLabel("offer");
        await Expect(offer).ToHaveValueAsync("{\n  \"title\": \"text\",\n  \"seconds\": 0\n}");
        await offer.FillAsync($$"""{"title":"{{Markup}}\u202e","seconds":86400}""");
        await Button("Open").ClickAsync();
        await Expect(History).ToHaveCountAsync(1);
        await BidAsync(Markup, long.MaxValue);
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-hostile");

        await Page.ReloadAsync(); // the address alone leads to the grain

        await Expect(Page.Locator("#grain-state")).ToContainTextAsync($@"{Markup}\u{{202e}}");
        foreach (var part in new[] { Page.Locator("#grain-state"), Bids, History.First })
        {
            await Expect(part).ToContainTextAsync($"{Markup}@site");
            await Expect(part).ToContainTextAsync($"{long.MaxValue}");
        }

        await Expect(Page.Locator("main img")).ToHaveCountAsync(0);
    }

    private async Task CheckConsoleAsync()
    {
        var silo = new Uri(Page.Url).GetLeftPart(UriPartial.Authority);
        await using var console = ProgramProcess.Start(
            "Client",
            ["grains", "entries", "Lot", NewLot, "bids", "--prefix", "<", "--endpoint", silo]
        );

        Assert.Equal(0, await console.ExitAsync());
        Assert.Equal(long.MaxValue, (long)JsonNode.Parse(console.Output)!["value"]!);
    }

    private async Task CheckSearchAsync()
    {
        var form = Page.GetByRole(AriaRole.Form, new() { Name = "Search by Sales" });
        await Page.GetByLabel("Find by").SelectOptionAsync("Sales");
        await Expect(Keys).ToHaveCountAsync(2);
        await SubmitAsync(form.GetByLabel("Seller value"), "zoë@site");
        await Expect(Keys).ToHaveCountAsync(1);
        await form.GetByLabel("Compare Cents").SelectOptionAsync("between");
        await SubmitAsync(form.GetByLabel("Cents before"), $"{long.MaxValue}");
        await Expect(Page.Locator("#grain-keys")).ToContainTextAsync("No grain matches.");
        await SubmitAsync(form.GetByLabel("Seller value"), "sam@site");
        await Keys.ClickAsync();
        await Expect(Page.Locator("#grain-state")).ToContainTextAsync("A brass lamp");
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-search");
    }

    private async Task CheckOrganisationsAsync()
    {
        await dashboard.Tab("Organisations").ClickAsync();
        var site = Page.GetByRole(AriaRole.Region, new() { Name = "site" });
        await Expect(site.Locator("dd .badge")).ToHaveTextAsync(["bidder", "seller"]);
        await Expect(site.Locator("td:first-child")).ToHaveTextAsync(["dashboard@site", "web@site"]);
        await site.GetByText("Changes of names").ClickAsync();
        await Expect(site.Locator("details tbody tr")).ToHaveCountAsync(4);
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-organisations");
    }

    /// <summary>A fill needs an upgrade, and a quarantine needs a hang. So the test adds both to the silo's answers.</summary>
    private async Task CheckNoticesAsync()
    {
        await ChangeAnswersAsync("/indexes", static indexes =>
        {
            indexes[0]!["state"] = $"{IndexState.Filling}";
            indexes[0]!["unindexed"] = 1;
        });
        await ChangeAnswersAsync("/unindexed", static page => page["keys"] = new JsonArray(NewLot));
        await ChangeAnswersAsync("/v1/status", static status =>
            status["replicas"]![1]!["health"]!["quarantines"] = JsonNode.Parse(
                """[{"calls":"Lot.Bid","hasHung":true}]"""
            )
        );
        await Page.RouteAsync("**/v1/events", static route => route.FulfillAsync(new() { Status = 429 })); // the page then polls
        await dashboard.Tab("Grains").ClickAsync();
        await Page.ReloadAsync();

        await Expect(Page.GetByRole(AriaRole.Progressbar, new() { Name = "Filling Sales" })).ToBeVisibleAsync();
        await Expect(Page.Locator("#index-fills")).ToContainTextAsync("Sales lacks 1 grain,");
        await Expect(Page.Locator("#index-fills a")).ToHaveAttributeAsync("href", $"#grains/Lot/{NewLot}");
        await Expect(Page.Locator("#call-problems")).ToContainTextAsync("In quarantine at replica 1: Lot.Bid");
        await DashboardPage.SaveAsync(Page, "explorer-notices.png");
        await Page.UnrouteAllAsync(new() { Behavior = UnrouteBehavior.IgnoreErrors });
    }

    private static async Task SubmitAsync(ILocator input, string text)
    {
        await input.FillAsync(text);
        await input.PressAsync("Enter");
    }

    private Task<IAsyncDisposable> ChangeAnswersAsync(string endOfPath, Action<JsonNode> change) =>
        Page.RouteAsync(
            url => new Uri(url).AbsolutePath.EndsWith(endOfPath, StringComparison.Ordinal),
            async route =>
            {
                var answer = JsonNode.Parse(await (await route.FetchAsync()).TextAsync())!;
                change(answer);
                await route.FulfillAsync(new() { Body = answer.ToJsonString() });
            }
        );

    private ILocator Button(string name) => Page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });

    private async Task ActForAsync(string user, string role)
    {
        await Page.GetByLabel("For the user").FillAsync(user);
        await Page.GetByRole(AriaRole.Checkbox, new() { Name = role }).CheckAsync();
    }

    private async Task BidAsync(string user, long cents)
    {
        await ActForAsync(user, "bidder");
        var form = Page.GetByRole(AriaRole.Form, new() { Name = "Bid" });
        await SubmitAsync(form.GetByLabel("cents"), $"{cents}");
        await Expect(form.Locator("output")).ToContainTextAsync("done");
    }
}
