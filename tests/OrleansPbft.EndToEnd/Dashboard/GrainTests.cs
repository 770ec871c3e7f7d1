using System.Net;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The dashboard's panel for grains, in a real browser.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class GrainTests(BrowserFixture browser)
{
    [Fact]
    public async Task The_dashboard_shows_keys_states_and_calls_and_has_a_form_for_each_method()
    {
        await using var bank = SampleTests.StartBank();
        var address = new Uri((await bank.LineAsync("  dashboard")).Split(' ')[^1]);
        await bank.LineAsync("The invented money is gone");
        await using var dashboard = await browser.OpenAsync(address);
        var page = dashboard.Page;
        var transfer = page.GetByRole(AriaRole.Form, new() { Name = "Transfer" });

        await dashboard.Tab("Grains").ClickAsync();
        await page.Locator("#grain-keys").GetByText("alice").ClickAsync();
        await Expect(page.Locator("#grain-state")).ToContainTextAsync("cents70");
        await TransferAsync("500");
        await Expect(transfer.Locator("output")).ToHaveTextAsync("alice cannot pay 500 cents.");
        await Expect(page.Locator("#grain-calls .failure").First).ToHaveTextAsync("alice cannot pay 500 cents.");
        await TransferAsync("5");
        await Expect(page.Locator("#grain-state")).ToContainTextAsync("cents65");
        await Expect(page.Locator("#grain-keys")).ToContainTextAsync("<carol>");
        await Expect(page.Locator("#grain-history")).ToContainTextAsync("Account keeps no history.");
        await page.GetByText("To call for a user").ClickAsync();
        await Expect(page.GetByText("grains roles users")).ToBeVisibleAsync();
        await DashboardPage.SaveAsync(page, "grains.png");
        await transfer.GetByRole(AriaRole.Link).ClickAsync();

        await Expect(page.Locator("#trace-calls .call"))
            .ToHaveTextAsync(["Account/alice.Transfer", "└ Account/<carol>.Deposit"]);
        Assert.DoesNotContain(dashboard.Complaints, static complaint =>
            !complaint.Contains("400", StringComparison.Ordinal)
        );
        await page.GoBackAsync();

        var notAgreed = page.Locator("#call-problems li", new() { HasText = "did not agree on Branch/london.Open" });
        await Expect(notAgreed).ToContainTextAsync("' here and '");
        await Expect(page.Locator("#call-problems")).ToContainTextAsync("was outvoted on Clerk/clerk.CloseDay");
        await notAgreed.GetByRole(AriaRole.Link).ClickAsync();
        await Expect(page.Locator("#trace-title")).ToContainTextAsync("Branch.Open; a call failed without effect");
        await Expect(page.Locator("#trace-list [aria-selected=true]")).ToContainTextAsync("Branch.Open");
        await Expect(dashboard.Columns)
            .ToHaveTextAsync(["request", "endorse", "pre-prepare", "prepare", "commit", "reply"]);
        await dashboard.KeepsArrowsInColumnsAsync();
        await Expect(dashboard.Arrows("draft")).ToHaveCountAsync(3);
        await Expect(dashboard.Diagram.Locator(".message[data-mark=differing]").Nth(1)).ToBeAttachedAsync();
        await DashboardPage.SaveAsync(page, "not-agreed.png");

        await dashboard.Tab("Grains").ClickAsync();
        var costs = page.Locator("#profile-rows tr", new() { HasText = "Account." });
        await Expect(costs.Filter(new() { HasText = "Account.Transfer" })).ToContainTextAsync("Ordered");
        await page.GetByRole(AriaRole.Button, new() { Name = "Count from now" }).ClickAsync();
        await Expect(costs).ToHaveCountAsync(0);
        await TransferAsync("1");
        await page.GetByLabel("Sort by").SelectOptionAsync("steps per call");
        await Expect(costs).ToContainTextAsync(["Account.TransferOrdered", "Account.DepositNested"]);

        // A trace keeps too little of a call with a long key to name its method.
        await page.GotoAsync($"{address}#grains/Account/{new string('k', 200)}");
        await TransferAsync("1");
        await Expect(transfer.Locator("output")).ToContainTextAsync("kkk cannot pay");
        await dashboard.Tab("Protocol").ClickAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Follow" }).ClickAsync();
        await Expect(page.Locator("#trace-title")).ToContainTextAsync(": Grains");
        await Expect(page.Locator("#trace-list [aria-selected=true]")).ToContainTextAsync("Account.Transfer");

        // A request that came through a proxy is not the operator's.
        using var stranger = new HttpClient
        {
            BaseAddress = address,
            DefaultRequestHeaders = { { "X-Forwarded-For", "192.0.2.1" } },
        };
        foreach (var path in new[] { "calls", "profile", "Account/keys", "Account/state?key=alice", "Account/events" })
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
    public async Task The_dashboard_explores_the_consortium_sample()
    {
        var silo = new Uri($"http://127.0.0.1:{Federation.FreePorts().HttpPort}");
        await using var sample = ConsortiumPageTests.StartSample(silo.Port);
        await sample.LineAsync("The market is at");
        await using var dashboard = await browser.OpenAsync(silo);

        var cluster = await ClusterInfo.FetchAsync(silo, TestContext.Current.CancellationToken);
        await new ConsortiumExplorer(dashboard, cluster).CheckAsync();
    }
}
