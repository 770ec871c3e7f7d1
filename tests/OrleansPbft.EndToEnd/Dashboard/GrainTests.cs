using System.Net;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The dashboard's panel for grains, and the auction sample, in a real browser.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Long")]
public sealed class GrainTests(BrowserFixture browser)
{
    [Fact]
    public async Task The_dashboard_shows_keys_states_and_calls_and_has_a_form_for_each_method()
    {
        await using var bank = ProgramProcess.Start("Bank", ["--urls", "http://127.0.0.1:0"]);
        var address = new Uri((await bank.LineAsync("  dashboard")).Split(' ')[^1]);
        await bank.LineAsync("The invented money is gone");
        await using var dashboard = await browser.OpenAsync(address);
        var page = dashboard.Page;
        var transfer = page.GetByRole(AriaRole.Form, new() { Name = "Transfer" });

        await page.Locator("#grain-keys").GetByText("alice").ClickAsync();
        await Expect(page.Locator("#grain-state")).ToContainTextAsync("\"cents\": 70");
        await TransferAsync("500");
        await Expect(transfer.Locator("output")).ToHaveTextAsync("alice cannot pay 500 cents.");
        await Expect(page.Locator("#grain-call-rows .outcome[data-problem]"))
            .ToHaveTextAsync("alice cannot pay 500 cents.");
        await TransferAsync("5");
        await Expect(page.Locator("#grain-state")).ToContainTextAsync("\"cents\": 65");
        await Expect(page.Locator("#grain-keys")).ToContainTextAsync("<carol>");
        await page.Locator("#grain-call-rows button").First.ClickAsync();

        await Expect(page.Locator("#trace-call-rows td.mono"))
            .ToHaveTextAsync(["Account/alice.Transfer", "└ Account/<carol>.Deposit"]);
        Assert.DoesNotContain(dashboard.Complaints, static complaint =>
            !complaint.Contains("400", StringComparison.Ordinal)
        );
        await DashboardPage.SaveAsync(page, "grains.png");

        // A request that came through a proxy is not the operator's.
        using var stranger = new HttpClient
        {
            BaseAddress = address,
            DefaultRequestHeaders = { { "X-Forwarded-For", "192.0.2.1" } },
        };
        foreach (var path in new[] { "calls", "Account/keys", "Account/state?key=alice", "Account/events" })
            Assert.Equal(
                HttpStatusCode.Forbidden,
                (await stranger.GetAsync($"/v1/grains/{path}", TestContext.Current.CancellationToken)).StatusCode
            );

        async Task TransferAsync(string cents)
        {
            await transfer.GetByLabel("to").FillAsync("<carol>");
            await transfer.GetByLabel("cents").FillAsync(cents);
            await transfer.GetByRole(AriaRole.Button).ClickAsync();
        }
    }

    [Fact]
    public async Task The_auction_lists_lots_enforces_roles_and_shows_the_bids_of_others()
    {
        await using var auction = ProgramProcess.Start(
            "Auction",
            ["--urls", "http://127.0.0.1:0", "--dashboard", "http://127.0.0.1:0"]
        );
        var address = (await auction.LineAsync("The auction is at")).Split(' ')[^1];
        var (mine, theirs) = (await browser.NewPageAsync(), await browser.NewPageAsync());
        await mine.GotoAsync(address);
        await theirs.GotoAsync(address);

        await BidAsync("ada", "15");
        await Expect(theirs.Locator(".price")).ToHaveTextAsync("15.00 by ada");
        await BidAsync("bob", "14");
        await Expect(mine.Locator("#problem")).ToHaveTextAsync("Bid more than 15.00.");
        await BidAsync("sam", "20");
        await Expect(mine.Locator("#problem")).ToContainTextAsync("only for clients with the role bidder");
        await mine.GetByLabel("Title").FillAsync("A clock");
        await mine.GetByLabel("Seconds").FillAsync("1");
        await mine.GetByRole(AriaRole.Button, new() { Name = "Sell" }).ClickAsync();

        await Expect(theirs.Locator("#lots li", new() { HasText = "A clock" })).ToContainTextAsync("Closed.");
        await DashboardPage.SaveAsync(theirs, "auction.png");
        await Task.WhenAll(mine.CloseAsync(), theirs.CloseAsync());

        async Task BidAsync(string user, string amount)
        {
            await mine.Locator("#user").SelectOptionAsync(user);
            await mine.GetByLabel("Amount").FillAsync(amount);
            await mine.GetByRole(AriaRole.Button, new() { Name = "Bid" }).ClickAsync();
        }
    }
}
